//! Turns the panics of protox into errors.

use std::cell::Cell;
use std::panic::{self, UnwindSafe};
use std::sync::Once;

thread_local! {
    static IS_CATCHING: Cell<bool> = const { Cell::new(false) };
}

/// Runs `compile`, and returns the message of its panic instead of printing it. A printed panic
/// would look like the cause of any later failure of the build script.
pub(super) fn catch<T>(compile: impl FnOnce() -> T + UnwindSafe) -> Result<T, String> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let previous = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if !IS_CATCHING.get() {
                previous(info);
            }
        }));
    });

    IS_CATCHING.set(cfg!(panic = "unwind"));
    let result = panic::catch_unwind(compile);
    IS_CATCHING.set(false);

    result.map_err(|payload| match payload.downcast::<String>() {
        Ok(message) => *message,
        Err(payload) => payload.downcast_ref::<&str>().unwrap_or(&"").to_string(),
    })
}
