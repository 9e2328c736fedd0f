//! The clocks of simulated machines.

use std::time::{Duration, SystemTime};

use gorums_runtime::SimulatedClock;
use tokio::time::Instant;

/// The Unix time at which every run starts.
const START: Duration = Duration::from_secs(1_700_000_000);

/// A machine's local time as a function of true time.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Clock {
    /// The true time at which the rate was last set.
    since: Duration,
    /// The local time at `since`.
    base: Duration,
    /// The rate minus 1.
    pub(crate) drift: f64,
}

impl Clock {
    pub(crate) fn new(offset: Duration, drift: f64) -> Self {
        Self {
            since: Duration::ZERO,
            base: offset,
            drift,
        }
    }

    pub(crate) fn local(self, now: Duration) -> Duration {
        let elapsed = now - self.since;
        let error = elapsed.mul_f64(self.drift.abs());
        if self.drift < 0.0 {
            self.base + elapsed - error
        } else {
            self.base + elapsed + error
        }
    }

    pub(crate) fn set_drift(&mut self, now: Duration, drift: f64) {
        *self = Self {
            since: now,
            base: self.local(now),
            drift,
        };
    }
}

/// One moment, both on a runtime's clock and in its machine's local time.
#[derive(Clone, Copy)]
pub(super) struct Reading {
    pub(super) instant: Instant,
    pub(super) local: Duration,
}

impl Reading {
    /// Returns the local time. Must be called within the runtime.
    pub(super) fn local_now(self) -> Duration {
        self.local + self.instant.elapsed()
    }

    /// Bases [`wall_clock`](gorums_runtime::wall_clock) on this reading until the guard is dropped.
    pub(super) fn enter(self) -> SimulatedClock {
        SimulatedClock::enter(self.instant, SystemTime::UNIX_EPOCH + START + self.local)
    }
}
