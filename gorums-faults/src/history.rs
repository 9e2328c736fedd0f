//! Histories of client operations.

use std::sync::{Arc, Mutex, MutexGuard};

use crate::sync::lock;

/// Records operations of clients as they are invoked and return. Clones share one history.
///
/// Times are logical: each invocation and each return advances the time by one.
#[derive(Debug)]
pub struct Recorder<O, R> {
    recording: Arc<Mutex<Recording<O, R>>>,
}

#[derive(Debug)]
struct Recording<O, R> {
    now: u64,
    history: History<O, R>,
}

impl<O, R> Recorder<O, R> {
    /// Creates a recorder with an empty history.
    pub fn new() -> Self {
        let recording = Recording {
            now: 0,
            history: History {
                entries: Vec::new(),
            },
        };
        Self {
            recording: Arc::new(Mutex::new(recording)),
        }
    }

    /// Records that `client` invokes `operation` now: call it before the first message is sent.
    ///
    /// A client may have several operations in flight. They are concurrent, as if different clients
    /// had invoked them.
    pub fn invoke(&self, client: u64, operation: O) -> Pending<O, R> {
        let mut recording = self.lock();
        let invoked = recording.tick();
        recording.history.entries.push(Entry {
            client,
            operation,
            invoked,
            returned: None,
        });

        Pending {
            recorder: self.clone(),
            index: recording.history.entries.len() - 1,
        }
    }

    /// Returns a copy of the history so far. Operations in flight count as lost.
    pub fn history(&self) -> History<O, R>
    where
        O: Clone,
        R: Clone,
    {
        self.lock().history.clone()
    }

    /// Inspects the history without copying it.
    pub(crate) fn with_history<T>(&self, inspect: impl FnOnce(&History<O, R>) -> T) -> T {
        inspect(&self.lock().history)
    }

    fn lock(&self) -> MutexGuard<'_, Recording<O, R>> {
        lock(&self.recording)
    }
}

impl<O, R> Clone for Recorder<O, R> {
    fn clone(&self) -> Self {
        Self {
            recording: Arc::clone(&self.recording),
        }
    }
}

impl<O, R> Default for Recorder<O, R> {
    fn default() -> Self {
        Self::new()
    }
}

impl<O, R> Recording<O, R> {
    fn tick(&mut self) -> u64 {
        let now = self.now;
        self.now += 1;
        now
    }
}

/// An operation in flight. Dropping it marks the operation as lost, so a cancelled client needs no
/// cleanup.
#[derive(Debug)]
#[must_use = "an operation that is dropped at once is lost"]
pub struct Pending<O, R> {
    recorder: Recorder<O, R>,
    index: usize,
}

impl<O, R> Pending<O, R> {
    /// Records that the operation returns now: call it after the reply has arrived.
    pub fn returned(self, outcome: R) {
        let mut recording = self.recorder.lock();
        let at = recording.tick();
        recording.history.entries[self.index].returned = Some(Returned { at, outcome });
    }

    /// Marks the operation as lost: it may take effect at any time after its invocation, or never.
    ///
    /// This is also correct for an operation that certainly had no effect, but makes the check
    /// weaker.
    pub fn lost(self) {}
}

/// The operations of all clients, in the order of their invocations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct History<O, R> {
    entries: Vec<Entry<O, R>>,
}

impl<O, R> History<O, R> {
    /// Returns the operations in invocation order.
    pub fn entries(&self) -> &[Entry<O, R>] {
        &self.entries
    }
}

/// Collects operations in any order, and sorts them by invocation time.
///
/// # Panics
///
/// If an operation returns before it is invoked.
impl<O, R> FromIterator<Entry<O, R>> for History<O, R> {
    fn from_iter<I: IntoIterator<Item = Entry<O, R>>>(entries: I) -> Self {
        let mut entries: Vec<_> = entries.into_iter().collect();
        for (index, entry) in entries.iter().enumerate() {
            let invoked = entry.invoked;
            if let Some(Returned { at, .. }) = entry.returned {
                assert!(
                    at >= invoked,
                    "operation {index} returns at {at}, before its invocation at {invoked}; take both times from one monotonic clock"
                );
            }
        }

        entries.sort_by_key(|entry| entry.invoked);
        Self { entries }
    }
}

/// An operation of a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry<O, R> {
    /// The client that invoked it.
    pub client: u64,
    /// The requested operation.
    pub operation: O,
    /// The time of the invocation. An operation that returns at this same time counts as
    /// concurrent.
    pub invoked: u64,
    /// The time and outcome of the return, or `None` if the operation was lost.
    pub returned: Option<Returned<R>>,
}

/// The return of an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Returned<R> {
    /// The time of the return.
    pub at: u64,
    /// The result that the client received.
    pub outcome: R,
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    #[test]
    fn times_follow_the_recording_order() {
        let recorder = Recorder::new();
        let first = recorder.invoke(1, "first");
        let second = recorder.invoke(2, "second");
        second.returned(20);
        first.returned(10);

        let history = recorder.history();
        let times = history.entries().iter().map(|entry| {
            let returned = entry.returned.as_ref().expect("both returned");
            (
                entry.operation,
                entry.invoked,
                returned.at,
                returned.outcome,
            )
        });
        assert!(times.eq([("first", 0, 3, 10), ("second", 1, 2, 20)]));
    }

    #[test]
    fn lost_dropped_and_pending_operations_have_no_return() {
        let recorder = Recorder::<_, ()>::new();
        recorder.invoke(1, "lost").lost();
        drop(recorder.invoke(1, "dropped"));
        let _in_flight = recorder.invoke(1, "in flight");

        let history = recorder.history();
        assert_eq!(history.entries().len(), 3);
        assert!(
            history
                .entries()
                .iter()
                .all(|entry| entry.returned.is_none())
        );
    }

    #[test]
    fn concurrent_clones_record_distinct_times() {
        let recorder = Recorder::new();
        thread::scope(|scope| {
            for client in 0..4 {
                let recorder = recorder.clone();
                scope.spawn(move || {
                    for number in 0..100 {
                        recorder.invoke(client, number).returned(number);
                    }
                });
            }
        });

        let history = recorder.history();
        let invoked = history.entries().iter().map(|entry| entry.invoked);
        assert!(invoked.clone().is_sorted());

        let returned = history.entries().iter().map(|entry| {
            let returned = entry.returned.as_ref().expect("all returned");
            assert_eq!(entry.operation, returned.outcome);
            assert!(entry.invoked < returned.at);
            returned.at
        });
        let mut times: Vec<_> = invoked.chain(returned).collect();
        times.sort_unstable();
        assert!(times.into_iter().eq(0..800));
    }
}
