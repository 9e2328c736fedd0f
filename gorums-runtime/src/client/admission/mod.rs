//! Admission control: delays or sheds calls at the client when their destination is overloaded.

mod baseline;
mod limiter;
mod order;
mod queue;

pub(crate) use order::LaneOrder;
pub(crate) use queue::{Permit, Place, Verdict};

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::Instant;

use self::queue::{AdmissionTicket, Queue};
use crate::rpc::{ConfigurationId, NodeId};
use crate::util::Mutex;

/// Beyond this number of limiters, those without calls in flight are evicted.
const MAX_IDLE_LIMITERS: usize = 4096;

/// The concurrency limits of one manager.
#[derive(Debug, Default)]
pub(crate) struct Admission {
    limiters: Mutex<Limiters>,
    last_ticket: AtomicU64,
}

#[derive(Debug, Default)]
struct Limiters {
    by_class: HashMap<CallClass, Arc<Mutex<Queue>>>,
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

impl Admission {
    /// Decides on a new call.
    pub(crate) fn admit(&self, class: CallClass, now: Instant, timeout: Duration) -> Verdict {
        let queue = self.limiters.lock().get(class);
        Queue::admit(queue, now, timeout, || {
            self.last_ticket.fetch_add(1, Ordering::Relaxed) + 1
        })
    }

    /// Returns the ticket of the latest call that had to wait, if any.
    #[inline]
    pub(crate) fn last_ticket(&self) -> Option<AdmissionTicket> {
        let ticket = self.last_ticket.load(Ordering::Relaxed);
        (ticket > 0).then_some(ticket)
    }
}

/// A clone starts without limits, because a cloned builder may connect to another cluster.
impl Clone for Admission {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl Limiters {
    fn get(&mut self, class: CallClass) -> Arc<Mutex<Queue>> {
        if self.by_class.len() > self.retained + MAX_IDLE_LIMITERS {
            self.by_class
                .retain(|_, limiter| Arc::strong_count(limiter) > 1);
            self.retained = self.by_class.len();
        }
        Arc::clone(self.by_class.entry(class).or_default())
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
