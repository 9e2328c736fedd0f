//! Defers warnings and guards to the end of the script, when the whole input is known and the
//! script has finished editing the output.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;

use protoc_gen_gorums_rs::{Coverage, Unit};

use super::{Call, history};
use crate::output;

#[derive(Default)]
struct Deferred {
    calls: Vec<Arc<Call>>,
    directories: BTreeSet<PathBuf>,
}

impl Drop for Deferred {
    fn drop(&mut self) {
        let units: Vec<_> = self.calls.iter().map(|call| &call.unit).collect();
        Unit::warnings(&units, Coverage::Whole)
            .iter()
            .for_each(output::warn);
        for directory in &self.directories {
            history::finish(directory).unwrap_or_else(output::warn);
        }
    }
}

/// Prints the warnings about `call`, later if possible.
pub(crate) fn warn(call: &Arc<Call>) {
    // musl runs no destructors of the main thread.
    let is_deferred = !cfg!(target_env = "musl")
        && defer(|deferred| deferred.calls.push(Arc::clone(call))).is_some();
    if !is_deferred {
        Unit::warnings(&[&call.unit], Coverage::Part)
            .iter()
            .for_each(output::warn);
    }
}

/// [Finishes](history::finish) `directory` later, if possible.
pub(super) fn finish(directory: PathBuf) {
    defer(|it| it.directories.insert(directory));
}

/// Adds work for the end of the main thread. Returns `None` on any other thread, which may not end
/// before the process does.
fn defer<T>(add: impl FnOnce(&mut Deferred) -> T) -> Option<T> {
    thread_local!(static DEFERRED: RefCell<Deferred> = RefCell::default());
    thread::current().name().filter(|it| *it == "main")?;
    DEFERRED.try_with(|it| add(&mut it.borrow_mut())).ok()
}
