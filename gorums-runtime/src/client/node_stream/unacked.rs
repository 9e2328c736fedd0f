//! Infers from a node's replies how much of a stream it has read.

use tonic::Code;

use super::one_way_ledger::OneWayLedger;
use super::small_frames::SmallFrames;
use crate::wire::{CallId, StreamMessage};

/// The data that the node may not have read yet. The node reads in order, so a reply acknowledges
/// everything before its request.
#[derive(Debug, Default)]
pub(super) struct Unacked {
    pub(super) small_frames: SmallFrames,
    pub(super) one_way: OneWayLedger,
    checkpoint: Option<Checkpoint>,
}

/// An unanswered request, and the totals that its reply will acknowledge.
#[derive(Clone, Copy, Debug)]
struct Checkpoint {
    call_id: CallId,
    /// h2's charge for small frames, in bytes.
    overhead: u64,
    /// The number of enqueued one-way messages.
    one_way: u64,
}

/// How a request ended, which tells how far the node got with earlier messages.
#[derive(Clone, Copy, Debug)]
pub(super) enum RequestEnd {
    /// The node has started the handlers of all earlier messages.
    Dispatched,
    /// The node has read all earlier messages. They may still be in its backlog, since a rejection
    /// can overtake them.
    Rejected,
    /// The request ended without a reply, so it acknowledges nothing.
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

impl Unacked {
    /// Records an enqueued request, and makes it the checkpoint if one is needed.
    #[inline]
    pub(super) fn add_request(&mut self, call_id: CallId) {
        if self.checkpoint.is_some() {
            return;
        }

        if self.small_frames.has_unread() || self.one_way.has_undispatched() {
            self.checkpoint = Some(Checkpoint {
                call_id,
                overhead: self.small_frames.overhead(),
                one_way: self.one_way.enqueued(),
            });
        }
    }

    /// Records the end of a request. If it is the checkpoint, its reply acknowledges earlier data.
    #[inline]
    pub(super) fn end_request(&mut self, call_id: CallId, end: RequestEnd) {
        let checkpoint = match self.checkpoint {
            Some(checkpoint) if checkpoint.call_id == call_id => checkpoint,
            _ => return,
        };
        self.checkpoint = None;

        match end {
            RequestEnd::Dispatched => {
                self.small_frames.mark_read(checkpoint.overhead);
                self.one_way.mark_dispatched(checkpoint.one_way);
            }
            RequestEnd::Rejected => self.small_frames.mark_read(checkpoint.overhead),
            RequestEnd::Forgotten => {}
        }
    }

    /// Makes the next request the checkpoint, so that its reply confirms all messages before it.
    pub(super) fn reset_checkpoint(&mut self) {
        self.checkpoint = None;
    }

    /// Records that the node has answered a half-close with OK.
    pub(super) fn complete(&mut self) {
        self.small_frames.mark_read(self.small_frames.overhead());
        self.one_way.mark_dispatched(self.one_way.enqueued());
    }

    /// Splits the accounting at a GOAWAY. `self` keeps the `unsent` messages for the next stream,
    /// and the result covers the draining stream.
    pub(super) fn start_drain(&mut self, unsent: impl Iterator<Item = CallId>) -> Self {
        let mut draining = std::mem::take(self);
        for call_id in unsent {
            if CallId::is_one_way(call_id.get()) {
                self.one_way.add_message();
            }
            // Its reply will not acknowledge anything on the draining stream.
            draining.end_request(call_id, RequestEnd::Forgotten);
        }

        draining.one_way.remove_unsent(self.one_way.enqueued());
        draining
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::node_stream::small_frames::SMALL_FRAME_BYTES;

    fn send(unacked: &mut Unacked, messages: usize) {
        (0..messages).for_each(|_| unacked.one_way.add_message());
        unacked.one_way.take_messages(messages);
    }

    fn call(unacked: &mut Unacked, end: RequestEnd) {
        unacked.add_request(CallId::call(9));
        unacked.end_request(CallId::call(9), end);
    }

    #[test]
    fn without_receipts_a_reply_confirms_the_messages_before_its_request() {
        let mut unacked = Unacked::default();
        assert!(!unacked.one_way.has_messages());
        unacked.add_request(CallId::call(1));
        send(&mut unacked, 3);
        call(&mut unacked, RequestEnd::Rejected);
        call(&mut unacked, RequestEnd::Forgotten);
        assert_eq!(unacked.one_way.unconfirmed(0), 3);

        unacked.add_request(CallId::call(2));
        send(&mut unacked, 2);
        unacked.add_request(CallId::call(4));
        unacked.end_request(CallId::call(2), RequestEnd::Dispatched);
        unacked.one_way.add_message();
        assert_eq!(unacked.one_way.unconfirmed(1), 2);
        assert!(unacked.one_way.has_messages() && !unacked.one_way.has_later_reply());

        // A barrier does not wait for the reply to an earlier request.
        unacked.add_request(CallId::call(3));
        unacked.reset_checkpoint();
        call(&mut unacked, RequestEnd::Dispatched);
        assert!(unacked.one_way.has_later_reply());
    }

    #[test]
    fn unsent_messages_move_to_the_next_stream() {
        let mut unacked = Unacked::default();
        send(&mut unacked, 2);
        unacked.one_way.add_message();

        let mut draining = unacked.start_drain([CallId::one_way(3)].into_iter());
        unacked.one_way.take_messages(1);
        assert_eq!(
            (
                draining.one_way.unconfirmed(0),
                unacked.one_way.unconfirmed(0)
            ),
            (2, 1)
        );

        draining.complete();
        assert_eq!(draining.one_way.unconfirmed(0), 0);
    }

    #[test]
    fn small_frames_are_padded_until_the_node_has_read_them() {
        let mut unacked = Unacked::default();
        for end in [
            RequestEnd::Rejected,
            RequestEnd::Dispatched,
            RequestEnd::Rejected,
        ] {
            let unpadded = (0..2000)
                .filter(|_| !unacked.small_frames.add_frame(128))
                .count();
            assert_eq!(unpadded, 1024);
            assert!(
                !unacked.small_frames.add_frame(0)
                    && !unacked.small_frames.add_frame(SMALL_FRAME_BYTES)
            );
            call(&mut unacked, end);
        }
    }

    #[test]
    fn errors_that_can_overtake_the_backlog_count_as_rejections() {
        for (code, is_rejection) in [
            (Code::Unavailable, true),
            (Code::OutOfRange, true),
            (Code::ResourceExhausted, true),
            (Code::NotFound, false),
        ] {
            // A message whose only field is a status with this code.
            let bytes = bytes::Bytes::from(vec![0x1a, 2, 0x08, code as u8]);
            let reply = StreamMessage::decode(&bytes, &bytes).expect("it is well-formed");
            assert_eq!(
                matches!(RequestEnd::of(&reply), RequestEnd::Rejected),
                is_rejection
            );
        }
    }
}
