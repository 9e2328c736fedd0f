//! The calls of one class that wait for room under its limit, in order.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use futures::FutureExt;
use tokio::time::Instant;

use super::limiter::Limiter;
use crate::rpc::{CallOutcome, Deadline, DeadlineTimer};
use crate::util::Mutex;

/// The number of calls of one class that may wait. Further calls are shed at once.
const MAX_WAITING_CALLS: usize = 4096;

/// The position of a waiting call among all those of its manager. The first is 1.
pub(crate) type AdmissionTicket = u64;

/// A limit, and the calls that wait for it.
#[derive(Debug, Default)]
pub(super) struct Queue {
    limiter: Limiter,
    waiting: BTreeMap<AdmissionTicket, Option<Waker>>,
    /// The number of [`Place`]s, including those that have left `waiting`.
    places: usize,
}

/// The fate of a new call.
pub(crate) enum Verdict {
    Send(Box<Permit>),
    Wait(Place),
    Shed,
}

/// An admitted call. It reports its outcome and frees its capacity when it is dropped.
#[derive(Debug)]
pub(crate) struct Permit {
    queue: Arc<Mutex<Queue>>,
    sent_at: Instant,
    /// The whole timeout, including the time for which the call waited.
    timeout: Duration,
    outcome: CallOutcome,
}

/// A call's place in a queue. The next call gets its turn when this is dropped, so keep it until
/// the requests are sent.
pub(crate) struct Place {
    queue: Arc<Mutex<Queue>>,
    ticket: AdmissionTicket,
    timeout: Duration,
    max_wait: DeadlineTimer,
}

impl Queue {
    /// Decides on a new call. Only a call that has to wait draws a ticket.
    pub(super) fn admit(
        queue: Arc<Mutex<Self>>,
        now: Instant,
        timeout: Duration,
        draw_ticket: impl FnOnce() -> AdmissionTicket,
    ) -> Verdict {
        let mut state = queue.lock();
        if state.waiting.is_empty() {
            let is_admitted = state.limiter.acquire(now);
            if is_admitted {
                drop(state);
                return Verdict::Send(Permit::new(queue, now, timeout));
            }
        }

        if state.places >= MAX_WAITING_CALLS {
            return Verdict::Shed;
        }

        let ticket = draw_ticket();
        let max_wait = state.limiter.max_wait(timeout);
        state.places += 1;
        state.waiting.insert(ticket, None);
        drop(state);

        Verdict::Wait(Place {
            queue,
            ticket,
            timeout,
            max_wait: Deadline::at(now + max_wait).timer(),
        })
    }

    /// Applies `change`, and lets the first waiting call try again.
    fn update(queue: &Mutex<Self>, change: impl FnOnce(&mut Self)) {
        let mut state = queue.lock();
        change(&mut state);
        let first = state.waiting.values_mut().next().and_then(Option::take);
        drop(state);

        if let Some(first) = first {
            first.wake();
        }
    }
}

impl Place {
    pub(crate) fn ticket(&self) -> AdmissionTicket {
        self.ticket
    }

    /// Polls for a permit. Returns `None` if the call has waited for too long.
    pub(crate) fn poll_permit(&mut self, cx: &mut Context<'_>) -> Poll<Option<Box<Permit>>> {
        let is_over = self.max_wait.poll_unpin(cx).is_ready();
        let now = Instant::now();

        let mut state = self.queue.lock();
        let is_first = state.waiting.keys().next() == Some(&self.ticket);
        let is_queued = state.waiting.contains_key(&self.ticket);
        let may_try = is_queued && (is_first || is_over);
        let is_admitted = if may_try {
            state.limiter.acquire(now)
        } else {
            false
        };

        if is_admitted {
            // Remove any calls in front. They have left the room unused, so they are not being
            // polled.
            while !is_first && state.waiting.keys().next() != Some(&self.ticket) {
                state.waiting.pop_first();
            }
            drop(state);
            let permit = Permit::new(Arc::clone(&self.queue), now, self.timeout);
            return Poll::Ready(Some(permit));
        }

        if is_over {
            return Poll::Ready(None);
        }
        if let Some(waker) = state.waiting.get_mut(&self.ticket) {
            *waker = Some(cx.waker().clone());
        }
        Poll::Pending
    }

    /// Gives up the place. The call still fails only at the end of its wait, so that a loop of
    /// calls cannot spin.
    pub(crate) fn leave(&self) {
        Queue::update(&self.queue, |queue| {
            queue.waiting.remove(&self.ticket);
        });
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        Queue::update(&self.queue, |queue| {
            queue.places -= 1;
            queue.waiting.remove(&self.ticket);
        });
    }
}

impl Permit {
    fn new(queue: Arc<Mutex<Queue>>, sent_at: Instant, timeout: Duration) -> Box<Self> {
        Box::new(Self {
            queue,
            sent_at,
            timeout,
            outcome: CallOutcome::Cancelled,
        })
    }

    /// Records a reply. The caller of a response stream may drop it as soon as it has enough of
    /// them.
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
        let latency = (now - self.sent_at).div_duration_f64(self.timeout);

        Queue::update(&self.queue, |Queue { limiter, .. }| match self.outcome {
            DeadlineExceeded => limiter.record_timeout(self.timeout, now),
            // An answer beyond the timeout has waited for its caller, not for the nodes.
            Decided | Answered | Incomplete | Failed if latency <= 1.0 => {
                limiter.record_answer(latency, self.timeout, now)
            }
            _ => limiter.release(),
        });
    }
}
