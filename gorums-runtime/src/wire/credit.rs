//! Credit: a caller sends no more requests than the other end has room for, so that end can always
//! keep reading.
//!
//! The caller reports the total cost of the requests that it has sent, and the other end answers
//! with a limit on that total. Both numbers are cumulative, so only the latest of each matters.
//!
//! 1. `StreamState::poll_take` sends a [`Usage`] every 256 KiB, and holds back requests and sends
//!    one at the limit. Control messages and replies need no credit.
//! 2. `Session::apply` records it. After each run, `Intake::grant` checks the backlog and memory.
//! 3. The [`Grant`] overtakes the queued replies, and `StreamState::grant` wakes the writer.
//!
//! Reverse calls have their own credit. The client's `Reader` passes a usage to its session, and
//! `NodeStream::deliver` applies the grant at the server. Without a session, the reader grants
//! credit itself, so that the calls fail instead of waiting.

use super::buffer::GrpcFrame;
use super::control::{Control, Grant, Usage, Waiting};

/// The cost of a request in addition to its size. It stands for the request's entry in a queue.
pub(crate) const REQUEST_COST_BYTES: usize = 128;

/// The limit before the first grant.
pub(crate) const INITIAL_CREDIT_BYTES: u64 = 1024 * 1024;

/// The cost after which a caller reports its usage.
pub(crate) const REPORT_STEP_BYTES: u64 = 256 * 1024;

/// The cost after which a caller without queued requests reports its usage. This step is larger,
/// because the report then needs a write of its own.
const IDLE_REPORT_STEP_BYTES: u64 = 2 * REPORT_STEP_BYTES;

/// The credit of one stream, at the caller.
#[derive(Debug, Default)]
pub(crate) struct SendCredit {
    /// `None` unless the other end has announced that it grants credit.
    limit: Option<u64>,
    /// Whether that announcement may still come. The initial credit applies until then.
    is_provisional: bool,
    /// The call id bit of the stream's calls.
    direction: u64,
    used: u64,
    reported: Usage,
    /// The number of unsent messages up to the last one that a handler sent. It may be too high
    /// after a cancellation.
    until_nested: usize,
}

impl SendCredit {
    /// Starts to wait for grants. Requests that were sent before count too.
    pub(crate) fn enable(&mut self, direction: u64) {
        self.direction = direction;
        self.limit = Some(INITIAL_CREDIT_BYTES);
    }

    /// Sets whether the initial credit applies although the other end has announced none yet.
    pub(crate) fn set_provisional(&mut self, is_provisional: bool) {
        self.is_provisional = is_provisional;
    }

    /// Starts over for the next stream, which takes over the unsent messages.
    pub(crate) fn reset(&mut self) {
        *self = Self {
            until_nested: self.until_nested,
            ..Self::default()
        };
    }

    /// Replaces the limit. It falls when the other end takes back unused credit. Returns whether it
    /// has risen.
    pub(crate) fn grant(&mut self, Grant(limit): Grant) -> bool {
        let Some(before) = self.limit else {
            return false;
        };
        self.limit = Some(limit);
        limit > before
    }

    /// Returns whether another batch may be sent. That batch may exceed the limit, so that any
    /// message can be sent.
    #[inline]
    pub(crate) fn allows(&self) -> bool {
        match self.limit {
            Some(limit) => self.used < limit,
            None => !self.is_provisional || self.used < INITIAL_CREDIT_BYTES,
        }
    }

    /// Records that the last of the `unsent` messages comes from a handler.
    pub(crate) fn add_nested(&mut self, unsent: usize) {
        self.until_nested = unsent;
    }

    /// Records that a batch of this `cost` has taken `messages` from the queue, and left `unsent`
    /// ones.
    #[inline]
    pub(crate) fn spend(&mut self, cost: usize, messages: usize, unsent: usize) {
        self.used += cost as u64;
        self.until_nested = self.until_nested.saturating_sub(messages).min(unsent);
    }

    /// Returns an encoded report if one is due. It must be sent before any further request.
    #[inline]
    pub(crate) fn report(&mut self, unsent: usize) -> Option<GrpcFrame> {
        let usage = self.take_usage(unsent)?;
        Some(Control::Usage(usage).encode_for(self.direction))
    }

    /// Returns the usage if a report is due.
    #[inline]
    pub(crate) fn take_usage(&mut self, unsent: usize) -> Option<Usage> {
        // An end that grants no credit gets no reports.
        self.limit?;

        let is_blocked = !self.allows();
        let usage = Usage {
            used: self.used,
            waiting: self.waiting(unsent, is_blocked),
        };

        let step = if unsent > 0 {
            REPORT_STEP_BYTES
        } else {
            IDLE_REPORT_STEP_BYTES
        };
        let is_due = usage.used - self.reported.used >= step
            || usage.waiting != self.reported.waiting
            || (is_blocked && usage != self.reported);
        if !is_due {
            return None;
        }

        self.reported = usage;
        Some(usage)
    }

    /// Returns which kind of messages wait for credit. A wait lasts until the queue is empty, so
    /// that it does not end and start again with each grant.
    #[inline]
    fn waiting(&self, unsent: usize, is_blocked: bool) -> Waiting {
        let is_waiting = unsent > 0 && (is_blocked || self.reported.waiting != Waiting::Nothing);
        if !is_waiting {
            Waiting::Nothing
        } else if self.until_nested > 0 {
            Waiting::Nested
        } else {
            Waiting::Requests
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::ids::FROM_SERVER;

    const KIB: usize = 1024;

    fn enabled() -> SendCredit {
        let mut credit = SendCredit::default();
        credit.enable(FROM_SERVER);
        credit
    }

    fn waiting(credit: &mut SendCredit, unsent: usize) -> Option<Waiting> {
        credit.take_usage(unsent).map(|usage| usage.waiting)
    }

    #[test]
    fn limit_applies_only_to_the_stream_that_announced_it() {
        let mut credit = SendCredit::default();
        credit.spend(1024 * KIB - 1, 1, 0);
        credit.grant(Grant(0));
        assert!(credit.allows() && credit.report(1).is_none());

        credit.enable(0);
        assert!(credit.allows());
        credit.spend(1, 1, 0);
        assert!(!credit.allows());

        credit.reset();
        assert!(credit.allows());
    }

    #[test]
    fn provisional_credit_limits_requests_without_reports() {
        let mut credit = SendCredit::default();
        credit.set_provisional(true);
        credit.spend(1024 * KIB, 1, 1);
        assert!(!credit.allows() && credit.report(1).is_none());

        credit.set_provisional(false);
        assert!(credit.allows());
    }

    #[test]
    fn usage_is_reported_after_each_step_and_later_if_it_needs_its_own_write() {
        let mut credit = enabled();
        for (unsent, step, used) in [(1, 256 * KIB, 256 << 10), (0, 512 * KIB, 768 << 10)] {
            credit.spend(step - 1, 1, unsent);
            assert!(credit.report(unsent).is_none());

            credit.spend(1, 1, unsent);
            let waiting = Waiting::Nothing;
            let expected = Control::Usage(Usage { used, waiting }).encode_for(FROM_SERVER);
            assert_eq!(
                credit.report(unsent).expect("it is due").as_slice(),
                expected.as_slice()
            );
        }
    }

    #[test]
    fn wait_is_reported_once_and_lasts_until_the_queue_is_empty() {
        let mut credit = enabled();
        credit.spend(1, 1, 0);
        credit.grant(Grant(1));
        assert_eq!(waiting(&mut credit, 0), Some(Waiting::Nothing));
        assert_eq!(waiting(&mut credit, 1), Some(Waiting::Requests));
        assert_eq!(waiting(&mut credit, 1), None);

        credit.add_nested(2);
        assert_eq!(waiting(&mut credit, 3), Some(Waiting::Nested));

        credit.grant(Grant(100));
        for (unsent, reported) in [
            (2, None),
            (1, Some(Waiting::Requests)),
            (0, Some(Waiting::Nothing)),
        ] {
            credit.spend(1, 1, unsent);
            assert_eq!(waiting(&mut credit, unsent), reported);
        }
    }

    #[test]
    fn nested_message_is_still_known_on_the_next_stream() {
        let mut credit = enabled();
        credit.add_nested(1);
        credit.reset();
        credit.enable(0);
        credit.grant(Grant(0));
        assert_eq!(waiting(&mut credit, 1), Some(Waiting::Nested));
    }
}
