//! The queue of the messages that one end of a stream sends.

use std::fmt::Debug;
use std::sync::{Arc, MutexGuard};
use std::task::{Context, Poll, ready};

use tokio::sync::Notify;
use tonic::Status;

use super::account::Account;
use super::call_number::CallNumber;
use super::capacity::Capacity;
use super::frame::Frame;
use super::gate::{Gate, Meter};
use super::pending::Burst;
use super::queue_state::QueueState;
use super::stream_number::{StreamNumber, StreamNumbers};
use crate::call::Receipt;
use crate::support::Mutex;

/// What a body takes its bytes from.
pub(crate) trait Bursts: Debug + Send + Sync {
    /// Takes the next burst of messages for `stream`. Ready with false when it has ended.
    fn poll_take(
        &self,
        stream: StreamNumber,
        burst: &mut Burst,
        cx: &mut Context<'_>,
    ) -> Poll<bool>;
}

/// The outgoing messages of one stream, in send order.
#[derive(Debug)]
#[repr(align(128))]
pub(crate) struct Queue {
    capacity: Capacity,
    streams: StreamNumbers,
    state: Mutex<QueueState>,
    room: Notify,
    /// Only in a queue of replies.
    gate: Option<Arc<Gate>>,
}

impl Queue {
    pub(crate) fn new(capacity: Capacity) -> Self {
        let streams = StreamNumbers::default();
        Self {
            capacity,
            state: Mutex::new(QueueState::new(streams.next())),
            streams,
            room: Notify::new(),
            gate: None,
        }
    }

    /// A queue of replies to a peer whose unread replies `unread` counts.
    pub(crate) fn of_replies(capacity: Capacity, unread: Arc<Account>) -> Self {
        let gate = Arc::new(Gate::new(capacity, unread));
        let mut queue = Self::new(capacity);
        queue.state.lock().meter = Some(Meter::new(Arc::clone(&gate)));
        queue.gate = Some(gate);
        queue
    }

    /// Adds the reply of a call that was admitted while there was room. Returns false, without adding it, if the peer's
    /// unread replies leave no room for it.
    pub(crate) fn push_reply(&self, frame: &Frame) -> bool {
        let mut state = self.state.lock();
        let (bytes, alone) = (frame.as_slice().len(), state.len() == 0);
        let has_room = match &self.gate {
            Some(gate) => bytes <= Frame::SMALL || gate.unread().has_room(bytes, alone),
            None => true,
        };
        if has_room {
            state.push(frame, None, None);
        }
        wake_sender(state);
        has_room
    }

    /// Ready while there is room for the replies of further calls. If the peer has too many unread replies on other
    /// streams, there is room once it has read all replies on this one.
    pub(crate) fn poll_room(&self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(gate) = &self.gate else {
            return Poll::Ready(());
        };
        if gate.is_open() {
            return Poll::Ready(());
        }
        gate.wait(cx);
        // Any change of the queue after this point wakes the task.
        let state = self.state.lock();
        if state.len() == 0 || gate.is_open() {
            return Poll::Ready(());
        }
        drop(state);
        // Other streams of the peer may make room, too.
        match gate.poll_account(cx).is_ready() && gate.is_open() {
            true => Poll::Ready(()),
            false => Poll::Pending,
        }
    }

    /// Adds a message. Returns false, without adding it, if there is no room for it.
    pub(crate) fn push(&self, frame: &Frame) -> bool {
        self.push_within(self.capacity, frame)
    }

    /// Adds a control message, which may exceed the queue's capacity; see [`QueueState::push_control`].
    pub(crate) fn push_control(&self, frame: &Frame) {
        self.state.lock().push_control(frame, self.capacity);
    }

    /// Adds a message once the queue is at most a quarter full, which leaves room for senders that cannot wait.
    pub(crate) async fn push_with_patience(&self, mut frame: Frame) {
        let Capacity { messages, bytes } = self.capacity;
        let quarter = Capacity {
            messages: messages.div_ceil(4),
            bytes: bytes.div_ceil(4),
        };
        loop {
            let room = self.room.notified();
            if self.push_within(quarter, &frame) {
                return;
            }
            frame = frame.set_aside();
            room.await;
        }
    }

    fn push_within(&self, capacity: Capacity, frame: &Frame) -> bool {
        let mut state = self.state.lock();
        let has_room = state.make_room(capacity, frame.as_slice().len());
        if has_room {
            state.push(frame, None, None);
        }
        wake_sender(state);
        has_room
    }

    /// Adds a one-way message, whether there is room for it or not. Returns whether there was, or `None`, without adding it, if
    /// the queue is closed.
    pub(crate) fn push_one_way(
        &self,
        frame: &Frame,
        number: CallNumber,
        receipt: Receipt,
    ) -> Option<bool> {
        let mut state = self.state.lock();
        if state.is_closed() {
            return None;
        }
        let had_room = state.make_room(self.capacity, 0);
        state.push(frame, Some(number), Some(receipt));
        wake_sender(state);
        Some(had_room)
    }

    /// Removes the one-way message with this number, if it is here.
    pub(crate) fn withdraw(&self, number: CallNumber) {
        self.state.lock().withdraw(number);
    }

    /// Returns whether the current stream has asked for messages. Before that, none can have been sent.
    pub(crate) fn was_polled(&self) -> bool {
        self.state.lock().opened().is_some()
    }

    /// Whether the queue is closed, and all of its messages were taken.
    pub(crate) fn is_drained(&self) -> bool {
        let state = self.state.lock();
        state.is_closed() && state.len() == 0
    }

    /// Ends the stream once it has taken the messages that are enqueued.
    pub(crate) fn close(&self) {
        self.state.lock().close();
    }

    /// The stream that takes the messages.
    pub(crate) fn stream(&self) -> StreamNumber {
        self.state.lock().stream()
    }

    /// Drops the enqueued messages, because the stream has broken. Returns whether somebody waits for one of them to be sent.
    pub(crate) fn fail(&self, status: &Status) -> bool {
        let receipts = self.state.lock().end_stream(self.streams.next());
        let is_awaited = receipts.iter().any(Receipt::is_awaited);
        for receipt in receipts {
            receipt.sign(Err(status.clone()));
        }
        self.room.notify_waiters();
        is_awaited
    }
}

/// Lets the sender go on with a queue that has changed.
#[inline]
fn wake_sender(mut state: MutexGuard<'_, QueueState>) {
    let sender = state.take_sender();
    drop(state);
    if let Some(sender) = sender {
        sender.wake();
    }
}

impl Bursts for Queue {
    fn poll_take(
        &self,
        stream: StreamNumber,
        burst: &mut Burst,
        cx: &mut Context<'_>,
    ) -> Poll<bool> {
        let taken = ready!(self.state.lock().poll_take(stream, burst, cx));
        if taken {
            self.room.notify_waiters();
        }
        Poll::Ready(taken)
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot::Receiver;

    use super::*;
    use crate::call::HandedOver;

    fn queue() -> Queue {
        Queue::new(Capacity {
            messages: 1,
            bytes: usize::MAX,
        })
    }

    /// Adds the one-way message with this number. Returns whether there was room, and who waits for it.
    fn push(queue: &Queue, number: u64) -> (Option<bool>, Receiver<HandedOver>) {
        let (receipt, sent) = Receipt::new();
        let frame = Frame::received(b"a");
        let had_room = queue.push_one_way(&frame, CallNumber::one_way(number), receipt);
        (had_room, sent)
    }

    #[test]
    fn a_queue_that_is_closed_sends_what_waits_and_takes_no_more() {
        let (queue, mut burst) = (queue(), Burst::default());
        let (had_room, mut sent) = push(&queue, 1);
        assert_eq!(had_room, Some(true));
        queue.close();
        assert_eq!(push(&queue, 2).0, None);
        assert!(!queue.is_drained());
        let mut take = || {
            let mut cx = Context::from_waker(std::task::Waker::noop());
            queue.poll_take(queue.stream(), &mut burst, &mut cx)
        };
        assert_eq!(take(), Poll::Ready(true));
        assert!(queue.is_drained());
        assert_eq!(take(), Poll::Ready(false));
        assert_eq!(burst.send(), Frame::received(b"a").as_slice());
        assert!(sent.try_recv().expect("it is signed").is_ok());
    }

    #[test]
    fn a_queue_that_fails_says_whether_somebody_waits_for_what_it_drops() {
        let (queue, broken) = (queue(), Status::unavailable("broken"));
        drop(push(&queue, 1));
        assert!(!queue.fail(&broken));
        let (_, mut sent) = push(&queue, 2);
        assert_eq!(push(&queue, 3).0, Some(false));
        assert!(queue.fail(&broken));
        let dropped = sent.try_recv().expect("it is signed");
        assert_eq!(dropped.expect_err("it is dropped").message(), "broken");
    }
}
