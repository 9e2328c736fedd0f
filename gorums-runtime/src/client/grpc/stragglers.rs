//! Stragglers over plain gRPC: unanswered RPCs of calls that are already decided.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::{AbortHandle, abortable};

use crate::util::{Mutex, Tasks};

/// The tasks that finish one node's stragglers, so that a slow replica still applies a write.
///
/// At `limit`, a new straggler cancels the oldest, which the server accepted long ago. Resets
/// therefore arrive one at a time and do not trigger the server's rapid-reset protection.
#[derive(Debug)]
pub(crate) struct StragglerTasks {
    limit: usize,
    tasks: Tasks,
    unfinished: Arc<Mutex<Unfinished>>,
}

#[derive(Debug, Default)]
struct Unfinished {
    /// The key of the next straggler.
    next: u64,
    oldest_first: BTreeMap<u64, AbortHandle>,
}

impl StragglerTasks {
    pub(crate) fn new(limit: usize, tasks: Tasks) -> Self {
        Self {
            limit,
            tasks,
            unfinished: Arc::default(),
        }
    }

    #[cfg(feature = "metrics")]
    pub(crate) fn len(&self) -> usize {
        self.unfinished.lock().oldest_first.len()
    }

    /// Runs `call` in the background.
    pub(crate) fn push(&self, call: impl Future<Output = ()> + Send + 'static) {
        if self.limit == 0 {
            return;
        }
        let (call, abort) = abortable(call);
        let mut unfinished = self.unfinished.lock();
        let entry = EntryGuard(Arc::clone(&self.unfinished), unfinished.next);
        unfinished.oldest_first.insert(entry.1, abort);
        unfinished.next += 1;
        let is_full = unfinished.oldest_first.len() > self.limit;
        let oldest = is_full.then(|| unfinished.oldest_first.pop_first());
        drop(unfinished);
        if let Some((_, oldest)) = oldest.flatten() {
            oldest.abort();
        }
        self.tasks.spawn(async move {
            let _entry = entry;
            // An error means that the straggler was evicted.
            let _ = call.await;
        });
    }
}

/// A guard that removes a straggler's entry when its task ends or is dropped.
struct EntryGuard(Arc<Mutex<Unfinished>>, u64);

impl Drop for EntryGuard {
    fn drop(&mut self) {
        self.0.lock().oldest_first.remove(&self.1);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn finished_stragglers_are_removed() {
        let stragglers = StragglerTasks::new(16_384, Tasks::new());
        // This one never finishes.
        stragglers.push(std::future::pending());
        for _ in 0..100 {
            stragglers.push(std::future::ready(()));
        }
        let ended = async {
            while stragglers.unfinished.lock().oldest_first.len() > 1 {
                tokio::task::yield_now().await;
            }
        };
        let in_time = tokio::time::timeout(Duration::from_secs(60), ended).await;
        in_time.expect("the calls that are over end");
        assert!(stragglers.unfinished.lock().oldest_first.contains_key(&0));
    }
}
