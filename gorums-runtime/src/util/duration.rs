//! Bounds on the durations that options take.

use std::time::Duration;

/// The resolution of tokio's timers.
const MIN_TIMER: Duration = Duration::from_millis(1);

/// Thirty years: effectively never, yet safe to add to an `Instant`, which hyper and tokio do
/// unchecked.
pub(crate) const MAX_TIMER: Duration = Duration::from_secs(30 * 365 * 24 * 60 * 60);

/// Clamps a connection's timeout or interval to the range of timers. Zero, which no peer could
/// meet, selects `default`.
pub(crate) fn timer_or(duration: Duration, default: Duration) -> Duration {
    if duration.is_zero() {
        default
    } else {
        duration.clamp(MIN_TIMER, MAX_TIMER)
    }
}
