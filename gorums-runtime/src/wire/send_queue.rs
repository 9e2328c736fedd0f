//! The queue of outgoing messages at one end of a stream.

use std::fmt::Debug;
use std::pin::pin;
use std::sync::{Arc, MutexGuard};
use std::task::{Context, Poll, Waker, ready};

use tokio::sync::Notify;
use tokio::time::Instant;
use tonic::Status;

use super::budget::{Account, Capacity, Gate, Meter};
use super::buffer::Frame;
use super::ids::{CallNumber, StreamNumber, StreamNumbers};
use super::send_buffer::{Burst, Pending};
use crate::rpc::Receipt;
use crate::util::Mutex;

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

/// The queue length below which a control message is always accepted.
const MIN_CONTROL_MESSAGES: usize = 4096;

/// The messages that a stream is going to take, as a plain value.
#[derive(Debug)]
pub(crate) struct QueueState {
    pending: Pending,
    /// The stream that takes the messages. The streams to a peer follow each other.
    stream: StreamNumber,
    /// When it first asked for messages.
    opened: Option<Instant>,
    /// Whether no more messages will be added.
    closed: bool,
    sender: Option<Waker>,
    /// Whether the sender has yielded since the queue was last empty.
    yielded: bool,
    /// Whether the last burst had several messages.
    crowded: bool,
    /// Only in a queue of replies.
    meter: Option<Meter>,
}

impl QueueState {
    pub(crate) fn new(stream: StreamNumber) -> Self {
        Self {
            pending: Pending::new(),
            stream,
            opened: None,
            closed: false,
            sender: None,
            yielded: false,
            crowded: false,
            meter: None,
        }
    }

    /// The number of messages.
    pub(crate) fn len(&self) -> usize {
        self.pending.len()
    }

    /// The total size of the messages in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.pending.bytes()
    }

    /// The current stream.
    pub(crate) fn stream(&self) -> StreamNumber {
        self.stream
    }

    /// When the current stream first asked for messages, and could carry requests from then on. `None` before that.
    pub(crate) fn opened(&self) -> Option<Instant> {
        self.opened
    }

    /// Whether [`close`](Self::close) was called.
    pub(crate) fn is_closed(&self) -> bool {
        self.closed
    }

    /// Ends the current stream once it has taken the messages that are enqueued.
    pub(crate) fn close(&mut self) {
        self.closed = true;
        self.wake();
    }

    /// The numbers of the messages that can be withdrawn.
    pub(crate) fn numbers(&self) -> impl Iterator<Item = CallNumber> {
        self.pending.numbers()
    }

    /// Moves the queued requests to the stream `next`, and returns a queue for the current stream. Control messages stay
    /// with the current stream, because they refer to its calls.
    pub(crate) fn hand_over(&mut self, next: StreamNumber) -> Self {
        let current = Self {
            pending: self.pending.split_off_control(),
            ..Self::new(self.stream)
        };
        self.turn_over(next);
        current
    }

    /// Makes `next` the stream that takes the messages.
    fn turn_over(&mut self, next: StreamNumber) {
        self.stream = next;
        self.opened = None;
        // Lets the sender of the ended stream notice its end.
        self.wake();
    }

    /// Ends the current stream: messages enqueued from now on are for the stream `next`. Returns the receipts of its
    /// unsent messages.
    pub(crate) fn end_stream(&mut self, next: StreamNumber) -> Vec<Receipt> {
        self.turn_over(next);
        let receipts = self.pending.clear();
        self.note();
        receipts
    }

    /// Whether there is room, after removing messages that were withdrawn if necessary.
    #[inline]
    pub(crate) fn make_room(&mut self, capacity: Capacity, bytes: usize) -> bool {
        if self.has_room(capacity, bytes) {
            return true;
        }
        self.pending.make_room();
        self.has_room(capacity, bytes)
    }

    /// A message of any size has room in an empty queue.
    fn has_room(&self, capacity: Capacity, bytes: usize) -> bool {
        let fits = self.pending.len() < capacity.messages
            && self.pending.bytes().saturating_add(bytes) <= capacity.bytes
            && !self.meter.as_ref().is_some_and(Meter::is_peer_full);
        fits || self.pending.len() == 0
    }

    /// Adds a message. It can be withdrawn by its number, if it has one. Its receipt is signed when it is sent.
    ///
    /// Whoever adds messages has to [wake the sender](Self::take_sender) after that.
    #[inline]
    pub(crate) fn push(
        &mut self,
        frame: &Frame,
        number: Option<CallNumber>,
        receipt: Option<Receipt>,
    ) {
        self.pending.push(frame, number, receipt);
        self.note();
    }

    /// Adds a small control message, such as a cancellation, and wakes the sender. The message is dropped only if the
    /// queue is far beyond its `capacity`.
    pub(crate) fn push_control(&mut self, frame: &Frame, capacity: Capacity) {
        let max_len = capacity
            .messages
            .saturating_mul(2)
            .max(MIN_CONTROL_MESSAGES);
        if self.len() < max_len && frame.as_slice().len() <= Frame::SMALL {
            self.push(frame, None, None);
            self.wake();
        }
    }

    /// The sender, if it waits for messages. Wake it without the queue's lock, which it will take.
    #[inline]
    pub(crate) fn take_sender(&mut self) -> Option<Waker> {
        self.sender.take()
    }

    /// Withdraws the message with this number, if it is here.
    pub(crate) fn withdraw(&mut self, number: CallNumber) {
        self.pending.withdraw(number);
    }

    #[inline]
    fn note(&mut self) {
        if let Some(meter) = &mut self.meter {
            meter.note(self.pending.len(), self.pending.bytes());
        }
    }

    /// Takes the next burst of messages for `stream`. Ready with false when the stream has ended.
    #[inline]
    pub(crate) fn poll_take(
        &mut self,
        stream: StreamNumber,
        burst: &mut Burst,
        cx: &mut Context<'_>,
    ) -> Poll<bool> {
        if self.stream != stream {
            return Poll::Ready(false);
        }
        if self.opened.is_none() {
            self.opened = Some(Instant::now());
        }
        if self.pending.len() == 0 {
            if self.closed {
                return Poll::Ready(false);
            }
            self.yielded = false;
            self.sender = Some(cx.waker().clone());
            return Poll::Pending;
        }
        if self.lets_others_fill() {
            return pin!(tokio::task::yield_now()).poll(cx).map(|()| false);
        }
        self.crowded = self.pending.len() > 1;
        self.pending.take(burst);
        self.note();
        Poll::Ready(true)
    }

    /// Whether the sender is to yield once, so that one burst carries the messages of all who are about to send.
    ///
    /// Callers send at the same time: without the yield the first message would leave alone, and those that follow it
    /// at once would wait for the next burst. The yield is tokio's, which lasts until the worker has nothing else to
    /// do; one that another worker can take up at once costs throughput (`bench/`, 64 calls in flight). A queue whose
    /// last burst had one message does not yield: there, one call at a time has nobody to wait for.
    fn lets_others_fill(&mut self) -> bool {
        self.crowded && !std::mem::replace(&mut self.yielded, true)
    }

    /// Wakes the sender, if it waits for messages.
    pub(crate) fn wake(&mut self) {
        if let Some(sender) = self.sender.take() {
            sender.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot::Receiver;

    use super::*;
    use crate::rpc::HandedOver;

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
