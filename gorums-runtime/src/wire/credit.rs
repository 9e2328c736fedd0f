//! Credit: a caller sends no more requests than the other end has room for, so that end can always
//! keep reading.
//!
//! The caller reports the total cost of the requests that it has sent, and the other end answers
//! with a limit on that total. Both numbers are cumulative, so only the latest of each matters.

use super::buffer::GrpcFrame;
use super::control::{Control, Grant, Usage, Waiting};

/// The cost of a request in addition to its size. It stands for the request's entry in a queue.
pub(crate) const REQUEST_COST_BYTES: usize = 128;

/// The limit before the first grant.
pub(crate) const INITIAL_CREDIT_BYTES: u64 = 1024 * 1024;

/// The cost after which a caller reports its usage.
pub(crate) const REPORT_STEP_BYTES: u64 = 256 * 1024;

/// The credit of one stream, at the caller.
#[derive(Debug, Default)]
pub(crate) struct SendCredit {
    /// `None` unless the other end has announced that it grants credit.
    limit: Option<u64>,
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

    /// Starts over for the next stream, which takes over the unsent messages.
    pub(crate) fn reset(&mut self) {
        *self = Self {
            until_nested: self.until_nested,
            ..Self::default()
        };
    }

    /// Replaces the limit. It falls when the other end takes back unused credit.
    pub(crate) fn grant(&mut self, Grant(limit): Grant) {
        self.limit = self.limit.and(Some(limit));
    }

    /// Returns whether another batch may be sent. That batch may exceed the limit, so that any
    /// message can be sent.
    #[inline]
    pub(crate) fn allows(&self) -> bool {
        self.limit.is_none_or(|limit| self.used < limit)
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
        self.limit?;
        let is_blocked = !self.allows();
        // A wait lasts until the queue is empty, so that it does not end and start again with each
        // grant.
        let waiting = match unsent > 0 && (is_blocked || self.reported.waiting != Waiting::Nothing)
        {
            true if self.until_nested > 0 => Waiting::Nested,
            true => Waiting::Requests,
            false => Waiting::Nothing,
        };
        let usage = Usage {
            used: self.used,
            waiting,
        };
        // A report that precedes a request needs no write of its own.
        let step = REPORT_STEP_BYTES * if unsent > 0 { 1 } else { 2 };
        let is_due = usage.used - self.reported.used >= step
            || usage.waiting != self.reported.waiting
            || (is_blocked && usage != self.reported);
        is_due.then(|| {
            self.reported = usage;
            usage
        })
    }
}
