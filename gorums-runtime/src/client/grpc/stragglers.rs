//! Decided calls that go on at a node, over plain gRPC.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::{AbortHandle, abortable};

use crate::util::{Mutex, Tasks};

/// One node's calls that go on after they were decided, so that a replica that lags still applies a write.
///
/// At most `limit` of them are unfinished. Beyond that, each new one withdraws the oldest, which its server has
/// accepted long ago. Withdrawals thus come one by one, and never look like the bursts of resets after which HTTP/2
/// servers close a connection.
#[derive(Debug)]
pub(crate) struct StragglerTasks {
    limit: usize,
    tasks: Tasks,
    unfinished: Arc<Mutex<Unfinished>>,
}

#[derive(Debug, Default)]
struct Unfinished {
    /// The number of the next call.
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

    /// How many calls go on.
    #[cfg(feature = "metrics")]
    pub(crate) fn len(&self) -> usize {
        self.unfinished.lock().oldest_first.len()
    }

    /// Lets `call` go on until it ends.
    pub(crate) fn push(&self, call: impl Future<Output = ()> + Send + 'static) {
        if self.limit == 0 {
            return;
        }
        let (call, withdraw) = abortable(call);
        let mut unfinished = self.unfinished.lock();
        let place = Place(Arc::clone(&self.unfinished), unfinished.next);
        unfinished.oldest_first.insert(place.1, withdraw);
        unfinished.next += 1;
        let is_full = unfinished.oldest_first.len() > self.limit;
        let oldest = is_full.then(|| unfinished.oldest_first.pop_first());
        drop(unfinished);
        if let Some((_, oldest)) = oldest.flatten() {
            oldest.abort();
        }
        self.tasks.spawn(async move {
            let _place = place;
            // An error says that it was withdrawn.
            let _ = call.await;
        });
    }
}

/// The place of a call among the unfinished ones, which it leaves when it ends, however it ends.
struct Place(Arc<Mutex<Unfinished>>, u64);

impl Drop for Place {
    fn drop(&mut self) {
        self.0.lock().oldest_first.remove(&self.1);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn calls_that_have_ended_are_not_kept() {
        let stragglers = StragglerTasks::new(16_384, Tasks::new());
        // One goes on, and is kept.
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
