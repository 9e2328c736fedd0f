//! Handles the requests of one node stream.

use std::future::poll_fn;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::task::{self, Poll, ready};

use futures::FutureExt;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::{Code, Status};

use super::ageing::{Ageing, Departure, Verdict};
use super::backlog::{Backlog, QueuedRequest, Request};
use super::dispatch::{MethodEntry, Methods};
use super::intake::Intake;
use super::ordering::StreamEntry;
use super::run_budget::RunBudget;
use super::scheduler::Scheduler;
use super::signals::Progress;
use super::slot::Call;
use super::state::{Event, SessionState};
use crate::observe::telemetry;
use crate::rpc::Deadline;
use crate::server::handler::{Context, ReplyEncoder, ServerShared, failure};
use crate::server::peer::{ConnectedClient, Peer, Registration};
use crate::server::request::panicked_before_handler;
use crate::util::{Panicked, PollOnWake, Reservation, emit};
use crate::wire::{
    Blocked, CLOSED_AFTER_GOAWAY, CallId, Control, FLUSH, FLUSH_NAME, FROM_SERVER, Grant,
    MessageHeader, MessageReader, MethodName, Payload, Queue, Receipt, Received, ReplyTo,
    SHUTTING_DOWN, StreamMessage, Waiting,
};

/// Max messages and reads that precede a run after a slow one.
const MAX_READ_AHEAD_STEPS: usize = 1024;

/// The task that handles one node stream's requests in arrival order. The next handler starts when
/// the previous one has returned or called `release`.
pub(super) struct Session {
    pub(super) methods: Arc<Methods>,
    pub(super) shared: ServerShared,
    pub(super) peer: Arc<Peer>,
    pub(super) extended: bool,
    /// Whether the client accepts calls from the server.
    pub(super) accepts_calls: bool,
    /// The stream's entry among its client's streams, if the client is named.
    pub(super) ordering: Option<Arc<StreamEntry>>,
    /// The node for reverse calls, if both ends have enabled them.
    pub(super) client: Option<ConnectedClient>,
    /// The stream's entry in the id registry, if the client claims a node id.
    pub(super) registration: Option<Registration>,
    pub(super) queue: Arc<Queue>,
    /// The error for the trailers. The first one wins.
    pub(super) error: Arc<OnceLock<Status>>,
    /// Cancelled when the client has disconnected, stalled, or opened a newer stream.
    pub(super) gone: CancellationToken,
    /// Cancelled when the server shuts down.
    pub(super) stop: CancellationToken,
    pub(super) ageing: Ageing,
    /// Set if the client sends keepalives.
    pub(super) progress: Option<Arc<Progress>>,
    /// Whether the client knows that it is behind an HTTP/2 proxy.
    pub(super) is_proxied: bool,
    /// Whether the session runs in a client and serves its server's calls.
    pub(super) is_reverse: bool,
}

/// The reason why the session's poll loop returned.
enum Pause {
    /// The stream accepts no more requests, and all accepted ones are handled.
    Done,
    /// The budget of the run is used up.
    Yield,
    /// The server shuts down.
    Stopped,
    /// The client has stayed on a connection for the whole grace period after its GOAWAY.
    DrainExpired,
    /// The client has disconnected or opened a newer stream.
    Gone,
}

/// The phase of a session. It determines the signals that [`Session::next_end`] still waits for.
#[derive(PartialEq, Eq)]
enum Phase {
    Serving,
    /// The grace period after a GOAWAY is over, and the client will end the stream itself.
    Aged,
    /// The server shuts down.
    Stopping,
}

impl Session {
    /// Handles requests until the stream ends. The backlog is charged to `reservation`.
    pub(super) async fn run(
        self,
        mut requests: MessageReader,
        reservation: Reservation,
        intake: Intake,
    ) {
        let mut scheduler = Scheduler::new(&self.shared, reservation, intake);

        // If something panics, the client still learns that its stream has ended.
        let serving = AssertUnwindSafe(self.serve(&mut requests, &mut scheduler)).catch_unwind();
        let outcome = serving.await.unwrap_or_else(|payload| {
            let Panicked(message) = Panicked::from_payload(&*payload);
            telemetry::handler_panicked("stream.Gorums/NodeStream", &message);
            Err(Status::internal("the stream panicked"))
        });

        self.shared
            .meter
            .note_waiting(&mut scheduler.reported_backlog, 0);
        if self.is_reverse && scheduler.intake.credit.is_some() {
            // The stream outlives this session, and rejects further calls.
            self.send_grant(Grant(u64::MAX));
        }

        // Running handlers can no longer reply. For reverse calls, the stream's reader decides
        // whether to cancel them.
        let has_departed = scheduler.state.has_departed(self.extended) || self.is_reverse;
        scheduler.disconnect(&self.shared.orphans, has_departed);

        if let Err(status) = outcome {
            let is_unread = matches!(status.code(), Code::ResourceExhausted | Code::Aborted);
            let _ = self.error.set(status.clone());
            if is_unread {
                // The client has stalled or abandoned the stream, so it would never read the queued
                // replies.
                self.queue.fail(&status);
            }
        }
        self.queue.close();
        drop(self);
        drop(requests);

        // The task lasts as long as its handlers, because shutdown waits for it.
        scheduler.join().await;
    }

    /// Reads requests and runs their handlers. Returns the stream's final status.
    async fn serve(
        &self,
        requests: &mut MessageReader,
        scheduler: &mut Scheduler,
    ) -> Result<(), Status> {
        if let Some(ordering) = &self.ordering {
            scheduler.wait_for_ordering(Arc::clone(ordering).acquire().boxed());
        }

        let mut end = pin!(PollOnWake::new(self.next_end(Phase::Serving)));
        let mut has_yielded = true;
        let mut yielded_at = None;
        loop {
            let pause = poll_fn(|cx| {
                // A busy stream never reaches the arm below that polls `end`, so check after each
                // yield.
                if has_yielded {
                    has_yielded = false;
                    if let Poll::Ready(pause) = end.as_mut().poll(cx) {
                        return Poll::Ready(Ok(pause));
                    }
                }

                scheduler.slow_polls.start();
                let budget = RunBudget::start(yielded_at.take(), &self.shared.busy_sessions);
                let polled = self.poll(requests, scheduler, budget, cx);
                scheduler.slow_polls.stop();

                scheduler.charge(requests.partial_bytes());
                if let Some(grant) = scheduler.grant(cx) {
                    self.send_grant(grant);
                }
                self.shared
                    .meter
                    .note_waiting(&mut scheduler.reported_backlog, scheduler.backlog.len());

                match polled {
                    Poll::Pending => {
                        if !scheduler.state.may_start() {
                            emit!(trace, client = ?self.peer.address, "no room for replies");
                        }
                        let ordering = self.ordering.as_deref();
                        if let Some(notice) = scheduler.check_blocking(ordering, cx) {
                            self.notify_blocked(notice);
                        }
                        end.as_mut().poll(cx).map(Ok)
                    }
                    ready => ready,
                }
            });

            match pause.await? {
                Pause::Done if scheduler.state.has_all_requests() => return Ok(()),
                Pause::Done => return Err(self.rejection()),
                Pause::Yield => {
                    yielded_at = Some(Instant::now());
                    let _busy = self.shared.busy_sessions.token();
                    tokio::task::yield_now().await;
                    has_yielded = true;
                }
                Pause::Stopped => {
                    emit!(trace, client = ?self.peer.address, "draining for shutdown");
                    scheduler.state.apply(Event::StopAccepting);
                    end.set(PollOnWake::new(self.next_end(Phase::Stopping)));
                    self.refuse(std::mem::take(&mut scheduler.backlog))?;
                }
                Pause::DrainExpired => {
                    let departure = self.departure(scheduler.state);
                    if departure == Departure::Staying {
                        scheduler.state.apply(Event::StopAccepting);
                    }

                    let phase = match self.ageing.check(departure, scheduler.is_busy()) {
                        Verdict::End if departure == Departure::HalfClosed => return Ok(()),
                        Verdict::End => return Err(self.rejection()),
                        Verdict::CheckAgain => Phase::Serving,
                        Verdict::Leave => Phase::Aged,
                    };
                    end.set(PollOnWake::new(self.next_end(phase)));
                }
                Pause::Gone => return Err(self.gone()),
            }
        }
    }

    fn send_grant(&self, grant: Grant) {
        emit!(trace, client = ?self.peer.address, limit = grant.0, "credit granted");
        let direction = if self.is_reverse { FROM_SERVER } else { 0 };
        let frame = Control::Grant(grant).encode_for(direction);
        self.queue.push_grant(&frame);
    }

    fn notify_blocked(&self, notice: Blocked<'_>) {
        emit!(trace, client = ?self.peer.address, ?notice, "requests wait for a handler");
        if self.extended {
            let frame = Control::Blocked(notice).encode();
            self.queue.push_reply(&frame, ReplyTo::default());
        }
    }

    /// Waits for a disconnect, shutdown or GOAWAY timeout.
    async fn next_end(&self, phase: Phase) -> Pause {
        tokio::select! {
            biased;
            () = self.gone.cancelled() => Pause::Gone,
            () = self.stop.cancelled(), if phase != Phase::Stopping => Pause::Stopped,
            () = self.ageing.until_check(), if phase == Phase::Serving => Pause::DrainExpired,
        }
    }

    /// Returns how far the client has got with leaving this stream.
    fn departure(&self, state: SessionState) -> Departure {
        if state.is_half_closed() {
            Departure::HalfClosed
        } else if state.has_all_requests() || self.is_superseded() {
            Departure::Moved
        } else {
            Departure::Staying
        }
    }

    /// Returns whether the client has opened a newer stream.
    fn is_superseded(&self) -> bool {
        self.ordering
            .as_ref()
            .is_some_and(|entry| entry.is_superseded())
    }

    /// Returns the status of requests that a draining stream rejects.
    fn rejection(&self) -> Status {
        Status::unavailable(if self.stop.is_cancelled() {
            SHUTTING_DOWN
        } else {
            CLOSED_AFTER_GOAWAY
        })
    }

    /// Returns the reason why the session was aborted.
    fn gone(&self) -> Status {
        if self.is_superseded() {
            return Status::aborted("a newer stream of the same client has replaced this stream");
        }

        let ended = self.registration.as_ref().and_then(Registration::end);
        ended.unwrap_or_else(|| Status::cancelled("the client has disconnected"))
    }

    /// Polls handlers and reads requests until the session is idle or must yield.
    fn poll(
        &self,
        requests: &mut MessageReader,
        scheduler: &mut Scheduler,
        mut budget: RunBudget,
        cx: &mut task::Context<'_>,
    ) -> Poll<Result<Pause, Status>> {
        loop {
            if let Poll::Ready(pause) = self.step(requests, scheduler, &mut budget, cx) {
                return Poll::Ready(pause);
            }
            ready!(scheduler.poll_finished(cx))?;
        }
    }

    /// Runs steps within `budget`, without waiting for released handlers.
    fn step(
        &self,
        requests: &mut MessageReader,
        scheduler: &mut Scheduler,
        budget: &mut RunBudget,
        cx: &mut task::Context<'_>,
    ) -> Poll<Result<Pause, Status>> {
        scheduler.burst.end();
        scheduler.refresh(cx);
        if scheduler.is_behind {
            self.read_ahead(requests, scheduler, cx)?;
        }

        loop {
            scheduler.poll_current(&self.queue, &self.methods, budget, cx);
            if !budget.take_step() {
                scheduler.is_behind = budget.was_slow();
                return Poll::Ready(Ok(Pause::Yield));
            }

            scheduler.check_room(self.queue.budget(), cx);
            if !scheduler.backlog.is_empty() && scheduler.can_start() {
                self.start_queued(scheduler)?;
                continue;
            }
            if scheduler.is_done() && self.may_end(scheduler) {
                return Poll::Ready(Ok(Pause::Done));
            }
            if !scheduler.can_read(requests.partial_bytes(), cx) {
                requests.forget_last();
                scheduler.release_ordering();
                return scheduler.poll_unread(requests.received_at(), cx).map(Err);
            }

            let received_at = requests.received_at();
            if let Some(raw) = requests.next()? {
                self.dispatch(&raw.decode(), received_at, scheduler)?;
                continue;
            }

            scheduler.release_ordering();
            let has_more = ready!(requests.poll_more(cx))?;
            if !has_more {
                scheduler.state.apply(Event::HalfClose);
            }
            scheduler.burst.end();
        }
    }

    /// Moves the requests that have arrived to the backlog. Inside h2, their deadlines would not
    /// start, and their cancellations would stay unseen.
    #[cold]
    fn read_ahead(
        &self,
        requests: &mut MessageReader,
        scheduler: &mut Scheduler,
        cx: &mut task::Context<'_>,
    ) -> Result<(), Status> {
        for _ in 0..MAX_READ_AHEAD_STEPS {
            if !scheduler.can_read(requests.partial_bytes(), cx) {
                break;
            }

            let received_at = requests.received_at();
            if let Some(raw) = requests.next()? {
                self.dispatch(&raw.decode(), received_at, scheduler)?;
                continue;
            }

            match requests.poll_more(cx)? {
                Poll::Ready(true) => {}
                Poll::Ready(false) => scheduler.state.apply(Event::HalfClose),
                Poll::Pending => break,
            }
        }

        scheduler.is_behind = false;
        Ok(())
    }

    /// Returns whether the response may end. Envoy resets a stream whose response ends before its
    /// request, and drops the replies that it still buffers. A client that knows of the proxy
    /// half-closes once it has them.
    fn may_end(&self, scheduler: &Scheduler) -> bool {
        !self.is_proxied || scheduler.state.is_half_closed()
    }

    /// Starts or skips the oldest request in the backlog.
    #[inline(never)]
    fn start_queued(&self, scheduler: &mut Scheduler) -> Result<(), Status> {
        let oldest = scheduler
            .backlog
            .pop_past(|cancelled| scheduler.overload.abandon(cancelled));
        let Some(queued) = oldest else {
            return Ok(());
        };

        let MethodEntry { method, meter, .. } = self.methods.at(queued.request.method);
        meter.waited(&queued.timer);
        if let Err(status) = scheduler.overload.admit(&queued.request) {
            meter.refuse(&status);
            return self.fail(
                queued.request.call_id,
                MethodName::Descriptor(method),
                &status,
            );
        }

        self.start(queued.request, Payload::whole(&queued.payload), scheduler)
    }

    /// Rejects the queued requests at shutdown.
    fn refuse(&self, mut backlog: Backlog) -> Result<(), Status> {
        let status = self.rejection();
        while let Some(QueuedRequest {
            request, payload, ..
        }) = backlog.pop()
        {
            let method = match request.method {
                Methods::UNKNOWN => MethodName::Received(&payload),
                known => MethodName::Descriptor(self.methods.at(known).method),
            };
            self.fail(request.call_id, method, &status)?;
        }
        Ok(())
    }

    /// Dispatches one message from the client.
    fn dispatch(
        &self,
        received: &Received<'_>,
        received_at: Instant,
        scheduler: &mut Scheduler,
    ) -> Result<(), Status> {
        match received {
            Received::Message(message) => match Control::from_caller(message) {
                Some(Ok(Control::Cancel(call_id))) if self.extended => {
                    scheduler.cancel(call_id);
                    if let Some(call_id) = CallId::received(call_id) {
                        self.queue.cancel_replies(call_id);
                    }
                }
                // This includes the grants for reverse calls, which look like a caller's usage.
                _ if self.is_reply(message) => {
                    // Without a client node, the server has made no calls, so the reply is ignored.
                    if let Some(client) = &self.client {
                        client.deliver(message);
                    }
                }
                Some(Ok(control)) if self.extended => self.apply(control, scheduler),
                Some(Err(_)) if self.extended => {}
                _ => self.accept(message, received_at, scheduler)?,
            },
            Received::TooLarge(reply, bytes) if self.is_reply(reply) => {
                if let Some(client) = &self.client {
                    let status = self.shared.max_message_size.exceeded("reply", *bytes);
                    client.deliver(&reply.clone().failed(&status));
                }
            }
            Received::TooLarge(request, bytes) => {
                let status = self.shared.max_message_size.exceeded("request", *bytes);
                self.reject(request, &status, scheduler)?;
            }
            Received::Malformed(error) => {
                let text = format!("a message of the stream does not decode: {error}");
                return Err(Status::internal(text));
            }
        }
        Ok(())
    }

    /// Applies a control message about the whole stream.
    #[cold]
    fn apply(&self, control: Control<'_>, scheduler: &mut Scheduler) {
        match (control, &self.progress, &mut scheduler.intake.credit) {
            (Control::LastRequest, ..) => {
                scheduler.state.apply(Event::LastRequest);
                if self.is_reverse {
                    // Reverse calls have no half-close of their own that could end the session.
                    scheduler.state.apply(Event::StopAccepting);
                }
            }
            (Control::ClientKeepalive(received), Some(progress), _) => progress.record(received),
            (Control::Usage(mut usage), _, Some(credit)) => {
                if !self.serves_calls() {
                    usage.waiting = Waiting::Nothing;
                }
                credit.record_usage(usage);
            }
            // The stream has not negotiated this message.
            _ => {}
        }
    }

    /// Returns whether the client serves calls itself. Only then do its nested calls raise any
    /// limit.
    fn serves_calls(&self) -> bool {
        self.extended && (self.accepts_calls || self.peer.is_member())
    }

    /// Returns whether `message` is a reply to a reverse call.
    fn is_reply(&self, message: &StreamMessage<'_>) -> bool {
        self.accepts_calls && message.call_id() & FROM_SERVER != 0
    }

    /// Starts a request's handler, or adds the request to the backlog.
    fn accept(
        &self,
        message: &StreamMessage<'_>,
        received_at: Instant,
        scheduler: &mut Scheduler,
    ) -> Result<(), Status> {
        let name = message.method();
        if name == FLUSH_NAME {
            scheduler.state.apply(Event::Barrier);
        } else if CallId::is_one_way(message.call_id()) {
            scheduler.state.apply(Event::OneWayMessage);
        }

        if scheduler.state.is_rejecting() {
            return self.reject(message, &self.rejection(), scheduler);
        }
        if let Some(error) = message.metadata_error() {
            return self.reject(message, &error, scheduler);
        }

        // Most requests call the same method as the one before.
        let method = self.methods.index(name, scheduler.last_method);
        scheduler.last_method = method;
        let payload = match method {
            // The handler for unknown methods needs only the name.
            Methods::UNKNOWN => Payload::copied(name),
            _ => message.payload(),
        };
        let request = Request {
            call_id: message.call_id(),
            method,
            is_nested: CallId::is_nested(message.call_id()) && self.serves_calls(),
            entries: message.entries().to_entries(),
            deadline: Deadline::since(received_at, message.entries().timeout()),
        };
        scheduler
            .intake
            .record_request(payload.bytes().len() + request.entries.len());

        if scheduler.can_start() && scheduler.backlog.is_empty() {
            return self.start(request, payload, scheduler);
        }

        let timer = self.methods.at(method).meter.wait();
        scheduler
            .backlog
            .push(QueuedRequest::new(request, payload, timer));
        Ok(())
    }

    /// Starts a request's handler in the free dispatch slot.
    #[inline(always)]
    fn start(
        &self,
        request: Request,
        payload: Payload<'_>,
        scheduler: &mut Scheduler,
    ) -> Result<(), Status> {
        let MethodEntry {
            method,
            handler,
            timeout,
            meter,
            ..
        } = self.methods.at(request.method);
        let limit = self.shared.max_message_size;
        let encoder = ReplyEncoder {
            call_id: request.call_id,
            deadline: request.deadline,
            method,
            max_message_size: limit.for_replies(method),
            extended: self.extended,
        };

        let size = payload.bytes().len();
        if request.method == Methods::UNKNOWN {
            if payload.bytes() == FLUSH_NAME {
                return self.answer_barrier(request.call_id);
            }
            self.shared.meter.refuse_unknown();
        } else if let Err(status) = limit.for_requests(method).check("request", size) {
            meter.refuse(&status);
            self.record_refusal(request.call_id);
            encoder.refuse(&status, &self.queue);
            return Ok(());
        }

        let entries = request.entries;
        let deadline = match timeout {
            Some(timeout) => request.deadline.within(*timeout),
            None => request.deadline,
        };
        let spare = scheduler.spare_context.take();
        let burst = &mut scheduler.burst;
        let peer = &self.peer;
        let context = Context::on_stream(method, peer, entries, deadline, spare, meter, burst);
        if method.is_concurrent() {
            context.release();
        }
        if CallId::is_one_way(encoder.call_id) {
            context.expect_receipt();
        }

        let call = Call {
            context,
            request: payload,
            encoder: &encoder,
            timeout: *timeout,
            interceptors: self.shared.interceptors.as_ref(),
            queue: &self.queue,
        };
        if let Err(panic) = scheduler.start(request.method, handler, call) {
            self.record_refusal(encoder.call_id);
            encoder.refuse(&panicked_before_handler(method, &panic), &self.queue);
        }
        Ok(())
    }

    /// Answers a barrier, once the requests before it have left the dispatch slot.
    fn answer_barrier(&self, call_id: u64) -> Result<(), Status> {
        let header = MessageHeader {
            call_id,
            method: Some(MethodName::Descriptor(&FLUSH)),
            ..MessageHeader::default()
        };
        self.queue
            .push_reply(&header.encode_empty()?, ReplyTo::default());
        Ok(())
    }

    /// Rejects a request on arrival, ahead of those in the backlog.
    #[cold]
    fn reject(
        &self,
        request: &StreamMessage<'_>,
        status: &Status,
        scheduler: &mut Scheduler,
    ) -> Result<(), Status> {
        scheduler.state.apply(Event::Rejection);
        scheduler.intake.record_request(request.method().len());

        self.fail(
            request.call_id(),
            MethodName::Received(request.method()),
            status,
        )
    }

    /// Answers a request with an error.
    fn fail(&self, call_id: u64, method: MethodName<'_>, status: &Status) -> Result<(), Status> {
        let failure = failure(call_id, method, status)?;
        self.record_refusal(call_id);
        self.queue.push_reply(&failure, ReplyTo::default());
        Ok(())
    }

    /// Counts a request that reaches no handler, if it is a one-way message.
    #[cold]
    fn record_refusal(&self, call_id: u64) {
        if CallId::is_one_way(call_id) {
            self.peer.add_receipt(Receipt::REFUSED);
        }
    }
}
