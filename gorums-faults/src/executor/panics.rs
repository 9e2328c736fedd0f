//! Panic detection. tokio and the server catch panics in tasks and handlers, so only a panic hook sees them all.

use std::any::Any;
use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

use crate::seeds;

thread_local! {
    static IS_CAPTURING: Cell<bool> = const { Cell::new(false) };
    static FIRST_PANIC: Cell<Option<String>> = const { Cell::new(None) };
}

/// A panic in a simulated process.
#[derive(Debug, thiserror::Error)]
#[error("{process} panicked: {message}")]
pub(crate) struct Panicked {
    process: String,
    message: String,
}

/// Runs code of `process`, and fails with the first panic in it, even if that panic is caught.
pub(crate) fn capture<T>(process: impl ToString, run: impl FnOnce() -> T) -> Result<T, Panicked> {
    static HOOK: Once = Once::new();
    if !std::thread::panicking() {
        HOOK.call_once(install_hook);
    }
    let was_capturing = IS_CAPTURING.replace(true);
    let result = panic::catch_unwind(AssertUnwindSafe(run));
    IS_CAPTURING.set(was_capturing);
    let message = match (FIRST_PANIC.take(), result) {
        (None, Ok(output)) => return Ok(output),
        (None, Err(payload)) => message(&*payload).to_owned(),
        (Some(message), _) => message,
    };
    Err(Panicked {
        process: process.to_string(),
        message,
    })
}

fn install_hook() {
    let previous = panic::take_hook();
    // Shrinking repeats a panic many times. Print it only for a single seed, where a backtrace is useful.
    let prints = seeds::is_single();
    panic::set_hook(Box::new(move |info| {
        if IS_CAPTURING.get() {
            let location = info.location().map(|at| format!(" ({at})"));
            let text = message(info.payload()).to_owned() + &location.unwrap_or_default();
            FIRST_PANIC.set(FIRST_PANIC.take().or(Some(text)));
        }
        if prints || !IS_CAPTURING.get() {
            previous(info);
        }
    }));
}

fn message(payload: &(dyn Any + Send)) -> &str {
    let owned = payload.downcast_ref::<String>().map(String::as_str);
    owned
        .or(payload.downcast_ref().copied())
        .unwrap_or("no message")
}
