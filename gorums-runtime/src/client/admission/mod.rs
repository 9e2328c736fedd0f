//! Admission control: sheds calls at the client when their destination is overloaded.

mod limiter;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use self::limiter::Limiter;
use crate::rpc::{CallOutcome, ConfigurationId, NodeId};
use crate::util::Mutex;

/// Beyond this number of limiters, those without calls in flight are evicted.
const MAX_IDLE_LIMITERS: usize = 4096;

/// The concurrency limits of one manager.
#[derive(Debug, Default)]
pub(crate) struct Admission(Mutex<Limiters>);

#[derive(Debug, Default)]
struct Limiters {
    by_class: HashMap<CallClass, Arc<Mutex<Limiter>>>,
    /// The number of limiters that survived the last eviction.
    retained: usize,
}

/// The calls that share one limit, because their latencies are comparable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct CallClass {
    pub(crate) method: &'static str,
    pub(crate) lane: Option<&'static str>,
    pub(crate) group: Option<u64>,
    pub(crate) destination: Destination,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Destination {
    Configuration(ConfigurationId),
    Node(NodeId),
}

/// An admitted call. It reports its outcome and frees its capacity when it is dropped.
#[derive(Debug)]
pub(crate) struct Permit {
    limiter: Arc<Mutex<Limiter>>,
    started_at: Instant,
    timeout: Duration,
    outcome: CallOutcome,
}

impl Admission {
    /// Admits a call, or returns `None` if it must be shed.
    pub(crate) fn admit(
        &self,
        class: CallClass,
        now: Instant,
        timeout: Duration,
    ) -> Option<Box<Permit>> {
        let limiter = self.0.lock().get(class);
        let is_admitted = limiter.lock().acquire(now);
        is_admitted.then(|| {
            Box::new(Permit {
                limiter,
                started_at: now,
                timeout,
                outcome: CallOutcome::Cancelled,
            })
        })
    }
}

/// A clone starts without limits, because a cloned builder may connect to another cluster.
impl Clone for Admission {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl Limiters {
    fn get(&mut self, class: CallClass) -> Arc<Mutex<Limiter>> {
        if self.by_class.len() > self.retained + MAX_IDLE_LIMITERS {
            self.by_class
                .retain(|_, limiter| Arc::strong_count(limiter) > 1);
            self.retained = self.by_class.len();
        }
        Arc::clone(self.by_class.entry(class).or_default())
    }
}

impl Permit {
    /// Records a reply. The caller of a response stream may drop it as soon as it has enough of them.
    pub(crate) fn record_reply(&mut self) {
        self.outcome = CallOutcome::Decided;
    }

    pub(crate) fn end(mut self, outcome: CallOutcome) {
        self.outcome = outcome;
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        use CallOutcome::{Answered, DeadlineExceeded, Decided, Failed, Incomplete};
        let now = Instant::now();
        let latency = (now - self.started_at).div_duration_f64(self.timeout);
        let mut limiter = self.limiter.lock();
        match self.outcome {
            DeadlineExceeded => limiter.record_timeout(self.timeout, now),
            // An answer beyond the timeout has waited for its caller, not for the nodes.
            Decided | Answered | Incomplete | Failed if latency <= 1.0 => {
                limiter.record_answer(latency, now)
            }
            _ => limiter.release(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_idle_limiters_are_evicted() {
        let mut limiters = Limiters::default();
        let mut get = |id| {
            limiters.get(CallClass {
                method: "Read",
                lane: None,
                group: None,
                destination: Destination::Node(NodeId::new(id)),
            })
        };
        let busy = get(0);
        for id in 1..10_000 {
            get(id);
        }
        assert!(Arc::ptr_eq(&busy, &get(0)));
        assert!(limiters.by_class.len() <= MAX_IDLE_LIMITERS + 2);
    }
}
