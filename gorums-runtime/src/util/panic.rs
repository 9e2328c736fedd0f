//! Catches panics in user code.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};

use futures::FutureExt;

use super::fmt::truncate;

const MAX_PANIC_MESSAGE_BYTES: usize = 4 * 1024;

/// The message of a panic in user code. It can contain secrets, so it belongs in the log, and never
/// in a status or an error's text, which a handler may pass on to its caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Panicked(pub(crate) String);

/// Runs user code and catches its panic, so that only the current call fails.
#[inline(always)]
pub(crate) fn catch_panic<T>(function: impl FnOnce() -> T) -> Result<T, Panicked> {
    // Unwind safety: any state that the function was changing is dropped with the call.
    catch_unwind(AssertUnwindSafe(function)).map_err(|payload| Panicked::from_payload(&*payload))
}

/// Emits an event with the `tracing` macro `$level`, and catches a panic of the subscriber.
/// `tracing_subscriber::fmt` panics if stderr is a full disk or a closed pipe.
macro_rules! emit {
    ($level:ident, $($event:tt)*) => {
        _ = $crate::util::catch_panic(|| tracing::$level!($($event)*))
    };
}
pub(crate) use emit;

/// Awaits a future that runs user code, and catches its panic.
pub(crate) async fn catch_panic_async<T>(future: impl Future<Output = T>) -> Result<T, Panicked> {
    let outcome = AssertUnwindSafe(future).catch_unwind().await;
    outcome.map_err(|payload| Panicked::from_payload(&*payload))
}

impl Panicked {
    /// Extracts the message from a panic payload.
    pub(crate) fn from_payload(payload: &(dyn Any + Send)) -> Self {
        let message = if let Some(message) = payload.downcast_ref::<&str>() {
            message.to_string()
        } else if let Some(message) = payload.downcast_ref::<String>() {
            message.clone()
        } else {
            return Self::without_message();
        };
        Self(truncate(message, MAX_PANIC_MESSAGE_BYTES))
    }

    /// Returns the placeholder for a payload that is not a string.
    pub(crate) fn without_message() -> Self {
        Self("no message".to_string())
    }
}
