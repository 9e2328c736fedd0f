//! Storage for client-side metrics.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tonic::Code;

use super::catalogue::{
    ADDRESS, CLIENT_ACTIVE, CLIENT_CALLS, CODE, ERROR, METHOD, NODE, NODE_DROPPED, NODE_ERRORS,
    NODE_REPLIES, OUTCOME, PORT, SYSTEM,
};
use super::codes::ByCode;
use super::failures::{code_name, is_failure};
use super::histogram::Histogram;
use super::method_table::MethodTable;
use super::snapshot::{Labels, Samples};
use super::thread_number::{self, THREAD_SHARDS};
use crate::identity::NodeAddress;

/// An upper bound on the number of distinct call outcomes.
const MAX_OUTCOMES: usize = 16;

/// Metrics for outgoing calls.
#[derive(Debug, Default)]
pub(super) struct ClientMetrics {
    methods: MethodTable<ClientMethodMetrics>,
    /// One series for all clients that servers call back. Each connection has its own id, so
    /// separate series would be unbounded.
    pub(super) clients: Arc<NodeMetrics>,
}

/// Metrics for outgoing calls to one method.
#[derive(Debug, Default)]
struct ClientMethodMetrics {
    /// One shard per thread, to avoid contention; the remaining threads share the last one. An
    /// in-flight call holds a reference to the shard of the thread that started it, so the
    /// reference counts give the number of active calls.
    calls: [OnceLock<Arc<CallMetrics>>; THREAD_SHARDS + 1],
}

/// Call durations of one method, by outcome.
#[derive(Debug, Default)]
#[repr(align(64))]
struct CallMetrics([OnceLock<Box<OutcomeMetrics>>; MAX_OUTCOMES]);

#[derive(Debug)]
struct OutcomeMetrics {
    name: &'static str,
    durations: Histogram,
}

/// A call in flight.
#[derive(Debug)]
pub(super) struct ActiveCall(Arc<CallMetrics>);

impl ClientMetrics {
    /// Records the start of a call to `method`.
    #[inline]
    pub(super) fn begin(&self, method: &'static str) -> ActiveCall {
        let shard = thread_number::current_shard().unwrap_or(THREAD_SHARDS);
        self.methods.with(method, |it| {
            ActiveCall(Arc::clone(it.calls[shard].get_or_init(Arc::default)))
        })
    }

    pub(super) fn sample(&self, samples: &mut Samples) {
        for (method, series) in self.methods.all() {
            let calls = || series.calls.iter().filter_map(OnceLock::get);
            let active = calls().map(|it| Arc::strong_count(it) - 1).sum();
            let labels = vec![(METHOD, method.to_owned())];
            samples.gauge(&CLIENT_ACTIVE, labels, active);
            for outcome in calls().flat_map(|it| &it.0).filter_map(OnceLock::get) {
                let mut labels = vec![
                    (SYSTEM, "grpc".to_owned()),
                    (METHOD, method.to_owned()),
                    (OUTCOME, outcome.name.to_owned()),
                ];
                if is_failure(outcome.name) {
                    labels.push((ERROR, outcome.name.to_owned()));
                }
                samples.histogram(&CLIENT_CALLS, labels, outcome.durations.read());
            }
        }
        self.clients.sample(None, samples);
    }
}

impl ActiveCall {
    /// Records the outcome and duration of the call.
    #[inline]
    pub(super) fn end(self, outcome: usize, name: &'static str, duration: Duration) {
        let new = || {
            Box::new(OutcomeMetrics {
                name,
                durations: Histogram::default(),
            })
        };
        if let Some(series) = self.0.0.get(outcome) {
            series.get_or_init(new).durations.record(duration);
        }
    }
}

/// Metrics for calls to one node.
#[derive(Debug, Default)]
pub(super) struct NodeMetrics {
    pub(super) replies: Histogram,
    pub(super) errors: ByCode<AtomicU64>,
    pub(super) dropped: AtomicU64,
}

impl NodeMetrics {
    /// Adds the node's samples. `None` stands for all clients that servers call back.
    pub(super) fn sample(&self, node: Option<&NodeAddress>, samples: &mut Samples) {
        let replies = self.replies.read();
        if replies.count() > 0 {
            samples.histogram(&NODE_REPLIES, node_labels(node), replies);
        }
        for (code, count) in self.errors.iter() {
            let count = count.load(Ordering::Relaxed);
            if count > 0 && code != Code::Ok {
                let mut labels = node_labels(node);
                labels.push((CODE, code_name(code).to_owned()));
                samples.counter(&NODE_ERRORS, labels, count);
            }
        }
        let dropped = self.dropped.load(Ordering::Relaxed);
        if node.is_some() || dropped > 0 {
            samples.counter(&NODE_DROPPED, node_labels(node), dropped);
        }
    }
}

/// Returns the labels of a node. `None` stands for all clients that servers call back.
pub(super) fn node_labels(node: Option<&NodeAddress>) -> Labels {
    let Some(node) = node else {
        return vec![(NODE, "clients".to_owned())];
    };
    let mut labels = vec![
        (NODE, node.id.get().to_string()),
        (ADDRESS, node.host().to_owned()),
    ];
    labels.extend(node.address.port().map(|port| (PORT, port.to_string())));
    labels
}
