//! Warnings about the parts of a test that the simulator cannot check. They never fail the test.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::panic::Location;
use std::sync::Mutex;
use std::thread;

use gorums_runtime::facts;

use crate::sync::lock;
use crate::text::escape;
use crate::watchdog;

thread_local! {
    /// The name of the test, if this is a `spawn_blocking` thread of one of its processes.
    static OWNER: OnceCell<String> = const { OnceCell::new() };
}

/// The test and the cause of each warning so far.
static REPORTED: Mutex<BTreeSet<(String, String)>> = Mutex::new(BTreeSet::new());

/// Returns the name of the running test, in a form that suits file names.
pub(crate) fn test_name() -> String {
    let name = thread::current()
        .name()
        .unwrap_or("seed")
        .replace("::", "-");
    name.replace(|c: char| !c.is_alphanumeric() && c != '-', "_")
}

/// Prints `message` once for each test, even if the test passes.
pub(crate) fn warn(message: &str) {
    warn_once(message, message);
}

fn warn_once(cause: &str, message: &str) {
    let test = owner().unwrap_or_else(test_name);
    let is_first = lock(&REPORTED).insert((test.clone(), cause.to_owned()));
    if is_first {
        watchdog::report(&format!("warning: {test}: {message}"));
    }
}

fn owner() -> Option<String> {
    // The panic hook can run while the thread's locals are destroyed.
    OWNER.try_with(|owner| owner.get().cloned()).ok()?
}

/// Warns that the models and invariants had no outcome to check.
pub(crate) fn warn_of_empty_history() {
    warn(
        "no operation returned, so the models and invariants checked nothing; use at least one client, and let it succeed",
    );
}

/// Makes the current `spawn_blocking` thread warn of its facts and panics, on behalf of `test`.
pub(crate) fn watch_blocking_thread(test: &str) {
    OWNER.with(|owner| {
        owner.get_or_init(|| test.to_owned());
    });
    facts::on_unchecked(warn_of_fact);
}

fn warn_of_fact(location: &Location<'_>) {
    warn(&format!(
        "the fact at {location} is not checked inside `spawn_blocking`; state it in the task that awaits the result"
    ));
}

/// Warns of a panic at `location`, if the current thread is watched.
pub(crate) fn warn_of_panic(location: &str, message: &str) {
    if owner().is_none() {
        return;
    }

    let warning = format!(
        "a panic inside `spawn_blocking` fails a seed only if a task unwraps the result: {}",
        escape(message)
    );
    warn_once(location, &warning);
}
