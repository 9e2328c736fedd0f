//! Emits the store's `tracing` events.

use std::time::Duration;

/// The time between two warnings about one lasting problem.
pub(super) const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// Emits an event with the `tracing` macro `$level`, and catches a panic of the subscriber.
///
/// `tracing_subscriber::fmt` panics if stderr is a closed pipe or on a full disk. That disk may be
/// the store's own.
macro_rules! emit {
    ($level:ident, $($event:tt)*) => {
        _ = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| tracing::$level!($($event)*)))
    };
}

pub(super) use emit;
