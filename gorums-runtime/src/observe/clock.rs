//! The time of day, which a simulator can replace.

use std::cell::Cell;
use std::time::SystemTime;

use tokio::time::Instant;

thread_local! {
    /// One moment, both on tokio's clock and on that of the simulated machine.
    static SIMULATED: Cell<Option<(Instant, SystemTime)>> = const { Cell::new(None) };
}

/// Returns [`SystemTime::now`], or in a simulation of `gorums-faults` the time of day on the current
/// simulated machine.
///
/// Use it for timestamps that are sent or stored. In a simulation, it is subject to the machine's
/// offset and drift, and keeps running while the replica is down.
#[must_use]
pub fn wall_clock() -> SystemTime {
    match SIMULATED.get() {
        Some((instant, time)) => time + instant.elapsed(),
        None => SystemTime::now(),
    }
}

/// A simulated [`wall_clock`] for this thread. Dropping it restores the previous clock. For
/// `gorums-faults`.
#[doc(hidden)]
#[derive(Debug)]
pub struct SimulatedClock(Option<(Instant, SystemTime)>);

impl SimulatedClock {
    /// Makes the clock show `time` at `instant`, and advance with tokio's.
    #[doc(hidden)]
    pub fn enter(instant: Instant, time: SystemTime) -> Self {
        Self(SIMULATED.replace(Some((instant, time))))
    }
}

impl Drop for SimulatedClock {
    fn drop(&mut self) {
        SIMULATED.set(self.0);
    }
}
