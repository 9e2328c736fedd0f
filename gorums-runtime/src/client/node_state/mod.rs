//! The state that a node shares with its connections and streams: address, latency and errors.
//!
//! Streams hold this state instead of a node handle, which would keep the node alive.

mod connectivity;
mod drain;
mod error;

pub use connectivity::{
    Closed, Connectivity, ConnectivityEvent, ConnectivityEvents, NodeConnectivity,
};
pub(crate) use connectivity::{Connections, DISCONNECTED, REMOVED};
pub(crate) use error::{Listed, Reports};
pub use error::{NodeError, NodeErrors};

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};

use tokio::time::Instant;
use tonic::{Code, Status};

use self::connectivity::ConnectionRow;
use self::drain::Drain;
use crate::client::options::MessageOptions;
use crate::observe::metrics::NodeMeter;
use crate::observe::telemetry;
use crate::rpc::status::bounded;
use crate::rpc::{NodeAddress, NodeId, Transport};
use crate::util::{Mutex, RwLock, Tasks};

/// The state that a node shares with its connections and streams.
#[derive(Debug)]
pub(crate) struct NodeInfo {
    pub(crate) id: NodeId,
    address: RwLock<Arc<NodeAddress>>,
    pub(crate) transport: Transport,
    /// The manager's message options.
    pub(crate) messages: Arc<MessageOptions>,
    pub(crate) reports: Reports,
    pub(crate) observations: Observations,
    /// The node's row in the manager's connectivity table.
    pub(crate) connection: ConnectionRow,
    /// The node's background work.
    pub(crate) tasks: Tasks,
    pub(crate) drain: Drain,
    /// The reason for the node's removal, once it is removed.
    removed: OnceLock<&'static str>,
    /// Set when the last handle is dropped. Later failures are not reported.
    dropped: AtomicBool,
}

impl NodeInfo {
    pub(crate) fn new(
        address: NodeAddress,
        transport: Transport,
        messages: Arc<MessageOptions>,
        reports: Reports,
        connection: ConnectionRow,
        tasks: Tasks,
    ) -> Self {
        let observations = Observations::new(messages.meter.node());
        Self {
            id: address.id,
            address: RwLock::new(Arc::new(address)),
            transport,
            messages,
            reports,
            observations,
            connection,
            tasks,
            drain: Drain::default(),
            removed: OnceLock::new(),
            dropped: AtomicBool::new(false),
        }
    }

    /// Returns the node's id and current address.
    pub(crate) fn address(&self) -> Arc<NodeAddress> {
        Arc::clone(&self.address.read())
    }

    /// Updates the node's address.
    pub(crate) fn move_to(&self, address: NodeAddress) {
        self.connection.move_to(Arc::clone(&address.name));
        *self.address.write() = Arc::new(address);
    }

    /// Records and reports the failure of a call sent at `sent`. Returns the status for its caller.
    pub(crate) fn fail(&self, sent: Instant, status: Status) -> Status {
        self.report(sent, self.explain(status))
    }

    /// Reports that a stream ended with `cause` before the node confirmed this many one-way `messages`.
    pub(crate) fn report_loss(&self, messages: usize, cause: &Status) {
        self.drain.record_loss(messages);
        let cause = self.explain(cause.clone());
        let why = cause.message();
        let text = format!("up to {messages} one-way messages were lost with their stream: {why}");
        self.report(Instant::now(), Status::new(cause.code(), text));
    }

    fn report(&self, sent: Instant, status: Status) -> Status {
        let status = bounded(status);
        // The manager of a removed node still has to learn what was lost with it.
        if self.dropped.load(Ordering::SeqCst) && self.removed.get().is_none() {
            return status;
        }
        telemetry::failed(&self.address(), sent.elapsed(), &status);
        self.observations.fail(status.clone());
        self.reports.report(|| self.error(status.clone()));
        status
    }

    /// Attaches the node's id and address to `status`.
    pub(crate) fn error(&self, status: Status) -> NodeError {
        NodeError::new(self.id, Arc::clone(&self.address().name), status)
    }

    /// Replaces an `Unavailable` status with the real cause if the node was closed locally.
    pub(crate) fn explain(&self, status: Status) -> Status {
        match status.code() {
            Code::Unavailable if self.is_closed() => self.ended(),
            _ => status,
        }
    }

    /// Returns `true` if the node was removed or its manager closed.
    pub(crate) fn is_closed(&self) -> bool {
        self.tasks.closed().is_cancelled()
    }

    /// Returns the error for calls to a closed node.
    pub(crate) fn ended(&self) -> Status {
        Status::unavailable(*self.removed.get().unwrap_or(&"the manager is closed"))
    }

    /// Stops reporting failures, because the last handle to the node was dropped.
    pub(crate) fn drop_handle(&self) {
        self.dropped.store(true, Ordering::SeqCst);
    }

    /// Closes the node permanently. Its calls fail with `reason`.
    pub(crate) fn remove(&self, reason: &'static str) {
        let _ = self.removed.set(reason);
        self.connection.remove();
        self.tasks.close();
    }
}

/// The weight of a new sample in the latency average, as in Gorums for Go after v0.11.0.
const LATENCY_SAMPLE_WEIGHT: f64 = 0.2;

/// One node's measured latency and last error.
#[derive(Debug)]
#[repr(align(128))]
pub(crate) struct Observations {
    /// In nanoseconds.
    latency: AtomicU64,
    /// In nanoseconds.
    opening_time: AtomicU64,
    last_error: Mutex<Option<LastError>>,
    meter: NodeMeter,
}

/// The latest failure of a call at a node.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct LastError {
    /// The status that a call failed with.
    pub status: Status,
    /// When it failed.
    pub at: SystemTime,
}

impl Observations {
    const UNMEASURED: u64 = u64::MAX;

    /// Creates empty statistics. Every sample is also recorded in `meter`.
    pub(crate) fn new(meter: NodeMeter) -> Self {
        Self {
            latency: AtomicU64::new(Self::UNMEASURED),
            opening_time: AtomicU64::new(Self::UNMEASURED),
            last_error: Mutex::new(None),
            meter,
        }
    }

    /// Records a failure.
    pub(crate) fn fail(&self, status: Status) {
        self.meter.fail(&status);
        *self.last_error.lock() = Some(LastError {
            status,
            at: SystemTime::now(),
        });
    }

    pub(crate) fn latency(&self) -> Option<Duration> {
        Self::measured(&self.latency)
    }

    pub(crate) fn opening_time(&self) -> Option<Duration> {
        Self::measured(&self.opening_time)
    }

    pub(crate) fn last_error(&self) -> Option<LastError> {
        self.last_error.lock().clone()
    }

    /// Returns `true` if metrics or tracing need every reply's latency. Otherwise one sample per
    /// batch is enough.
    pub(crate) fn samples_every_reply(&self) -> bool {
        self.meter.is_on() || telemetry::reply_events_enabled()
    }

    /// Records the latency of a reply.
    pub(crate) fn measure(&self, latency: Duration) {
        self.meter.reply(latency);
        let nanoseconds = Self::nanoseconds(latency);
        let average = |before| {
            Some(match before {
                Self::UNMEASURED => nanoseconds,
                before => {
                    (before as f64 * (1.0 - LATENCY_SAMPLE_WEIGHT)
                        + nanoseconds as f64 * LATENCY_SAMPLE_WEIGHT) as u64
                }
            })
        };
        // This cannot fail, because the closure always returns `Some`.
        let _ = self
            .latency
            .fetch_update(Ordering::Relaxed, Ordering::Relaxed, average);
    }

    pub(crate) fn meter(&self) -> &NodeMeter {
        &self.meter
    }

    /// Records the time to open a stream.
    pub(crate) fn open(&self, time: Duration) {
        self.opening_time
            .store(Self::nanoseconds(time), Ordering::Relaxed);
    }

    fn nanoseconds(time: Duration) -> u64 {
        let nanoseconds = u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
        nanoseconds.min(Self::UNMEASURED - 1)
    }

    fn measured(nanoseconds: &AtomicU64) -> Option<Duration> {
        match nanoseconds.load(Ordering::Relaxed) {
            Self::UNMEASURED => None,
            nanoseconds => Some(Duration::from_nanos(nanoseconds)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latency_is_a_moving_average() {
        let observations = Observations::new(NodeMeter::default());
        assert_eq!(observations.latency(), None);
        observations.measure(Duration::from_millis(10));
        assert_eq!(observations.latency(), Some(Duration::from_millis(10)));
        observations.measure(Duration::from_millis(20));
        assert_eq!(observations.latency(), Some(Duration::from_millis(12)));
        observations.measure(Duration::MAX);
        assert!(observations.latency() > Some(Duration::from_secs(1)));
    }

    #[test]
    fn success_does_not_clear_the_last_error() {
        let observations = Observations::new(NodeMeter::default());
        observations.fail(Status::internal("broken"));
        assert_eq!(observations.latency(), None);
        let last = observations.last_error().expect("a failure");
        assert_eq!(last.status.message(), "broken");
        observations.measure(Duration::from_millis(5));
        assert_eq!(observations.latency(), Some(Duration::from_millis(5)));
        assert!(observations.last_error().is_some());
    }
}
