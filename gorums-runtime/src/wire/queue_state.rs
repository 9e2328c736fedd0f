//! The state of a queue: its messages, and the stream that takes them.

use std::pin::pin;
use std::task::{Context, Poll, Waker};

use tokio::time::Instant;

use super::call_number::CallNumber;
use super::capacity::Capacity;
use super::frame::Frame;
use super::gate::Meter;
use super::pending::{Burst, Pending};
use super::stream_number::StreamNumber;
use crate::call::Receipt;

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
    pub(super) meter: Option<Meter>,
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
