//! Stragglers over plain gRPC: unanswered RPCs of calls that are already decided.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::{AbortHandle, Aborted, abortable};
use tokio::time::{Instant, timeout_at};
use tonic::Status;

use crate::client::options::StragglerPolicy;
use crate::rpc::Deadline;
use crate::util::{Mutex, Tasks};

/// The tasks that finish one node's stragglers, so that a slow replica still applies a write.
///
/// At the limit, a new straggler cancels the oldest, which the server accepted long ago. Resets
/// therefore arrive one at a time and do not trigger the server's rapid-reset protection.
#[derive(Debug)]
pub(crate) struct StragglerTasks {
    policy: StragglerPolicy,
    tasks: Tasks,
    unfinished: Arc<Mutex<Unfinished>>,
}

#[derive(Debug, Default)]
struct Unfinished {
    /// The key of the next straggler.
    next: u64,
    /// The handle that cancels each straggler, and when its call was decided.
    oldest_first: BTreeMap<u64, (AbortHandle, Option<Instant>)>,
    /// The number of stragglers that have ended without being cancelled.
    answered: u64,
}

impl StragglerTasks {
    pub(crate) fn new(policy: StragglerPolicy, tasks: Tasks) -> Self {
        Self {
            policy,
            tasks,
            unfinished: Arc::default(),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.unfinished.lock().oldest_first.len()
    }

    /// Returns the number of stragglers that have ended without being cancelled.
    pub(crate) fn answered(&self) -> u64 {
        self.unfinished.lock().answered
    }

    /// Returns the number of stragglers, and when the oldest one's call was decided.
    #[cfg(feature = "metrics")]
    pub(crate) fn sample(&self) -> (usize, Option<Instant>) {
        let stragglers = &self.unfinished.lock().oldest_first;
        let oldest_since = stragglers.values().next().and_then(|(_, since)| *since);
        (stragglers.len(), oldest_since)
    }

    /// Runs `call` in the background. If it expires or is evicted, cancels and reports it.
    pub(crate) fn push(
        &self,
        call: impl Future<Output = ()> + Send + 'static,
        deadline: Deadline,
        decided_at: Option<Instant>,
        report: impl FnOnce(Status) + Send + 'static,
    ) {
        if self.policy.limit == 0 {
            return;
        }

        let policy = self.policy;
        let since = policy.since(decided_at);
        let (call, abort) = abortable(async move {
            let Some(expiry) = policy.expiry(since, deadline) else {
                call.await;
                return Ok(());
            };
            let outcome = timeout_at(expiry, call).await;
            outcome.map_err(|_| policy.error(expiry, deadline.instant()))
        });

        let mut unfinished = self.unfinished.lock();
        let entry = EntryGuard {
            unfinished: Arc::clone(&self.unfinished),
            key: unfinished.next,
        };
        unfinished.oldest_first.insert(entry.key, (abort, since));
        unfinished.next += 1;

        let evicted = if unfinished.oldest_first.len() > policy.limit {
            unfinished.oldest_first.pop_first()
        } else {
            None
        };
        drop(unfinished);
        if let Some((_, (oldest, _))) = evicted {
            oldest.abort();
        }

        self.tasks.spawn(async move {
            match call.await {
                Ok(Ok(())) => entry.unfinished.lock().answered += 1,
                Ok(Err(expired)) => report(expired),
                Err(Aborted) => report(policy.limit_exceeded()),
            }
            drop(entry);
        });
    }
}

/// A guard that removes a straggler's entry when its task ends or is dropped.
struct EntryGuard {
    unfinished: Arc<Mutex<Unfinished>>,
    key: u64,
}

impl Drop for EntryGuard {
    fn drop(&mut self) {
        self.unfinished.lock().oldest_first.remove(&self.key);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn finished_stragglers_are_removed() {
        let stragglers = StragglerTasks::new(StragglerPolicy::new(16_384), Tasks::new());
        // This one never finishes.
        stragglers.push(std::future::pending(), Deadline::none(), None, drop);
        for _ in 0..100 {
            stragglers.push(std::future::ready(()), Deadline::none(), None, drop);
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
