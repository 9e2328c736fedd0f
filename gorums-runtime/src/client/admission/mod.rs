//! Admission control: sheds calls at the client when their destination is overloaded.

mod limiter;

use std::collections::HashMap;
use std::sync::Arc;

use tokio::time::Instant;

use self::limiter::{Limiter, Ticket};
use crate::rpc::{ConfigurationId, Deadline, NodeId};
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
    pub(crate) destination: Destination,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Destination {
    Configuration(ConfigurationId),
    Node(NodeId),
}

/// An admitted call. Dropping the permit frees its capacity and reports the call's latency.
#[derive(Debug)]
pub(crate) struct Permit {
    limiter: Arc<Mutex<Limiter>>,
    ticket: Ticket,
    missing_replies: usize,
    last_sender: Option<NodeId>,
}

impl Admission {
    /// Admits a call whose latency is the time until `replies` nodes have replied. Returns `None`
    /// if it must be shed.
    pub(crate) fn admit(
        &self,
        class: CallClass,
        replies: usize,
        now: Instant,
        deadline: Deadline,
    ) -> Option<Box<Permit>> {
        let limiter = self.0.lock().get(class);
        let timeout = deadline.instant().map(|at| at - now);
        let ticket = limiter.lock().acquire(now, timeout)?;
        Some(Box::new(Permit {
            limiter,
            ticket,
            missing_replies: replies,
            last_sender: None,
        }))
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
    /// Records a reply. Returns `true` once the permit has enough replies and should be dropped.
    pub(crate) fn record_reply(&mut self, node: NodeId) -> bool {
        self.last_sender = Some(node);
        self.missing_replies -= 1;
        self.missing_replies == 0
    }

    /// Records that the call succeeded with the replies so far.
    pub(crate) fn complete(&mut self) {
        self.missing_replies = 0;
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let completed_by = self.last_sender.filter(|_| self.missing_replies == 0);
        self.limiter
            .lock()
            .release(self.ticket, Instant::now(), completed_by);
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
