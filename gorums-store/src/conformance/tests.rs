use std::mem;
use std::sync::{Arc, Mutex};

use super::*;
use crate::{Backend, Completion, DiskError};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Flaw {
    EarlyReady,
    EarlyCompletion,
    Reordered,
    Partial,
    Unsorted,
    Volatile,
    IgnoredError,
    ForgottenError,
    ReadyAfterError,
}

#[derive(Debug, Default)]
struct State {
    table: BTreeMap<Vec<u8>, Vec<u8>>,
    queue: Vec<(Batch, Option<Completion>)>,
    fails_next: bool,
    has_failed: bool,
}

/// A backend that writes its queue when the test's task waits.
#[derive(Clone, Debug)]
struct Queued(Arc<Mutex<State>>, Option<Flaw>);

impl Queued {
    fn has(&self, flaw: Flaw) -> bool {
        self.1 == Some(flaw)
    }

    fn write(&self) {
        let state = &mut *self.0.lock().unwrap();
        let mut queue = mem::take(&mut state.queue);
        if self.has(Flaw::Reordered) {
            queue.reverse();
        }

        for (batch, completion) in queue {
            state.has_failed |= mem::take(&mut state.fails_next) && !self.has(Flaw::IgnoredError);
            if !state.has_failed {
                batch.apply_to(&mut state.table);
                completion.into_iter().for_each(Completion::succeed);
            }
        }

        state.has_failed &= !self.has(Flaw::ForgottenError);
    }
}

impl Backend for Queued {
    fn load(&self) -> Result<Vec<Pair>, DiskError> {
        let mut pairs: Vec<Pair> = self.0.lock().unwrap().table.clone().into_iter().collect();
        if self.has(Flaw::Unsorted) {
            pairs.reverse();
        }
        Ok(pairs)
    }

    fn commit(&self, batch: Batch, completion: Completion) {
        let mut state = self.0.lock().unwrap();
        if self.has(Flaw::Partial) {
            let changes = batch.changes.iter().take(1).cloned().collect();
            Batch { changes }.apply_to(&mut state.table);
        }

        let mut completion = Some(completion);
        if let Some(completion) = completion.take_if(|_| self.has(Flaw::EarlyCompletion)) {
            completion.succeed();
        }

        state.queue.push((batch, completion));
        let backend = self.clone();
        tokio::spawn(async move { backend.write() });
    }

    fn ready(&self, completion: Completion) {
        let is_idle = self.0.lock().unwrap().queue.is_empty();
        if self.has(Flaw::EarlyReady) || (self.has(Flaw::ReadyAfterError) && is_idle) {
            completion.succeed();
        } else {
            DefaultReady(self.clone()).ready(completion);
        }
    }
}

/// A backend that does not override `ready`.
#[derive(Debug)]
struct DefaultReady(Queued);

impl Backend for DefaultReady {
    fn load(&self) -> Result<Vec<Pair>, DiskError> {
        self.0.load()
    }

    fn commit(&self, batch: Batch, completion: Completion) {
        self.0.commit(batch, completion);
    }
}

async fn check_all(flaw: Option<Flaw>) -> Result<(), Violation> {
    let backend = Queued(Arc::default(), flaw);
    let open = async || {
        if backend.has(Flaw::Volatile) {
            backend.0.lock().unwrap().table.clear();
        }
        Disk::new(Arc::new(backend.clone()))
    };

    check(open).await?;
    check_failure(open().await, || backend.0.lock().unwrap().fails_next = true).await
}

#[tokio::test]
async fn memory_conforms() {
    let disk = Disk::in_memory();
    check(async || disk.clone()).await.unwrap();
}

#[tokio::test]
async fn backend_with_the_default_ready_conforms() {
    check_all(None).await.unwrap();
}

#[tokio::test]
async fn each_flaw_is_found() {
    for (flaw, expected) in [
        (Flaw::EarlyReady, "`ready` completed before"),
        (Flaw::EarlyCompletion, "does not return the completed"),
        (Flaw::Reordered, "before an earlier one"),
        (Flaw::Partial, "partial"),
        (Flaw::Unsorted, "sorted"),
        (Flaw::Volatile, "the opened table differs"),
        (Flaw::IgnoredError, "despite `fail`"),
        (Flaw::ForgottenError, "succeeded after a failure"),
        (Flaw::ReadyAfterError, "`ready` succeeded after a failure"),
    ] {
        let violation = check_all(Some(flaw)).await.unwrap_err().to_string();
        assert!(violation.contains(expected), "{flaw:?}: {violation}");
    }
}
