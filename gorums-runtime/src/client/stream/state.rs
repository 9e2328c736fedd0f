//! The state machine of a node stream: queued requests and outstanding replies.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use tokio::time::Instant;
use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TaskTrackerToken;
use tonic::Status;

use super::draining::DrainingStream;
use super::reply_channel::{Event, Inbox};
use super::stragglers::{Alarm, Stragglers};
use super::unacked::{RequestEnd, SMALL, Unread};
use crate::rpc::status::never_sent;
use crate::rpc::{Deadline, Receipt, ServerId};
use crate::wire::{
    Burst, CANCEL, CallNumber, Capacity, END, Frame, HashCallNumber, Head, QueueState,
    StreamMessage, StreamNumber,
};

/// The most withdrawals that wait for the node's answer to the opening of a stream.
const WITHDRAWALS: usize = 16_384;

/// How many requests in flight memory is kept for.
const KEPT: usize = 1024;

/// The client's end of the streams to one node, as a plain value: without a lock, tasks or a clock.
///
/// It remembers each request from the time at which it is enqueued until the node has answered it, it is withdrawn, or its
/// stream has ended. Whatever it remembers ends in one of these three ways, and only once.
#[derive(Debug)]
pub(super) struct Pipeline {
    capacity: Capacity,
    queue: QueueState,
    /// Whether the current stream has been opened, or is being opened.
    begun: bool,
    /// The messages for which there is no room, first come first served. Later ones wait behind them.
    line: VecDeque<(Frame, Sender)>,
    requests: HashMap<CallNumber, Request, HashCallNumber>,
    stragglers: Stragglers,
    withdrawals: Withdrawals,
    /// Earlier streams that are still open. Their requests stay in `requests`.
    draining: Vec<DrainingStream>,
    /// How many answers came after their calls were decided.
    late: u64,
    unread: Unread,
}

/// A request that the node has yet to answer.
#[derive(Debug)]
pub(crate) struct Request {
    /// Who waits for the answer, and the node's index there. `None` once that call is decided.
    inbox: Option<(Arc<Inbox>, usize)>,
    /// When the call contacted the node.
    made: Instant,
    streams_replies: bool,
    /// The stream that it is sent on, once it is enqueued. `None` again if that ended before.
    stream: Option<StreamNumber>,
    /// Set while a shutdown waits for the request.
    drain: Option<TaskTrackerToken>,
}

/// Whom a message is from.
#[derive(Debug)]
pub(crate) enum Sender {
    /// A call that waits for the answer.
    Call(CallNumber, Request),
    /// A one-way call. The receipt reports when the message is sent.
    OneWay(CallNumber, Receipt),
}

/// Whether a message is the first for its stream, which must be opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use = "a stream that is not opened takes no messages"]
pub(super) struct IsFirst(pub(super) bool);

/// Whether the node is told of calls that are withdrawn. It announces whether it supports that when a stream is opened.
#[derive(Debug)]
enum Withdrawals {
    /// It has not answered yet. It is told of these calls then.
    Wait(Vec<CallNumber>),
    Told,
    Untold,
}

/// What a message of the node is.
#[derive(Debug)]
pub(super) enum Answer {
    /// The only answer to this request, which is [for](Request::answer) its call.
    Only(Request),
    /// One of several, which a call has.
    Delivered,
    /// Its call was decided before.
    Late(Request),
    /// The node has no such request to answer.
    Unexpected,
}

/// What was in flight when a stream ended.
#[derive(Debug)]
pub(super) struct Broken {
    pub(super) requests: Vec<Request>,
    /// Of the one-way messages that were not sent.
    pub(super) receipts: Vec<Receipt>,
    /// How many one-way messages were sent that the node may not have read.
    pub(super) one_way: u64,
    /// Whether messages wait for the next stream.
    pub(super) is_first: IsFirst,
}

impl Sender {
    fn number(&self) -> CallNumber {
        match self {
            Self::Call(number, _) | Self::OneWay(number, _) => *number,
        }
    }
}

impl Request {
    /// The request of a call, whose node at `index` is contacted at `made`.
    pub(crate) fn new(
        inbox: &Arc<Inbox>,
        index: usize,
        made: Instant,
        streams_replies: bool,
    ) -> Self {
        Self {
            inbox: Some((Arc::clone(inbox), index)),
            made,
            streams_replies,
            stream: None,
            drain: None,
        }
    }

    /// When the call contacted the node.
    pub(super) fn made(&self) -> Instant {
        self.made
    }

    /// Whether the node may reply more than once.
    pub(super) fn streams_replies(&self) -> bool {
        self.streams_replies
    }

    /// Takes the only answer of the node to the call. Returns how long it took, if that is measured. Adds the reader to wake
    /// to `woken`.
    ///
    /// It needs no lock on the pipeline, which has forgotten the request.
    #[inline]
    pub(super) fn answer(
        &self,
        message: &StreamMessage<'_>,
        arrival: &Arrival,
        woken: &mut Vec<Waker>,
    ) -> Option<Duration> {
        let (inbox, index) = self.inbox.as_ref()?;
        if let Some(failure) = failure(inbox, message) {
            woken.extend(inbox.push(*index, Event::Failed(failure)));
            return None;
        }
        let latency = arrival.measured(self.made);
        woken.extend(inbox.push_reply(*index, message.payload(), latency, arrival.server));
        latency
    }

    /// Fails the call on the node. Returns the reader to wake. If the call was decided before, returns the request, which
    /// somebody has to report.
    pub(super) fn fail(self, status: &Status) -> Result<Option<Waker>, Self> {
        let Some((inbox, index)) = &self.inbox else {
            return Err(self);
        };
        let failure = match self.stream {
            Some(_) => status.clone(),
            None => never_sent(status),
        };
        Ok(inbox.push(*index, Event::Failed(failure)))
    }
}

impl Pipeline {
    /// No requests yet. Up to `stragglers` decided calls may go on.
    pub(super) fn new(capacity: Capacity, stragglers: usize, stream: StreamNumber) -> Self {
        Self {
            capacity,
            queue: QueueState::new(stream),
            begun: false,
            line: VecDeque::new(),
            requests: HashMap::default(),
            stragglers: Stragglers::new(stragglers),
            withdrawals: Withdrawals::Wait(Vec::new()),
            draining: Vec::new(),
            late: 0,
            unread: Unread::default(),
        }
    }

    /// What waits to be sent.
    pub(super) fn queue(&self) -> &QueueState {
        &self.queue
    }

    /// The calls that wait for the node's answer.
    pub(super) fn waiting(&self) -> impl Iterator<Item = CallNumber> {
        let requests = self.requests.iter();
        requests.filter_map(|(number, request)| request.inbox.as_ref().map(|_| *number))
    }

    /// The decided calls that go on.
    pub(super) fn stragglers(&self) -> &Stragglers {
        &self.stragglers
    }

    /// How many answers came after their calls were decided.
    pub(super) fn late(&self) -> u64 {
        self.late
    }

    /// Whether a message of `bytes` bytes has room.
    #[inline]
    pub(super) fn has_room(&mut self, bytes: usize) -> bool {
        self.line.is_empty() && self.queue.make_room(self.capacity, bytes)
    }

    /// The task that sends, if it waits for messages. Wake it after [`send`](Self::send), without the pipeline's lock.
    #[inline]
    pub(super) fn take_sender(&mut self) -> Option<Waker> {
        self.queue.take_sender()
    }

    /// Enqueues a message for which there [is room](Self::has_room).
    #[inline]
    pub(super) fn send(&mut self, frame: &Frame, sender: Sender) -> IsFirst {
        match sender {
            Sender::Call(number, mut request) => {
                self.unread.add_request(number);
                request.stream = Some(self.queue.stream());
                self.requests.insert(number, request);
                self.queue.push(frame, Some(number), None);
            }
            Sender::OneWay(number, receipt) => {
                self.unread.add_one_way();
                self.queue.push(frame, Some(number), Some(receipt));
            }
        }
        IsFirst(!std::mem::replace(&mut self.begun, true))
    }

    /// Lets a message wait for room. It is enqueued when there is some, whether its caller looks or not.
    pub(super) fn stand_in_line(&mut self, frame: Frame, sender: Sender) -> IsFirst {
        self.line.push_back((frame.set_aside(), sender));
        // There may be room again.
        self.admit()
    }

    /// Removes a message that waits for room. Whoever calls this admits those behind it, which may be smaller.
    fn leave_line(&mut self, number: CallNumber) {
        let mut line = self.line.iter();
        if let Some(index) = line.position(|(_, sender)| sender.number() == number) {
            self.line.remove(index);
        }
    }

    /// Enqueues the waiting messages that have room now.
    fn admit(&mut self) -> IsFirst {
        let mut is_first = false;
        while let Some(first) = self.line.front()
            && let len = first.0.as_slice().len()
            && self.queue.make_room(self.capacity, len)
            && let Some((frame, sender)) = self.line.pop_front()
        {
            is_first |= self.send(&frame, sender).0;
            self.queue.wake();
        }
        IsFirst(is_first)
    }

    /// Takes the next burst of messages for `stream`. Ready with false when the stream has ended.
    #[inline]
    pub(super) fn poll_take(
        &mut self,
        stream: StreamNumber,
        burst: &mut Burst,
        cx: &mut Context<'_>,
    ) -> Poll<bool> {
        if let Some(draining) = self.draining(stream) {
            return draining.queue.poll_take(stream, burst, cx);
        }
        let before = self.queue.bytes();
        let taken = self.queue.poll_take(stream, burst, cx);
        if self.unread.add_frame(before - self.queue.bytes()) {
            burst.pad(SMALL);
        }
        if !self.line.is_empty() {
            // The stream is open.
            let _ = self.admit();
        }
        taken
    }

    /// Begins the next stream without a message, unless it has begun. `None` if there will be no more messages.
    pub(super) fn begin(&mut self) -> Option<IsFirst> {
        let is_open = !self.queue.is_closed();
        is_open.then(|| IsFirst(!std::mem::replace(&mut self.begun, true)))
    }

    /// Notes that the node has opened the stream, and whether it supports the extensions of the protocol.
    pub(super) fn open(&mut self, is_extended: bool) {
        let now = match is_extended {
            true => Withdrawals::Told,
            false => Withdrawals::Untold,
        };
        if let Withdrawals::Wait(numbers) = std::mem::replace(&mut self.withdrawals, now)
            && is_extended
        {
            for number in numbers {
                self.tell(self.queue.stream(), number);
            }
        }
    }

    /// Finds the request that a message of the node answers. If the node may reply more than once, also takes the message to
    /// its call, and adds the reader to wake to `woken`.
    #[inline]
    pub(super) fn answer(
        &mut self,
        message: &StreamMessage<'_>,
        arrival: &Arrival,
        woken: &mut Vec<Waker>,
    ) -> Answer {
        let Some(number) = CallNumber::received(message.number()) else {
            return Answer::Unexpected;
        };
        let Entry::Occupied(request) = self.requests.entry(number) else {
            return Answer::Unexpected;
        };
        if request.get().streams_replies {
            return self.answer_one_of_many(number, message, arrival, woken);
        }
        let request = request.remove();
        self.note_end(number, &request, RequestEnd::of(message));
        if request.inbox.is_some() {
            return Answer::Only(request);
        }
        self.stragglers.end(&self.requests);
        self.late += 1;
        Answer::Late(request)
    }

    /// The same for a node that may reply more than once.
    #[cold]
    fn answer_one_of_many(
        &mut self,
        number: CallNumber,
        message: &StreamMessage<'_>,
        arrival: &Arrival,
        woken: &mut Vec<Waker>,
    ) -> Answer {
        let Some(request) = self.requests.get(&number) else {
            return Answer::Unexpected;
        };
        let Some((inbox, index)) = &request.inbox else {
            let late = Request {
                inbox: None,
                drain: None,
                ..*request
            };
            if message.failure().is_some() || message.has(END) {
                self.end_replies(number, message);
            }
            self.late += 1;
            return Answer::Late(late);
        };
        let event = match failure(inbox, message) {
            Some(failure) => Event::Failed(failure),
            None if message.has(END) => Event::End,
            None => {
                let latency = arrival.measured(request.made);
                match inbox.push_one_reply(*index, message.payload(), latency, arrival.server) {
                    Ok(reader) => {
                        woken.extend(reader);
                        return Answer::Delivered;
                    }
                    Err(status) => Event::Failed(status),
                }
            }
        };
        woken.extend(inbox.push(*index, event));
        self.end_replies(number, message);
        Answer::Delivered
    }

    /// Ends a call with streamed replies at `message`. Unless the node marked that as its last, its handler may still be
    /// running, and is cancelled.
    fn end_replies(&mut self, number: CallNumber, message: &StreamMessage<'_>) {
        if message.has(END) {
            self.forget(number);
        } else {
            self.cancel(number);
        }
    }

    /// Lets a decided call go on at the node until it is answered, within the limit and until `deadline`.
    pub(super) fn let_go(&mut self, number: CallNumber, deadline: Deadline) -> Alarm {
        let Some(request) = self.requests.get_mut(&number) else {
            return Alarm::Same;
        };
        request.inbox = None;
        let alarm = self.stragglers.begin(number, deadline);
        if let Some(oldest) = self.stragglers.excess(&self.requests) {
            self.cancel(oldest);
        }
        alarm
    }

    /// Withdraws a call, and tells the node if that supports it. Returns the request if the node had yet to answer it.
    pub(super) fn cancel(&mut self, number: CallNumber) -> Option<Request> {
        let request = self.forget(number);
        if request.is_none() {
            self.leave_line(number);
        }
        self.take_out(number);
        let current = self.queue.stream();
        let stream = request.as_ref().and_then(|it| it.stream).unwrap_or(current);
        match &mut self.withdrawals {
            // Only servers that support cancellation have draining streams.
            _ if stream != current => self.tell(stream, number),
            Withdrawals::Wait(numbers) if numbers.len() < WITHDRAWALS => numbers.push(number),
            Withdrawals::Told => self.tell(stream, number),
            Withdrawals::Wait(_) | Withdrawals::Untold => {}
        }
        request
    }

    /// Removes a one-way message, if it is in the queue or waits for room there.
    pub(super) fn withdraw(&mut self, number: CallNumber) {
        self.leave_line(number);
        self.take_out(number);
    }

    /// Removes a message from the queue, if it is there.
    fn take_out(&mut self, number: CallNumber) {
        self.queue.withdraw(number);
        // The stream is open if messages wait for room.
        let _ = self.admit();
    }

    /// Tells the node that a call is withdrawn.
    fn tell(&mut self, stream: StreamNumber, number: CallNumber) {
        let cancel = Head {
            number: number.get(),
            entry: Some((CANCEL, "")),
            ..Head::default()
        };
        // It is never too large.
        if let Ok(frame) = cancel.alone() {
            self.notify(stream, &frame);
        }
    }

    /// Sends a control message on `stream`, unless that has ended.
    pub(super) fn notify(&mut self, stream: StreamNumber, frame: &Frame) {
        let capacity = self.capacity;
        if self.queue.stream() == stream {
            self.queue.push_control(frame, capacity);
        } else if let Some(draining) = self.draining(stream) {
            draining.queue.push_control(frame, capacity);
        }
    }

    /// Ends the current stream once it has taken what is enqueued. There will be no more messages.
    pub(super) fn close(&mut self) {
        self.queue.close();
    }

    /// Adds the requests in flight to `tracker`, except those with streamed replies, which may never end.
    pub(super) fn track_calls(&mut self, tracker: &TaskTracker) {
        let waiting = self.line.iter_mut().filter_map(|(_, sender)| match sender {
            Sender::Call(_, request) => Some(request),
            Sender::OneWay(..) => None,
        });
        for request in self.requests.values_mut().chain(waiting) {
            request.drain = (!request.streams_replies).then(|| tracker.token());
        }
    }

    /// Returns the number of unconfirmed one-way messages, queued or sent, of the current stream.
    pub(super) fn unconfirmed(&self) -> usize {
        let waiting = self
            .line
            .iter()
            .filter(|(_, sender)| matches!(sender, Sender::OneWay(..)));
        waiting.count() + self.unread.one_way() as usize
    }

    /// Returns the number of unconfirmed one-way messages of the draining streams.
    pub(super) fn unconfirmed_on_draining(&self) -> usize {
        self.draining
            .iter()
            .map(|stream| stream.unread.one_way() as usize)
            .sum()
    }

    /// Enqueues a request whose reply confirms all earlier one-way messages.
    pub(super) fn send_barrier(&mut self, frame: Frame, sender: Sender) -> IsFirst {
        self.unread.reset_probe();
        self.stand_in_line(frame, sender)
    }

    /// Whether a stream that was retired has not ended.
    pub(super) fn has_retired(&self) -> bool {
        !self.draining.is_empty()
    }

    /// Returns `stream` if it is draining.
    #[inline]
    pub(super) fn draining(&mut self, stream: StreamNumber) -> Option<&mut DrainingStream> {
        self.draining
            .iter_mut()
            .find(|it| it.queue.stream() == stream)
    }

    /// Lets the `stream` end, because its connection retires: the node still answers what it was sent. What has not been sent
    /// is for the stream `next`, which has to be opened now.
    pub(super) fn retire(&mut self, stream: StreamNumber, next: StreamNumber) -> IsFirst {
        if self.queue.stream() != stream || self.queue.is_closed() {
            return IsFirst(false);
        }
        for number in self.queue.numbers() {
            if let Some(request) = self.requests.get_mut(&number) {
                request.stream = Some(next);
            }
        }
        let unread = self.unread.retire(self.queue.numbers());
        let in_flight = self
            .requests
            .values()
            .filter(|it| it.stream == Some(stream));
        let queue = self.queue.hand_over(next);
        self.draining
            .push(DrainingStream::new(queue, unread, in_flight.count()));
        self.withdrawals = Withdrawals::Wait(Vec::new());
        IsFirst(true)
    }

    /// Records that the node ended `stream` with OK. If the client had sent its last request, all of them were handled.
    pub(super) fn complete(&mut self, stream: StreamNumber) {
        if let Some(draining) = self.draining(stream) {
            draining.unread = Unread::default();
        } else if self.queue.is_closed() && self.queue.len() == 0 {
            self.unread = Unread::default();
        }
    }

    /// Forgets what is in flight on `stream`, which has ended, and returns it. If it is the current one, messages that wait
    /// for room, and those that are sent from now on, are for the stream `next`.
    pub(super) fn break_off(&mut self, stream: StreamNumber, next: StreamNumber) -> Broken {
        let on_it = |_: &CallNumber, request: &mut Request| request.stream == Some(stream);
        // Sorted, so that calls fail in a reproducible order.
        let mut broken: BTreeMap<_, _> = self.requests.extract_if(on_it).collect();
        if self.queue.stream() == stream {
            for number in self.queue.numbers() {
                if let Some(request) = broken.get_mut(&number) {
                    request.stream = None;
                }
            }
        }
        let requests: Vec<_> = broken.into_values().collect();
        for _ in requests.iter().filter(|request| request.inbox.is_none()) {
            self.stragglers.end(&self.requests);
        }
        if self.queue.stream() != stream {
            let ended = self
                .draining
                .extract_if(.., |it| it.queue.stream() == stream);
            return Broken {
                requests,
                receipts: Vec::new(),
                one_way: ended.map(DrainingStream::end).sum(),
                is_first: IsFirst(false),
            };
        }
        self.requests.shrink_to_fit();
        self.begun = false;
        self.withdrawals = Withdrawals::Wait(Vec::new());
        let receipts = self.queue.end_stream(next);
        Broken {
            requests,
            one_way: (self.unread.end_stream()).saturating_sub(receipts.len() as u64),
            receipts,
            is_first: self.admit(),
        }
    }

    /// Withdraws the decided calls whose deadlines have passed at `now`, and returns them.
    pub(super) fn expire(&mut self, now: Instant) -> Vec<Request> {
        let late = self.stragglers.passed(now, &self.requests).into_iter();
        late.filter_map(|number| self.cancel(number)).collect()
    }

    /// Notes that a request is answered, or forgotten.
    #[inline]
    fn note_end(&mut self, number: CallNumber, request: &Request, end: RequestEnd) {
        match request.stream.and_then(|stream| self.draining(stream)) {
            Some(draining) => {
                draining.unread.end_request(number, end);
                draining.end_request();
            }
            None => self.unread.end_request(number, end),
        }
    }

    /// Forgets a request, if the node has yet to answer it.
    fn forget(&mut self, number: CallNumber) -> Option<Request> {
        let request = self.requests.remove(&number)?;
        self.note_end(number, &request, RequestEnd::Forgotten);
        if request.inbox.is_none() {
            self.stragglers.end(&self.requests);
        }
        if self.requests.is_empty() {
            self.requests.shrink_to(KEPT);
        }
        Some(request)
    }
}

/// Why a message fails the call that it answers, if it does.
#[inline]
fn failure(inbox: &Inbox, message: &StreamMessage<'_>) -> Option<Status> {
    let failure = message.failure();
    failure.or_else(|| (!inbox.is_of_method(message.method())).then(|| inbox.other_method()))
}

/// When the messages arrived that are being delivered.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Arrival {
    /// When the stream began to take requests.
    pub(crate) opened: Instant,
    pub(crate) at: Instant,
    /// Whether the latency of the next reply is measured. To measure each of many that arrive together would be felt.
    pub(crate) is_measured: bool,
    /// The server at the other end of the stream, if it is known.
    pub(crate) server: Option<ServerId>,
}

impl Arrival {
    /// The node's latency for a request that was sent at `sent`, if it is to be measured.
    #[inline]
    pub(super) fn measured(&self, sent: Instant) -> Option<Duration> {
        self.is_measured.then(|| self.latency(sent))
    }

    /// The node's latency for a request that was sent at `sent`. The time that a request waited for the stream to open
    /// does not count.
    fn latency(&self, sent: Instant) -> Duration {
        self.at.saturating_duration_since(sent.max(self.opened))
    }
}

#[cfg(test)]
mod tests;
