//! The delivery of a node's messages to their calls, and the record of those that no call awaits.

use std::task::Waker;

use super::driver::Driver;
use super::request::{BatchArrival, Request};
use super::state::Answer;
use crate::client::node_state::Scrutiny;
use crate::wire::{CallId, Control, RECEIPTS, StreamMessage, StreamNumber};

impl Driver {
    /// Delivers a message to its call, or records it if no call is waiting. Adds the caller's waker
    /// to `woken`. Returns `true` if the message answers a request.
    #[inline(always)]
    pub(super) fn deliver(
        &self,
        stream: StreamNumber,
        message: &StreamMessage<'_>,
        arrival: &BatchArrival,
        woken: &mut Vec<Waker>,
    ) -> bool {
        let answer = self.state.lock().answer(message, arrival, woken);
        match answer {
            Answer::Only(ref request) => request.answer(message, arrival, woken),
            Answer::Delivered => {}
            Answer::Late(ref request) => self.observe_late(request, message, arrival),
            Answer::Unexpected => {
                self.observe_unexpected(stream, message, arrival);
                return false;
            }
        }
        true
    }

    /// Records the outcome of a straggler.
    fn observe_late(&self, request: &Request, message: &StreamMessage<'_>, arrival: &BatchArrival) {
        let attempt = request.attempt();
        if let Some(status) = message.failure() {
            self.info.fail_attempt(attempt, status);
        } else {
            let latency = arrival.measured(attempt.sent_at);
            self.info
                .record_reply(attempt, latency, Scrutiny::Unchecked);
        }
    }

    /// Handles a message that matches no request: a control message, or the rejection of a one-way
    /// call.
    #[cold]
    fn observe_unexpected(
        &self,
        stream: StreamNumber,
        message: &StreamMessage<'_>,
        arrival: &BatchArrival,
    ) {
        let receipt = match Control::from_unmatched(message) {
            Some(Ok(Control::Blocked(notice))) => {
                self.blocked.record(notice, arrival.at);
                return;
            }
            Some(Ok(Control::Receipt(receipt))) => Some(receipt),
            // The reader has already counted a keepalive as a sign of life.
            Some(_) => return,
            None => None,
        };
        let failure = message
            .failure()
            .filter(|_| CallId::is_one_way(message.call_id()));
        if receipt.is_none() {
            self.call_ids.ignore(1);
        }

        let mut state = self.state.lock();
        let Some(one_way) = state.one_way_on(stream) else {
            return;
        };
        let lost = match receipt {
            Some(receipt) => Some(one_way.add_receipt(receipt)),
            None if failure.is_some() => one_way.add_failure(message.has(RECEIPTS)),
            None => None,
        };
        let Some(lost) = lost else {
            return;
        };
        state.record_receipt(arrival.at);

        // Under the lock, so that a shutdown sees each message as unconfirmed or as lost.
        self.info.record_loss(lost as usize);
        drop(state);

        if let Some(status) = failure {
            self.info.record_refusal(status);
        }
        self.settled.notify_waiters();
    }
}
