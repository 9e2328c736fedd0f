//! The clocks of simulated machines.

use std::cell::Cell;
use std::time::{Duration, SystemTime};

use tokio::time::Instant;

/// The Unix time at which every run starts.
const START: Duration = Duration::from_secs(1_700_000_000);

thread_local! {
    static CURRENT: Cell<Option<Reading>> = const { Cell::new(None) };
}

/// Returns the time of day on the current simulated machine, or [`SystemTime::now`] outside a
/// simulation.
///
/// Use it for timestamps that are sent or stored. It is subject to
/// [offset](crate::Simulation::clock_offset) and [drift](crate::Simulation::clock_drift), and keeps
/// running while the replica is down.
pub fn wall_clock() -> SystemTime {
    match CURRENT.get() {
        Some(reading) => SystemTime::UNIX_EPOCH + START + reading.local_now(),
        None => SystemTime::now(),
    }
}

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

    /// Bases [`wall_clock`] on this reading until the guard is dropped.
    pub(super) fn enter(self) -> Entered {
        Entered(CURRENT.replace(Some(self)))
    }
}

pub(super) struct Entered(Option<Reading>);

impl Drop for Entered {
    fn drop(&mut self) {
        CURRENT.set(self.0);
    }
}
