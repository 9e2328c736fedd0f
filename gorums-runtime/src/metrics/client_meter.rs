//! Recorders for client calls and nodes. They do nothing when metrics are disabled.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;
use tonic::Status;

use super::Metrics;
use super::client::{ActiveCall, NodeMetrics, node_labels};
use super::snapshot::{Labels, Samples};
use super::sources::Source;
use crate::identity::NodeAddress;

/// Recorder for the calls of one manager.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClientMeter {
    metrics: Option<Metrics>,
    /// Whether the nodes are clients of a server, which all share one series.
    nodes_are_clients: bool,
}

impl ClientMeter {
    pub(crate) fn new(metrics: &Metrics) -> Self {
        Self {
            metrics: Some(metrics.clone()),
            nodes_are_clients: false,
        }
    }

    /// Marks the nodes as clients of a server.
    pub(crate) fn of_clients(mut self) -> Self {
        self.nodes_are_clients = true;
        self
    }

    /// Starts measuring a call to `method`.
    #[inline]
    pub(crate) fn begin(&self, method: &'static str, started: Instant) -> CallMeter {
        let metrics = self.metrics.as_ref();
        CallMeter(metrics.map(|metrics| (metrics.client().begin(method), started)))
    }

    /// Creates a recorder for one node.
    pub(crate) fn node(&self) -> NodeMeter {
        let series = self.metrics.as_ref().map(|metrics| {
            if self.nodes_are_clients {
                Arc::clone(&metrics.client().clients)
            } else {
                Arc::default()
            }
        });
        NodeMeter {
            series,
            is_client: self.nodes_are_clients,
        }
    }

    /// Includes `node` in snapshots until it is dropped.
    pub(crate) fn watch(&self, node: &Arc<impl Source + 'static>) {
        if let Some(metrics) = &self.metrics {
            metrics.watch(node);
        }
    }
}

/// Recorder for one call.
#[derive(Debug, Default)]
pub(crate) struct CallMeter(Option<(ActiveCall, Instant)>);

impl CallMeter {
    /// Records the outcome of the call. Only the first invocation has an effect.
    #[inline]
    pub(crate) fn end(&mut self, outcome: usize, name: &'static str) {
        if let Some((call, started)) = self.0.take() {
            call.end(outcome, name, started.elapsed());
        }
    }
}

/// Recorder for the calls to one node.
#[derive(Debug, Default)]
pub(crate) struct NodeMeter {
    series: Option<Arc<NodeMetrics>>,
    is_client: bool,
}

impl NodeMeter {
    /// Returns whether metrics are enabled.
    pub(crate) fn is_on(&self) -> bool {
        self.series.is_some()
    }

    /// Records the latency of a reply.
    #[inline]
    pub(crate) fn reply(&self, latency: Duration) {
        if let Some(series) = &self.series {
            series.replies.record(latency);
        }
    }

    /// Counts a failure.
    pub(crate) fn fail(&self, status: &Status) {
        if let Some(series) = &self.series {
            let errors = series.errors.of(status.code());
            errors.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Counts a one-way call that was dropped for lack of capacity.
    pub(crate) fn drop_call(&self) {
        if let Some(series) = &self.series {
            series.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Adds the node's samples and returns its labels, or `None` if metrics are disabled.
    pub(crate) fn sample(&self, address: &NodeAddress, samples: &mut Samples) -> Option<Labels> {
        let series = self.series.as_ref()?;
        // The series that all clients share is sampled once, by `ClientMetrics`.
        let node = (!self.is_client).then_some(address);
        if node.is_some() {
            series.sample(node, samples);
        }
        Some(node_labels(node))
    }
}
