//! Decides when clients start their operations.
//!
//! Operations are the main cost of a run, so clients mostly pause. They hurry when a bug is most
//! likely to show: right after a fault or a repair, and when a client is served again after an
//! outage, which often means a new leader.

use std::cell::Cell;
use std::time::Duration;

use fastrand::Rng;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

/// The number of operations that start without a pause after an outage.
const RUSH_OPERATIONS: u32 = 16;

/// One in this many pauses is skipped.
const PAUSES_PER_SKIP: u8 = 5;

/// The pacing that a seed has drawn.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    /// In time scales.
    pub(crate) max_pause: f64,
    /// The spread of operations that start together.
    pub(crate) jitter: Duration,
    /// Whether clients start their operations together, which makes them contend.
    pub(crate) in_bursts: bool,
    pub(crate) reacts_to_faults: bool,
}

pub(crate) struct Pacer {
    pace: Pace,
    pub(crate) time_scale: Cell<Duration>,
    rush_remaining: Cell<u32>,
    wake: Notify,
}

impl Pacer {
    pub(crate) fn new(pace: Pace, time_scale: Duration) -> Self {
        Self {
            pace,
            time_scale: Cell::new(time_scale),
            rush_remaining: Cell::new(0),
            wake: Notify::new(),
        }
    }

    /// Ends the current pauses.
    pub(crate) fn wake_clients(&self) {
        if self.pace.reacts_to_faults {
            self.wake.notify_waiters();
        }
    }

    /// Records that a client was served after its operations had been lost for `outage`.
    pub(crate) fn end_outage(&self, outage: Duration) {
        if self.pace.reacts_to_faults && outage >= self.time_scale.get() / 2 {
            self.rush_remaining.set(RUSH_OPERATIONS);
            self.wake_clients();
        }
    }

    /// Waits until a client should start its next operation.
    pub(crate) async fn pause(&self, now: Duration, rng: &mut Rng) {
        if let Some(remaining) = self.rush_remaining.get().checked_sub(1) {
            self.rush_remaining.set(remaining);
            return;
        }

        let is_skipped = now.is_zero() || rng.u8(..PAUSES_PER_SKIP) == 0;
        if !is_skipped {
            let max = self.time_scale.get().mul_f64(self.pace.max_pause);
            let fraction = if self.pace.in_bursts {
                // All clients wait for the next multiple of `max`.
                1.0 - now.div_duration_f64(max).fract()
            } else {
                rng.f64()
            };
            let _ = timeout(max.mul_f64(fraction), self.wake.notified()).await;
        }

        sleep(self.pace.jitter.mul_f64(rng.f64())).await;
    }
}
