//! The counters and histograms of nodes.
//!
//! Each node counts on its own, but several nodes can have the same labels: those of several
//! managers, or a removed node and its successor. Their series must not fall when one of them
//! leaves, so the table keeps the counts of a node for as long as its labels are in use.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use tonic::Code;

use super::descriptors::{
    ADDRESS, CODE, NODE, NODE_CONNECTION_FAILURES, NODE_CONNECTIONS, NODE_DROPPED, NODE_ERRORS,
    NODE_LOST_MESSAGES, NODE_REPLIES, PORT,
};
use super::histogram::{Durations, Histogram};
use super::series::ByCode;
use super::snapshot::{Labels, Samples};
use crate::rpc::{NodeAddress, code_name};
use crate::util::Mutex;

/// Metrics for calls to one node, or to all clients.
#[derive(Debug, Default)]
pub(super) struct NodeMetrics {
    pub(super) replies: Histogram,
    pub(super) errors: ByCode<AtomicU64>,
    pub(super) connections: AtomicU64,
    pub(super) connection_failures: AtomicU64,
    pub(super) lost_messages: AtomicU64,
    pub(super) dropped: AtomicU64,
}

impl NodeMetrics {
    fn read(&self) -> Counts {
        let mut errors = ByCode::default();
        for (code, count) in self.errors.iter() {
            *errors.of_mut(code) = count.load(Ordering::Relaxed);
        }

        Counts {
            replies: self.replies.read(),
            errors,
            connections: self.connections.load(Ordering::Relaxed),
            connection_failures: self.connection_failures.load(Ordering::Relaxed),
            lost_messages: self.lost_messages.load(Ordering::Relaxed),
            dropped: self.dropped.load(Ordering::Relaxed),
        }
    }
}

/// A reading of [`NodeMetrics`], or the sum of several.
#[derive(Clone, Debug, Default)]
struct Counts {
    replies: Durations,
    errors: ByCode<u64>,
    connections: u64,
    connection_failures: u64,
    lost_messages: u64,
    dropped: u64,
}

impl Counts {
    fn add(&mut self, other: &Self) {
        self.replies.add(&other.replies);
        for (code, count) in other.errors.iter() {
            *self.errors.of_mut(code) += count;
        }
        self.connections += other.connections;
        self.connection_failures += other.connection_failures;
        self.lost_messages += other.lost_messages;
        self.dropped += other.dropped;
    }

    fn sample(&self, labels: &Labels, has_stream: bool, samples: &mut Samples) {
        if !self.replies.is_empty() {
            samples.histogram(&NODE_REPLIES, labels.clone(), self.replies.buckets());
        }

        for (code, &count) in self.errors.iter() {
            if count > 0 && code != Code::Ok {
                let mut labels = labels.clone();
                labels.push((CODE, code_name(code).to_owned()));
                samples.counter(&NODE_ERRORS, labels, count);
            }
        }

        if has_stream {
            let failures = self.connection_failures;
            samples.counter(&NODE_CONNECTIONS, labels.clone(), self.connections);
            samples.counter(&NODE_CONNECTION_FAILURES, labels.clone(), failures);
        }

        samples.counter(&NODE_LOST_MESSAGES, labels.clone(), self.lost_messages);
        samples.counter(&NODE_DROPPED, labels.clone(), self.dropped);
    }
}

/// The metrics of a registry's nodes, by their labels.
#[derive(Debug, Default)]
pub(super) struct NodeTable {
    rows: Mutex<BTreeMap<Labels, Row>>,
    /// One series for all clients that servers call back. Each connection has its own id, so
    /// separate series would be unbounded.
    clients: OnceLock<Arc<NodeMetrics>>,
}

/// The nodes that have, or have had, one set of labels.
#[derive(Debug, Default)]
struct Row {
    nodes: Vec<Arc<NodeMetrics>>,
    /// The nodes that have left, with their counts at that time. A node can move back, and must not
    /// count twice then.
    departed: Vec<(Weak<NodeMetrics>, Counts)>,
    /// The sum for the departed nodes that no longer exist.
    dropped: Counts,
    /// Whether a snapshot has shown the row.
    was_listed: bool,
}

impl Row {
    fn join(&mut self, node: &Arc<NodeMetrics>) {
        self.departed
            .retain(|(other, _)| other.as_ptr() != Arc::as_ptr(node));
        self.nodes.push(Arc::clone(node));
    }

    fn leave(&mut self, node: &Arc<NodeMetrics>) {
        let dropped = self
            .departed
            .extract_if(.., |(other, _)| other.strong_count() == 0);
        for (_, counts) in dropped {
            self.dropped.add(&counts);
        }

        self.nodes.retain(|other| !Arc::ptr_eq(other, node));
        self.departed.push((Arc::downgrade(node), node.read()));
    }

    fn total(&self) -> Counts {
        let mut total = self.dropped.clone();
        for (_, counts) in &self.departed {
            total.add(counts);
        }
        for node in &self.nodes {
            total.add(&node.read());
        }
        total
    }
}

impl NodeTable {
    /// Returns the metrics that all clients share.
    pub(super) fn clients(&self) -> Arc<NodeMetrics> {
        Arc::clone(self.clients.get_or_init(Arc::default))
    }

    /// Adds a new node with `labels`.
    pub(super) fn enter(self: &Arc<Self>, labels: Labels) -> NodeEntry {
        let metrics = Arc::default();
        self.join(labels.clone(), &metrics);
        NodeEntry {
            table: Arc::clone(self),
            metrics,
            labels: Mutex::new(labels),
        }
    }

    /// Counts `node` under `labels`, with all that it has counted so far.
    fn join(&self, labels: Labels, node: &Arc<NodeMetrics>) {
        self.rows.lock().entry(labels).or_default().join(node);
    }

    /// Stops counting `node` under `labels`, where its counts so far stay.
    fn leave(&self, labels: &Labels, node: &Arc<NodeMetrics>) {
        let mut rows = self.rows.lock();
        let Some(row) = rows.get_mut(labels) else {
            return;
        };
        row.leave(node);

        // A listed row stays until the next snapshot, which would otherwise show lower counts if
        // the node is added again meanwhile.
        if row.nodes.is_empty() && !row.was_listed {
            rows.remove(labels);
        }
    }

    /// Adds the counts of the clients, and of the nodes that are listed in `samples`.
    pub(super) fn sample(&self, samples: &mut Samples) {
        if let Some(clients) = self.clients.get() {
            clients.read().sample(&client_labels(), true, samples);
        }

        let mut rows = self.rows.lock();
        for (labels, has_stream) in samples.take_listed_nodes() {
            if let Some(row) = rows.get_mut(&labels) {
                row.was_listed = true;
                row.total().sample(&labels, has_stream, samples);
            }
        }
        rows.retain(|_, row| !row.nodes.is_empty());
    }
}

/// A node's place in a [`NodeTable`]. The node leaves the table when this is dropped.
#[derive(Debug)]
pub(super) struct NodeEntry {
    table: Arc<NodeTable>,
    metrics: Arc<NodeMetrics>,
    labels: Mutex<Labels>,
}

impl NodeEntry {
    pub(super) fn metrics(&self) -> Arc<NodeMetrics> {
        Arc::clone(&self.metrics)
    }

    pub(super) fn labels(&self) -> Labels {
        self.labels.lock().clone()
    }

    pub(super) fn move_to(&self, new_labels: Labels) {
        let mut labels = self.labels.lock();
        if *labels != new_labels {
            self.table.join(new_labels.clone(), &self.metrics);
            self.table.leave(&labels, &self.metrics);
            *labels = new_labels;
        }
    }
}

impl Drop for NodeEntry {
    fn drop(&mut self) {
        self.table.leave(self.labels.get_mut(), &self.metrics);
    }
}

/// Returns the labels that stand for all clients that servers call back.
pub(super) fn client_labels() -> Labels {
    vec![(NODE, "clients".to_owned())]
}

pub(super) fn node_labels(node: &NodeAddress) -> Labels {
    let mut labels = vec![
        (NODE, node.id.get().to_string()),
        (ADDRESS, node.host().to_owned()),
    ];
    if let Some(port) = node.address.port() {
        labels.push((PORT, port.to_string()));
    }
    labels
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(id: u32) -> Labels {
        vec![(NODE, id.to_string())]
    }

    #[test]
    fn departed_nodes_do_not_accumulate() {
        let table = NodeTable::default();
        table.join(labels(0), &Arc::default());
        for id in (0..100).flat_map(|id| [0, id]) {
            let node = Arc::default();
            table.join(labels(id), &node);
            table.leave(&labels(id), &node);
        }

        let rows = table.rows.lock();
        assert_eq!(rows.len(), 1);
        assert_eq!(rows[&labels(0)].departed.len(), 1);
    }

    #[test]
    fn listed_row_without_nodes_ends_at_the_next_snapshot() {
        let table = NodeTable::default();
        let node = Arc::default();
        table.join(labels(1), &node);

        let mut samples = Samples::default();
        samples.list_node(labels(1), true);
        table.sample(&mut samples);
        table.leave(&labels(1), &node);
        assert_eq!(table.rows.lock().len(), 1);

        table.sample(&mut Samples::default());
        assert!(table.rows.lock().is_empty());
    }
}
