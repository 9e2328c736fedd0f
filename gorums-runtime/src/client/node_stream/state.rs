//! The state machine of a node stream: queued requests and outstanding replies.

use std::collections::{BTreeMap, VecDeque};
use std::task::{Context, Poll, Waker};

use tokio::time::Instant;
use tonic::Status;

use super::call_map::CallMap;
use super::draining::{DrainMode, DrainingStream};
use super::one_way_ledger::OneWayLedger;
use super::reply_channel::Event;
use super::request::{BatchArrival, FirstReply, Origin, Request, failure};
use super::small_frames::SMALL_FRAME_BYTES;
use super::stragglers::{Stragglers, TimerChange};
use super::unacked::{RequestEnd, Unacked};
use crate::client::node_state::DrainToken;
use crate::client::options::StragglerPolicy;
use crate::rpc::{Deadline, SendNotifier};
use crate::wire::{
    Batch, CallId, Capacity, Control, END, Grant, GrpcFrame, QueueState, SendCredit, StreamMessage,
    StreamNumber,
};

/// The maximum number of cancellations buffered until the response headers arrive.
const MAX_BUFFERED_CANCELLATIONS: usize = 16_384;

/// The state machine of the streams to one node. It does no locking or I/O.
///
/// It tracks each request from the time it is enqueued. A request ends exactly once: it is
/// answered, cancelled, or lost with its stream.
#[derive(Debug)]
#[repr(C)]
pub(super) struct StreamState {
    /// First, so that the fields that each request modifies are next to the lock.
    queue: QueueState,
    capacity: Capacity,
    credit: SendCredit,
    /// Whether the current stream has been opened, or is being opened.
    is_started: bool,
    /// Messages waiting for queue capacity, in FIFO order. New messages do not overtake them.
    parked: VecDeque<(GrpcFrame, Origin)>,
    requests: CallMap<Request>,
    stragglers: Stragglers,
    cancellations: Cancellations,
    /// Earlier streams that are still open. Their requests stay in `requests`.
    draining: Vec<DrainingStream>,
    /// The number of replies that arrived after their calls were decided.
    late: u64,
    unacked: Unacked,
}

/// Whether the caller must open the stream, because it enqueued the first message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use = "a stream that is not opened takes no messages"]
pub(super) struct NeedsOpen(pub(super) bool);

/// Whether the node supports cancellation, as announced in its response headers.
#[derive(Debug)]
enum Cancellations {
    /// The headers have not arrived yet. Holds the calls cancelled in the meantime.
    Unknown(Vec<CallId>),
    Supported,
    Unsupported,
}

/// The result of matching a received message to a request.
#[derive(Debug)]
pub(super) enum Answer {
    /// The reply to a unary request. The caller must [deliver](Request::answer) it.
    Only(Request),
    /// A streamed reply, already delivered to its call.
    Delivered,
    /// The reply to a straggler.
    Late(Request),
    /// The message matches no request.
    Unexpected,
}

/// The work that was in flight when a stream ended.
#[derive(Debug)]
pub(super) struct Interrupted {
    pub(super) requests: Vec<Request>,
    /// The notifiers of unsent one-way messages.
    pub(super) notifiers: Vec<SendNotifier>,
    /// The number of sent but unconfirmed one-way messages.
    pub(super) one_way: u64,
    /// Set if messages are waiting for the next stream.
    pub(super) needs_open: NeedsOpen,
}

impl StreamState {
    pub(super) fn new(
        capacity: Capacity,
        stragglers: StragglerPolicy,
        stream: StreamNumber,
    ) -> Self {
        Self {
            capacity,
            queue: QueueState::new(stream),
            credit: SendCredit::default(),
            is_started: false,
            parked: VecDeque::new(),
            requests: CallMap::new(),
            stragglers: Stragglers::new(stragglers),
            cancellations: Cancellations::Unknown(Vec::new()),
            draining: Vec::new(),
            late: 0,
            unacked: Unacked::default(),
        }
    }

    pub(super) fn queue(&self) -> &QueueState {
        &self.queue
    }

    /// Returns the ids of the undecided calls awaiting a reply.
    pub(super) fn waiting(&self) -> impl Iterator<Item = CallId> {
        self.requests
            .iter()
            .filter(|(_, request)| !request.is_straggler())
            .map(|(call_id, _)| call_id)
    }

    pub(super) fn stragglers(&self) -> &Stragglers {
        &self.stragglers
    }

    #[cfg(feature = "metrics")]
    pub(super) fn oldest_straggler(&self) -> Option<Instant> {
        self.stragglers.oldest(&self.requests)
    }

    /// Returns the number of replies that arrived after their calls were decided.
    pub(super) fn late(&self) -> u64 {
        self.late
    }

    /// Returns `true` if a message of `bytes` bytes can be enqueued now.
    #[inline]
    pub(super) fn has_capacity(&mut self, bytes: usize) -> bool {
        self.parked.is_empty() && self.queue.ensure_capacity(self.capacity, bytes)
    }

    /// Takes the writer's waker. Wake it after [`send`](Self::send), once the lock is released.
    #[inline]
    pub(super) fn take_writer(&mut self) -> Option<Waker> {
        self.queue.take_writer()
    }

    /// Enqueues a message. The caller must have checked the capacity.
    #[inline(always)]
    pub(super) fn send(&mut self, frame: &GrpcFrame, origin: Origin) -> NeedsOpen {
        match origin {
            Origin::Call(call_id, mut request) => {
                self.unacked.add_request(call_id);
                request.stream = Some(self.queue.stream());
                self.requests.insert(call_id, request);
                self.queue.push(frame, Some(call_id), None);
            }
            Origin::OneWay(call_id, notifier) => {
                self.unacked.one_way.add_message();
                self.queue.push(frame, Some(call_id), Some(notifier));
                self.queue.stuck.start();
            }
        }

        self.start()
    }

    #[inline]
    fn start(&mut self) -> NeedsOpen {
        // An unconditional store would take the cache line from other threads.
        if self.is_started {
            return NeedsOpen(false);
        }
        self.is_started = true;
        NeedsOpen(true)
    }

    /// Parks a message until the queue has capacity. It is then enqueued even if its caller is not
    /// polled.
    pub(super) fn park(&mut self, frame: GrpcFrame, origin: Origin) -> NeedsOpen {
        let is_nested = origin.is_nested();
        self.parked.push_back((frame.shrink(), origin));
        if is_nested {
            self.mark_nested();
            self.queue.wake();
        }

        // Capacity may have been freed since the caller checked.
        self.admit()
    }

    /// Records that the latest message comes from a handler. The node must learn of it if it waits
    /// for credit.
    pub(super) fn mark_nested(&mut self) {
        self.credit.add_nested(self.queue.len() + self.parked.len());
    }

    /// Removes a parked message, and returns its request. The caller must then call `admit`, since
    /// smaller messages behind it may fit.
    fn remove_parked(&mut self, call_id: CallId) -> Option<Request> {
        let index = self
            .parked
            .iter()
            .position(|(_, origin)| origin.call_id() == call_id)?;
        match self.parked.remove(index)? {
            (_, Origin::Call(_, request)) => Some(request),
            (_, Origin::OneWay(..)) => None,
        }
    }

    /// Enqueues the parked messages that now fit.
    fn admit(&mut self) -> NeedsOpen {
        let mut needs_open = false;
        while let Some((frame, origin)) = self.unpark_first() {
            if let Origin::OneWay(_, notifier) = &origin {
                notifier.admit();
            }
            needs_open |= self.send(&frame, origin).0;
            self.queue.wake();
        }

        if !self.parked.is_empty() {
            self.queue.stuck.start();
        }
        NeedsOpen(needs_open)
    }

    /// Removes the first parked message if the queue has capacity for it.
    #[inline]
    fn unpark_first(&mut self) -> Option<(GrpcFrame, Origin)> {
        let (frame, _) = self.parked.front()?;
        let bytes = frame.as_slice().len();
        if !self.queue.ensure_capacity(self.capacity, bytes) {
            return None;
        }
        self.parked.pop_front()
    }

    /// Takes the next batch of messages for `stream`. Returns `false` once the stream has ended.
    #[inline]
    pub(super) fn poll_take(
        &mut self,
        stream: StreamNumber,
        batch: &mut Batch,
        cx: &mut Context<'_>,
    ) -> Poll<bool> {
        if let Some(draining) = self.draining(stream) {
            // A draining stream sends only control messages and its barrier, which need no credit.
            return draining.queue.poll_take(stream, true, batch, cx);
        }

        if let Some(report) = self.credit.report(self.queue.len()) {
            self.queue.push_control(&report);
        }

        let queued_before = self.queue.len();
        let taken = self
            .queue
            .poll_take(stream, self.credit.allows(), batch, cx);
        let queued = self.queue.len();
        let waiting = queued + self.parked.len();
        self.credit
            .spend(batch.cost(), queued_before - queued, waiting);

        self.unacked.one_way.take_messages(batch.one_way());
        let needs_padding = self.unacked.small_frames.add_frame(batch.bytes());
        if needs_padding {
            batch.pad(SMALL_FRAME_BYTES);
        }

        if !self.parked.is_empty() {
            // The stream is open.
            let _ = self.admit();
        }
        if self.lacks_credit() {
            self.queue.stuck.start();
        }
        taken
    }

    /// Starts the stream without a message, unless it is already started. Returns `None` if the
    /// queue is closed.
    pub(super) fn begin(&mut self) -> Option<NeedsOpen> {
        if self.queue.is_closed() {
            return None;
        }
        Some(self.start())
    }

    /// Records that the node accepted the stream, and sends buffered cancellations if it supports
    /// them.
    pub(super) fn open(&mut self, is_extended: bool) {
        if !is_extended {
            self.cancellations = Cancellations::Unsupported;
            return;
        }

        let previous = std::mem::replace(&mut self.cancellations, Cancellations::Supported);
        if let Cancellations::Unknown(call_ids) = previous {
            for call_id in call_ids {
                self.send_cancel(self.queue.stream(), call_id);
            }
        }
    }

    /// Makes the current stream's requests wait for credit. `direction` is the call id bit of its
    /// calls.
    pub(super) fn enable_credit(&mut self, direction: u64) {
        self.credit.enable(direction);
        self.queue.wake();
    }

    /// Sets whether `stream` keeps to the initial credit before its response headers.
    pub(super) fn set_provisional_credit(&mut self, stream: StreamNumber, is_provisional: bool) {
        if self.queue.stream() == stream {
            self.credit.set_provisional(is_provisional);
            self.queue.wake();
        }
    }

    /// Returns whether queued requests wait for credit.
    #[inline]
    pub(super) fn lacks_credit(&self) -> bool {
        !self.credit.allows() && self.queue.len() > 0
    }

    /// Applies a grant that has arrived on `stream`.
    pub(super) fn grant(&mut self, stream: StreamNumber, grant: Grant) {
        if self.queue.stream() == stream {
            let has_risen = self.credit.grant(grant);
            if has_risen {
                self.queue.stuck.record_progress(Instant::now);
            }
            self.queue.wake();
        }
    }

    /// Records that the node has sent a receipt.
    pub(super) fn record_receipt(&mut self, at: Instant) {
        self.queue.stuck.record_progress(|| at);
    }

    /// Returns whether the unanswered request of a call is parked.
    pub(super) fn is_parked(&self, call_id: CallId) -> bool {
        !self.parked.is_empty() && !self.requests.contains(call_id)
    }

    /// Matches a received message to its request. A streamed reply is also delivered, and its
    /// caller's waker is added to `woken`.
    #[inline(always)]
    pub(super) fn answer(
        &mut self,
        message: &StreamMessage<'_>,
        arrival: &BatchArrival,
        woken: &mut Vec<Waker>,
    ) -> Answer {
        let Some(call_id) = CallId::received(message.call_id()) else {
            return Answer::Unexpected;
        };
        if self
            .requests
            .get(call_id)
            .is_some_and(Request::streams_replies)
        {
            return self.answer_streamed(call_id, message, arrival, woken);
        }

        let Some(request) = self.requests.remove(call_id) else {
            return Answer::Unexpected;
        };
        self.queue.stuck.record_progress(|| arrival.at);
        self.record_end(call_id, &request, RequestEnd::of(message));
        if !request.is_straggler() {
            return Answer::Only(request);
        }

        self.stragglers.end(&self.requests);
        self.late += 1;
        Answer::Late(request)
    }

    /// Returns whether the node's response headers show that it lacks the protocol's extensions.
    pub(super) fn lacks_extensions(&self) -> bool {
        matches!(self.cancellations, Cancellations::Unsupported)
    }

    /// Matches and delivers a message of a method that streams replies.
    #[cold]
    fn answer_streamed(
        &mut self,
        call_id: CallId,
        message: &StreamMessage<'_>,
        arrival: &BatchArrival,
        woken: &mut Vec<Waker>,
    ) -> Answer {
        let Some(request) = self.requests.get_mut(call_id) else {
            return Answer::Unexpected;
        };
        let ends_stream = request.first_reply == FirstReply::EndsStream;
        request.first_reply = FirstReply::Arrived;
        self.queue.stuck.record_progress(|| arrival.at);

        let Some((channel, index)) = &request.channel else {
            // A straggler stays in the table until its last reply, so the caller gets a copy.
            let late = Request {
                channel: None,
                drain: None,
                ..*request
            };
            if ends_stream || message.failure().is_some() || message.has(END) {
                self.end_replies(call_id, message);
            }
            self.late += 1;
            return Answer::Late(late);
        };

        let event = match failure(request.attempt.method, message) {
            Some(failure) => Event::Failed(failure, arrival.server),
            None if message.has(END) => Event::End(arrival.server),
            None => {
                let latency = arrival.measured(request.attempt.sent_at);
                match channel.push_streamed_reply(
                    *index,
                    message.payload(),
                    latency,
                    arrival.server,
                ) {
                    Ok(reader) => {
                        woken.extend(reader);
                        return Answer::Delivered;
                    }
                    Err(status) => Event::Failed(status, arrival.server),
                }
            }
        };

        woken.extend(channel.push(*index, event));
        self.end_replies(call_id, message);
        Answer::Delivered
    }

    /// Ends a call with streamed replies at `message`. Unless the node marked that as its last, its
    /// handler may still be running, and is cancelled.
    fn end_replies(&mut self, call_id: CallId, message: &StreamMessage<'_>) {
        if message.has(END) {
            self.forget(call_id);
        } else {
            self.cancel(call_id);
        }
    }

    /// Turns a decided call into a straggler until `deadline`. The caller must then call
    /// [`evict`](Self::evict).
    pub(super) fn detach(
        &mut self,
        call_id: CallId,
        deadline: Deadline,
        decided_at: Option<Instant>,
    ) -> TimerChange {
        let Some(request) = self.requests.get_mut(call_id) else {
            return TimerChange::Same;
        };
        request.channel = None;
        let timer = self.stragglers.begin(call_id, deadline, decided_at);

        if self.has_draining() {
            self.forget_if_endless(call_id);
        }
        timer
    }

    /// Cancels the reply stream of a straggler as soon as the node has replied. Its call may have
    /// left that reply unread.
    pub(super) fn cancel_after_reply(&mut self, call_id: CallId) {
        let Some(request) = self.requests.get_mut(call_id) else {
            return;
        };

        if request.first_reply == FirstReply::Arrived {
            self.cancel(call_id);
        } else {
            request.first_reply = FirstReply::EndsStream;
        }
    }

    /// Cancels and returns the oldest straggler if there are too many.
    #[inline]
    pub(super) fn evict(&mut self) -> Option<Request> {
        let oldest = self.stragglers.excess(&self.requests)?;
        self.cancel(oldest)
    }

    /// Marks a request as the probe of a decided call.
    pub(super) fn mark_probe(&mut self, call_id: CallId) {
        if let Some(request) = self.requests.get_mut(call_id) {
            request.attempt.is_probe = true;
        }
    }

    /// Cancels a call, and notifies the node if it supports cancellation. Returns the request if it
    /// was unanswered.
    pub(super) fn cancel(&mut self, call_id: CallId) -> Option<Request> {
        let request = self.forget(call_id).or_else(|| self.remove_parked(call_id));
        self.remove_queued(call_id);

        let current = self.queue.stream();
        let stream = request
            .as_ref()
            .and_then(|request| request.stream)
            .unwrap_or(current);
        if stream != current {
            // A server that needs a barrier to drain lacks our control messages.
            if self.drain_mode(stream) == Some(DrainMode::Marker) {
                self.send_cancel(stream, call_id);
            }
            return request;
        }

        match &mut self.cancellations {
            Cancellations::Unknown(call_ids) if call_ids.len() < MAX_BUFFERED_CANCELLATIONS => {
                call_ids.push(call_id)
            }
            Cancellations::Supported => self.send_cancel(stream, call_id),
            Cancellations::Unknown(_) | Cancellations::Unsupported => {}
        }
        request
    }

    /// Removes a queued or parked one-way message.
    pub(super) fn cancel_one_way(&mut self, call_id: CallId) {
        self.remove_parked(call_id);
        self.remove_queued(call_id);
    }

    /// Removes a message from the queue, if it is there.
    fn remove_queued(&mut self, call_id: CallId) {
        self.queue.cancel(call_id);
        // Messages are parked only while the stream is open.
        let _ = self.admit();
    }

    /// Sends a cancellation on `stream`.
    fn send_cancel(&mut self, stream: StreamNumber, call_id: CallId) {
        self.notify(stream, &Control::Cancel(call_id.get()).encode());
    }

    /// Sends a control message on `stream`, unless that has ended.
    pub(super) fn notify(&mut self, stream: StreamNumber, frame: &GrpcFrame) {
        if self.queue.stream() == stream {
            self.queue.push_control(frame);
        } else if let Some(draining) = self.draining(stream) {
            draining.queue.push_control(frame);
        }
    }

    /// Half-closes the current stream after the queued messages have been sent.
    pub(super) fn close(&mut self) {
        self.queue.close();
    }

    /// Gives the requests in flight a `token`, except barriers and those with streamed replies,
    /// which may never end.
    pub(super) fn track_calls(&mut self, token: impl Fn() -> DrainToken) {
        let parked = self
            .parked
            .iter_mut()
            .filter_map(|(_, origin)| match origin {
                Origin::Call(_, request) => Some(request),
                Origin::OneWay(..) => None,
            });

        for request in self.requests.values_mut().chain(parked) {
            if !request.streams_replies() && !request.is_barrier() {
                request.drain.get_or_insert_with(&token);
            }
        }
    }

    /// Returns the number of unconfirmed one-way messages, queued or sent, of the current stream.
    pub(super) fn unconfirmed(&self) -> usize {
        let parked = self
            .parked
            .iter()
            .filter(|(_, origin)| matches!(origin, Origin::OneWay(..)))
            .count();
        let queued = self.queue.queued_one_way();
        let sent = self.unacked.one_way.unconfirmed(queued) as usize;
        parked + queued + sent
    }

    /// Returns the ledger of the current stream.
    pub(super) fn one_way(&self) -> &OneWayLedger {
        &self.unacked.one_way
    }

    /// Returns the ledger of `stream`, unless that has ended.
    pub(super) fn one_way_on(&mut self, stream: StreamNumber) -> Option<&mut OneWayLedger> {
        if self.queue.stream() == stream {
            return Some(&mut self.unacked.one_way);
        }
        self.draining(stream)
            .map(|draining| &mut draining.unacked.one_way)
    }

    /// Returns the number of unconfirmed one-way messages of the draining streams.
    pub(super) fn unconfirmed_on_draining(&self) -> usize {
        self.draining
            .iter()
            .map(|stream| stream.unacked.one_way.unconfirmed(0) as usize)
            .sum()
    }

    /// Enqueues a request whose reply confirms all earlier one-way messages, unless the node sends
    /// receipts.
    pub(super) fn send_barrier(&mut self, frame: GrpcFrame, origin: Origin) -> NeedsOpen {
        self.unacked.reset_checkpoint();
        self.park(frame, origin)
    }

    /// Returns `true` if an earlier stream is still draining.
    pub(super) fn has_draining(&self) -> bool {
        !self.draining.is_empty()
    }

    /// Returns `stream` if it is draining.
    #[inline]
    pub(super) fn draining(&mut self, stream: StreamNumber) -> Option<&mut DrainingStream> {
        self.draining
            .iter_mut()
            .find(|draining| draining.queue.stream() == stream)
    }

    /// Forgets what the node has announced, because the next stream may reach another server.
    fn reset_negotiation(&mut self) {
        self.cancellations = Cancellations::Unknown(Vec::new());
        self.credit.reset();
    }

    /// Records that the node ended `stream` with OK. If the client had sent its last request, all
    /// of them were handled.
    pub(super) fn complete(&mut self, stream: StreamNumber) {
        if let Some(draining) = self.draining(stream) {
            draining.unacked.complete();
        } else if self.queue.is_closed() && self.queue.len() == 0 {
            self.unacked.complete();
        }
    }

    /// Removes and returns the work in flight on the ended `stream`. If it was the current stream,
    /// parked and future messages go to `next`.
    pub(super) fn fail_stream(&mut self, stream: StreamNumber, next: StreamNumber) -> Interrupted {
        let requests = self.remove_requests_on(stream);

        if self.queue.stream() != stream {
            let ended = self
                .draining
                .extract_if(.., |draining| draining.queue.stream() == stream);
            return Interrupted {
                requests,
                notifiers: Vec::new(),
                one_way: ended.map(DrainingStream::end).sum(),
                needs_open: NeedsOpen(false),
            };
        }

        self.is_started = false;
        self.reset_negotiation();
        let notifiers = self.queue.end_stream(next);
        let unacked = std::mem::take(&mut self.unacked);
        Interrupted {
            requests,
            one_way: unacked.one_way.unconfirmed(notifiers.len()),
            notifiers,
            needs_open: self.admit(),
        }
    }

    /// Removes the requests on `stream`. They are sorted by id, so that their calls fail in a
    /// reproducible order.
    fn remove_requests_on(&mut self, stream: StreamNumber) -> Vec<Request> {
        let removed = self
            .requests
            .remove_if(|request| request.stream == Some(stream));
        let mut removed = BTreeMap::from_iter(removed);

        // The requests that are still queued will fail as never sent.
        if self.queue.stream() == stream {
            for call_id in self.queue.call_ids() {
                if let Some(request) = removed.get_mut(&call_id) {
                    request.stream = None;
                }
            }
        }

        for request in removed.values() {
            if request.is_straggler() {
                self.stragglers.end(&self.requests);
            }
        }
        removed.into_values().collect()
    }

    /// Cancels and returns the stragglers that have expired at `now`.
    pub(super) fn expire(&mut self, now: Instant) -> Vec<(Request, Status)> {
        let expired = self
            .stragglers
            .passed(now, |call_id| self.requests.contains(call_id));

        let mut cancelled = Vec::new();
        for (call_id, error) in expired {
            if let Some(request) = self.cancel(call_id) {
                cancelled.push((request, error));
            }
        }
        cancelled
    }

    /// Updates the accounting of the request's stream when the request ends.
    #[inline]
    fn record_end(&mut self, call_id: CallId, request: &Request, end: RequestEnd) {
        match request.stream.and_then(|stream| self.draining(stream)) {
            Some(draining) => {
                draining.unacked.end_request(call_id, end);
                draining.end_request();
            }
            None => self.unacked.end_request(call_id, end),
        }
    }

    /// Removes an unanswered request from the table.
    fn forget(&mut self, call_id: CallId) -> Option<Request> {
        let request = self.requests.remove(call_id)?;
        self.record_end(call_id, &request, RequestEnd::Forgotten);
        if request.is_straggler() {
            self.stragglers.end(&self.requests);
        }
        Some(request)
    }
}

mod goaway;
mod hand_over;
#[cfg(test)]
mod tests;
