//! The outcomes of the calls.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use gorums_runtime::errors::{MulticastError, NodeError, QuorumCallError, QuorumCallErrorKind};
use tonic::Code;

/// How a call failed.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Failure {
    /// The call was dropped before it completed.
    Dropped,
    /// Its deadline passed.
    Late,
    /// Too few nodes replied.
    Incomplete,
    /// Its node could not be reached.
    Unavailable,
    /// A queue was full.
    Exhausted,
    /// Its manager was closed.
    Closed,
    /// Something else.
    Other,
}

/// The number of failure kinds.
pub(crate) const FAILURES: usize = 7;

/// The maximum number of violations to print.
const PRINTED: u64 = 50;

/// Counts calls and violations.
#[derive(Debug)]
pub(crate) struct Record {
    calls: AtomicU64,
    failures: [AtomicU64; FAILURES],
    in_flight: AtomicU64,
    violations: AtomicU64,
}

/// A call in flight.
pub(crate) struct Attempt<'a> {
    record: &'a Record,
}

impl Record {
    pub(crate) fn new() -> Self {
        Self {
            calls: AtomicU64::new(0),
            failures: std::array::from_fn(|_| AtomicU64::new(0)),
            in_flight: AtomicU64::new(0),
            violations: AtomicU64::new(0),
        }
    }

    /// Counts panics of any thread as violations from now on.
    pub(crate) fn count_panics(self: &Arc<Self>) {
        let report = std::panic::take_hook();
        let record = Arc::clone(self);
        std::panic::set_hook(Box::new(move |panic| {
            report(panic);
            record.violation(&format!("panic: {panic}"));
        }));
    }

    /// Counts a call that starts now.
    pub(crate) fn attempt(&self) -> Attempt<'_> {
        self.calls.fetch_add(1, Ordering::Relaxed);
        self.in_flight.fetch_add(1, Ordering::Relaxed);
        Attempt { record: self }
    }

    pub(crate) fn failure(&self, failure: Failure) {
        self.failures[failure as usize].fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn violation(&self, text: &str) {
        if self.violations.fetch_add(1, Ordering::Relaxed) < PRINTED {
            println!("VIOLATION: {text}");
        }
    }

    pub(crate) fn calls(&self) -> u64 {
        self.calls.load(Ordering::Relaxed)
    }

    pub(crate) fn failures(&self) -> [u64; FAILURES] {
        std::array::from_fn(|kind| self.failures[kind].load(Ordering::Relaxed))
    }

    pub(crate) fn in_flight(&self) -> u64 {
        self.in_flight.load(Ordering::Relaxed)
    }

    pub(crate) fn violations(&self) -> u64 {
        self.violations.load(Ordering::Relaxed)
    }

    pub(crate) fn summary(&self) -> String {
        format!("{} calls, {} violations", self.calls(), self.violations())
    }
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        self.record.in_flight.fetch_sub(1, Ordering::Relaxed);
    }
}

impl From<NodeError> for Failure {
    fn from(error: NodeError) -> Self {
        match error.code() {
            Code::DeadlineExceeded => Self::Late,
            Code::Unavailable => Self::Unavailable,
            Code::ResourceExhausted => Self::Exhausted,
            _ => Self::Other,
        }
    }
}

impl From<QuorumCallError> for Failure {
    fn from(error: QuorumCallError) -> Self {
        match error.kind() {
            QuorumCallErrorKind::Incomplete => Self::Incomplete,
            QuorumCallErrorKind::DeadlineExceeded => Self::Late,
            QuorumCallErrorKind::Closed => Self::Closed,
            _ => Self::Other,
        }
    }
}

impl From<MulticastError> for Failure {
    fn from(error: MulticastError) -> Self {
        error
            .errors()
            .first()
            .cloned()
            .map_or(Self::Other, Self::from)
    }
}
