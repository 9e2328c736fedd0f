//! Admission control: sheds calls at the client when their destination is overloaded.

mod limiter;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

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
    by_class: HashMap<CallClass, Arc<Class>>,
    /// The number of limiters that survived the last eviction.
    retained: usize,
}

/// The state of one class of calls.
#[derive(Debug, Default)]
struct Class {
    limiter: Mutex<Limiter>,
    /// The number of replies that decided the latest successful call.
    quorum_size: AtomicUsize,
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

/// An admitted call. It frees its capacity and reports its latency once it has enough replies, or else when it is dropped.
#[derive(Debug)]
pub(crate) struct Permit {
    class: Arc<Class>,
    /// `None` once the capacity is freed.
    ticket: Option<Ticket>,
    replies: usize,
    needed_replies: usize,
    last_sender: Option<NodeId>,
}

impl Admission {
    /// Admits a call, or returns `None` if it must be shed.
    ///
    /// Its latency is the time until it has as many replies as the previous call needed, and at most
    /// `max_replies`.
    pub(crate) fn admit(
        &self,
        class: CallClass,
        max_replies: usize,
        now: Instant,
        deadline: Deadline,
    ) -> Option<Box<Permit>> {
        let class = self.0.lock().get(class);
        let timeout = deadline.instant().map(|at| at - now);
        let ticket = class.limiter.lock().acquire(now, timeout)?;
        Some(Box::new(Permit {
            needed_replies: class.quorum_size.load(Ordering::Relaxed).min(max_replies),
            class,
            ticket: Some(ticket),
            replies: 0,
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
    fn get(&mut self, class: CallClass) -> Arc<Class> {
        if self.by_class.len() > self.retained + MAX_IDLE_LIMITERS {
            self.by_class
                .retain(|_, limiter| Arc::strong_count(limiter) > 1);
            self.retained = self.by_class.len();
        }
        Arc::clone(self.by_class.entry(class).or_default())
    }
}

impl Permit {
    pub(crate) fn record_reply(&mut self, node: NodeId) {
        self.last_sender = Some(node);
        self.replies += 1;
        if self.replies >= self.needed_replies {
            self.release(self.last_sender);
        }
    }

    /// Records that the call succeeded with the replies so far.
    pub(crate) fn complete(&mut self) {
        self.class
            .quorum_size
            .store(self.replies, Ordering::Relaxed);
        self.release(self.last_sender);
    }

    fn release(&mut self, completed_by: Option<NodeId>) {
        if let Some(ticket) = self.ticket.take() {
            let mut limiter = self.class.limiter.lock();
            limiter.release(ticket, Instant::now(), completed_by);
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.release(None);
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
