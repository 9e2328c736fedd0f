//! What a node may not have read yet.

use tonic::Code;

use crate::wire::{CallNumber, StreamMessage};

/// The bytes from which on h2 does not count a frame as small. What an unread frame lacks counts against its connection,
/// which is closed in the end.
pub(super) const SMALL: usize = 256;

/// How much unread small frames may lack together. After that, no frame is small, and HTTP/2's flow control holds the client
/// back before the connection is closed. With the least window that servers have, it is closed at 512 KiB.
const LACKING: u64 = 128 * 1024;

/// What a node may not have read yet, as far as its answers show. It reads a stream in order.
#[derive(Debug, Default)]
pub(super) struct Unread {
    sent: Sent,
    read: Sent,
    /// A request without an answer yet, and what was sent before it.
    probe: Option<(CallNumber, Sent)>,
}

/// What was sent so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Sent {
    /// What the small frames have lacked.
    lacking: u64,
    /// The number of one-way messages.
    one_way: u64,
}

/// How a request ended, which tells how far the node got with earlier messages.
#[derive(Clone, Copy, Debug)]
pub(super) enum RequestEnd {
    /// The node has started the handlers of all earlier messages.
    Dispatched,
    /// The node has read all earlier messages. They may still be in its backlog, since a rejection can overtake them.
    Rejected,
    /// The request tells nothing.
    Forgotten,
}

impl RequestEnd {
    #[inline]
    pub(super) fn of(reply: &StreamMessage<'_>) -> Self {
        match reply.failure().map(|status| status.code()) {
            Some(Code::OutOfRange | Code::ResourceExhausted | Code::Unavailable) => Self::Rejected,
            _ => Self::Dispatched,
        }
    }
}

impl Unread {
    /// Notes that a one-way message is enqueued.
    pub(super) fn add_one_way(&mut self) {
        self.sent.one_way += 1;
    }

    /// Notes that a request is enqueued.
    #[inline]
    pub(super) fn add_request(&mut self, number: CallNumber) {
        if self.probe.is_none() && self.sent != self.read {
            self.probe = Some((number, self.sent));
        }
    }

    /// Notes that a frame of `bytes` bytes is sent. Returns whether it has to be padded.
    #[inline]
    pub(super) fn add_frame(&mut self, bytes: usize) -> bool {
        if !(1..SMALL).contains(&bytes) {
            return false;
        }
        if self.sent.lacking - self.read.lacking >= LACKING {
            return true;
        }
        self.sent.lacking += (SMALL - bytes) as u64;
        false
    }

    /// Notes that a request is answered, or forgotten.
    #[inline]
    pub(super) fn end_request(&mut self, number: CallNumber, end: RequestEnd) {
        if let Some((probe, sent)) = self.probe
            && probe == number
        {
            self.probe = None;
            match end {
                RequestEnd::Dispatched => self.read = sent,
                RequestEnd::Rejected => self.read.lacking = sent.lacking,
                RequestEnd::Forgotten => {}
            }
        }
    }

    /// Notes that the messages with these numbers, the last that were enqueued, are for the next stream, as all later ones
    /// are. Returns what the node may not have read of the others.
    pub(super) fn retire(&mut self, unsent: impl Iterator<Item = CallNumber>) -> Self {
        let mut retired = std::mem::take(self);
        for number in unsent {
            if number.one_way_index().is_some() {
                self.add_one_way();
            }
            // Its answer says nothing of the retired stream.
            retired.end_request(number, RequestEnd::Forgotten);
        }
        retired.sent.one_way = retired.sent.one_way.saturating_sub(self.sent.one_way);
        retired
    }

    /// Returns the number of one-way messages that the node has not confirmed.
    pub(super) fn one_way(&self) -> u64 {
        // A faulty node can answer a request before it is sent.
        self.sent.one_way.saturating_sub(self.read.one_way)
    }

    /// Makes the next request the probe, so that its reply confirms all messages before it.
    pub(super) fn reset_probe(&mut self) {
        self.probe = None;
    }

    /// Notes that the stream has ended. Returns how many one-way messages may be lost.
    pub(super) fn end_stream(&mut self) -> u64 {
        let lost = self.one_way();
        *self = Self::default();
        lost
    }
}
