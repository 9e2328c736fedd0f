//! The handles through which calls, nodes and handlers record metrics.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::Instant;
use tonic::{Code, Status};

use super::nodes::{NodeEntry, NodeMetrics, client_labels, node_labels};
use super::registry::{Metrics, Source};
use super::series::{ActiveCall, ServerMethodMetrics, UNKNOWN_METHOD};
use super::snapshot::{Labels, Samples};
use crate::rpc::NodeAddress;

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
        match &self.metrics {
            Some(metrics) => CallMeter(Some((metrics.client().begin(method), started))),
            None => CallMeter(None),
        }
    }

    /// Creates a recorder for the node at `address`.
    pub(crate) fn node(&self, address: &NodeAddress) -> NodeMeter {
        let Some(metrics) = &self.metrics else {
            return NodeMeter::default();
        };
        if self.nodes_are_clients {
            return NodeMeter {
                series: Some(metrics.nodes().clients()),
                entry: None,
            };
        }

        let entry = metrics.nodes().enter(node_labels(address));
        NodeMeter {
            series: Some(entry.metrics()),
            entry: Some(Box::new(entry)),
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
    /// `None` for a client, and if metrics are disabled.
    entry: Option<Box<NodeEntry>>,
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

    /// Counts a node stream that has opened.
    pub(crate) fn connect(&self) {
        if let Some(series) = &self.series {
            series.connections.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Counts a node stream that has failed or could not be opened.
    pub(crate) fn fail_connection(&self) {
        if let Some(series) = &self.series {
            series.connection_failures.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Counts one-way messages that may be lost.
    pub(crate) fn lose(&self, messages: u64) {
        if let Some(series) = &self.series {
            series.lost_messages.fetch_add(messages, Ordering::Relaxed);
        }
    }

    /// Reports the node's counts under its new `address`.
    pub(crate) fn move_to(&self, address: &NodeAddress) {
        if let Some(entry) = &self.entry {
            entry.move_to(node_labels(address));
        }
    }

    /// Includes the node's counts in a snapshot. Returns the labels for its gauges, or `None` if
    /// metrics are disabled.
    pub(crate) fn sample(&self, has_stream: bool, samples: &mut Samples) -> Option<Labels> {
        let Some(entry) = &self.entry else {
            // The counts of the clients are always included.
            return self.is_on().then(client_labels);
        };

        let labels = entry.labels();
        samples.list_node(labels.clone(), has_stream);
        Some(labels)
    }
}

/// Recorder for the calls to one server.
#[derive(Clone, Debug, Default)]
pub(crate) struct ServerMeter(Option<Metrics>);

impl ServerMeter {
    pub(crate) fn new(metrics: &Metrics) -> Self {
        Self(Some(metrics.clone()))
    }

    /// Creates a recorder for the named method.
    pub(crate) fn method(&self, name: &'static str) -> HandlerMeter {
        let metrics = self.0.as_ref();
        HandlerMeter {
            method: metrics.map(|metrics| metrics.server().method(name)),
        }
    }

    /// Counts a call to an unknown method.
    pub(crate) fn refuse_unknown(&self) {
        if let Some(metrics) = &self.0 {
            metrics
                .server()
                .method(UNKNOWN_METHOD)
                .refuse(Code::Unimplemented);
        }
    }

    /// Starts the series of refused connections at zero, so that the first refusal is an increase.
    pub(crate) fn start_accepting(&self) {
        if let Some(metrics) = &self.0 {
            metrics.server().refused.get_or_init(Default::default);
        }
    }

    /// Counts a connection that was refused at a limit or in a TLS handshake.
    pub(crate) fn refuse_connection(&self) {
        if let Some(metrics) = &self.0
            && let Some(refused) = metrics.server().refused.get()
        {
            refused.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Records that the number of queued requests on one stream changed from `before` to `now`.
    #[inline]
    pub(crate) fn note_waiting(&self, before: &mut usize, now: usize) {
        if let Some(metrics) = &self.0
            && *before != now
        {
            let waiting = &metrics.server().waiting;
            // Wrapping addition also handles a decrease.
            waiting.fetch_add(now.wrapping_sub(*before), Ordering::Relaxed);
            *before = now;
        }
    }

    /// Includes `server` in snapshots until it is dropped.
    pub(crate) fn watch(&self, server: &Arc<impl Source + 'static>) {
        if let Some(metrics) = &self.0 {
            metrics.watch(server);
        }
    }
}

/// Recorder for incoming calls to one method.
#[derive(Clone, Debug, Default)]
pub(crate) struct HandlerMeter {
    pub(crate) method: Option<Arc<ServerMethodMetrics>>,
}

impl HandlerMeter {
    /// Starts timing a request's wait for dispatch.
    #[inline]
    pub(crate) fn wait(&self) -> WaitTimer {
        WaitTimer(self.method.is_some().then(Instant::now))
    }

    /// Records how long a request waited for dispatch.
    #[inline]
    pub(crate) fn waited(&self, timer: &WaitTimer) {
        if let Some(method) = &self.method
            && let WaitTimer(Some(since)) = timer
        {
            method.waits.record(since.elapsed());
        }
    }

    /// Counts a call that was rejected before it reached a handler.
    #[inline]
    pub(crate) fn refuse(&self, status: &Status) {
        if let Some(method) = &self.method {
            method.refuse(status.code());
        }
    }
}

/// The time at which a request was queued.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct WaitTimer(Option<Instant>);

/// Only one in this many handlers is timed when they complete back to back without yielding.
/// Reading the clock costs as much as the rest of the recording.
const SAMPLING_INTERVAL: u32 = 8;

/// Timer for one handler.
#[derive(Debug, Default)]
pub(crate) struct HandlerTimer {
    running: Option<TimerState>,
}

#[derive(Debug)]
struct TimerState {
    method: Arc<ServerMethodMetrics>,
    /// Whether to time the handler even if it completes without yielding.
    is_timed: bool,
    /// The duration of the last timed handler, which is also recorded for untimed ones.
    last_nanos: AtomicU64,
}

/// The start time of a handler.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Began {
    At(Instant),
    /// The handler is only timed if it yields.
    Untimed,
}

impl HandlerTimer {
    /// Prepares to time the next handler. `burst` is given for calls on a node stream.
    #[inline]
    pub(crate) fn begin(&mut self, meter: &HandlerMeter, burst: Option<&mut HandlerBurst>) {
        let Some(method) = &meter.method else {
            self.running = None;
            return;
        };

        match &mut self.running {
            // Calls on a stream reuse one timer and usually have the same method.
            Some(running) if Arc::ptr_eq(&running.method, method) => {
                running.is_timed = match burst {
                    Some(burst) => burst.next_is_timed(),
                    None => true,
                };
            }
            running => {
                *running = Some(TimerState {
                    method: Arc::clone(method),
                    is_timed: true,
                    last_nanos: AtomicU64::new(0),
                });
            }
        }
    }

    /// Returns the start time for a handler that starts now, or `None` if metrics are disabled.
    #[inline]
    pub(crate) fn began(&self) -> Option<Began> {
        let running = self.running.as_ref()?;
        Some(if running.is_timed {
            Began::At(Instant::now())
        } else {
            Began::Untimed
        })
    }

    /// Records the duration and status code of a finished handler.
    #[inline]
    pub(crate) fn end(&self, began: Began, code: Code) {
        let Some(running) = &self.running else {
            return;
        };

        let duration = match began {
            Began::At(start) => {
                let duration = start.elapsed();
                let nanoseconds = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
                running.last_nanos.store(nanoseconds, Ordering::Relaxed);
                duration
            }
            Began::Untimed => Duration::from_nanos(running.last_nanos.load(Ordering::Relaxed)),
        };
        running.method.record(code, duration);
    }

    /// Counts a call that was rejected before it reached a handler.
    #[inline]
    pub(crate) fn refuse(&self, status: &Status) {
        if let Some(running) = &self.running {
            running.method.refuse(status.code());
        }
    }
}

/// A batch of handlers that run back to back on one stream, without yielding.
#[derive(Debug, Default)]
pub(crate) struct HandlerBurst {
    /// The position in the sampling interval. At 0, the next handler is timed.
    untimed: u32,
}

impl HandlerBurst {
    /// Ends the batch because the stream is about to wait.
    #[inline]
    pub(crate) fn end(&mut self) {
        self.untimed = 0;
    }

    #[inline]
    fn next_is_timed(&mut self) -> bool {
        let is_timed = self.untimed == 0;
        self.untimed = (self.untimed + 1) % SAMPLING_INTERVAL;
        is_timed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_eighth_handler_of_a_batch_is_timed() {
        let mut burst = HandlerBurst::default();
        let mut timed = |handlers: usize| {
            let timed = (0..handlers).filter(|_| burst.next_is_timed()).count();
            burst.end();
            timed
        };
        assert_eq!([1, 1, 8, 9, 24, 25].map(&mut timed), [1, 1, 1, 2, 3, 4]);
    }
}
