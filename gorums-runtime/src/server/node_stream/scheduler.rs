//! Starts the handlers of one stream in order.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::{self, Poll, ready};

use futures::future::BoxFuture;
use tokio::time::Instant;
use tonic::Status;

use super::backlog::Backlog;
use super::dispatch::Methods;
use super::handler_limit::HandlerLimit;
use super::head_of_line::BlockingDetector;
use super::intake::Intake;
use super::ordering::{OrderingGuard, StreamEntry};
use super::overload::BacklogOverload;
use super::released::ReleasedHandlers;
use super::run_budget::RunBudget;
use super::slot::{Call, HandlerSlot, StreamHandler};
use super::state::{Event, SessionState};
use crate::client::nested::BlockingCall;
use crate::observe::metrics::HandlerBurst;
use crate::server::handler::{Context, ReplyEncoder, ServerShared, SlowPollDetector, timed_poll};
use crate::server::limits::Orphans;
use crate::util::{Panicked, Reservation, WarningLimits, catch_panic, delayable};
use crate::wire::{Blocked, Grant, GrpcFrame, Queue, ReplyBudget, ReplySize};

/// The memory that a released handler is charged for its task and context.
const HANDLER_BYTES: usize = 2048;

/// The size up to which the handler limit bounds the requests of released handlers well enough.
const MAX_UNCHARGED_BYTES: usize = 256;

/// The number of handlers that, if released together, show that the client has several callers.
const SEVERAL_RELEASES: usize = 2;

/// The queued requests and running handlers of one stream.
#[derive(Default)]
pub(super) struct Scheduler {
    pub(super) state: SessionState,
    pub(super) intake: Intake,
    pub(super) backlog: Backlog,
    limit: HandlerLimit,
    pub(super) overload: BacklogOverload,
    /// The call in the dispatch slot. The next request waits until its handler returns or is
    /// released.
    current: Option<RunningHandler>,
    /// Whether that handler has returned `Pending` since the last `refresh`, and so will wake the
    /// task.
    is_current_pending: bool,
    /// Whether that handler has returned `Pending` since its start.
    has_current_waited: bool,
    blocking: BlockingDetector,
    pub(super) slow_polls: SlowPollDetector,
    /// The current handler and its method index. Kept for the next call, which usually has the same
    /// method.
    slot: Option<(usize, HandlerSlot)>,
    /// Reusable buffer for encoding replies.
    reply: GrpcFrame,
    /// Reusable allocation for the next call's context.
    pub(super) spare_context: Option<Context>,
    released: ReleasedHandlers,
    /// An upper bound on `released.len()`. Handlers end on other threads, and the decisions to wait
    /// and to be woken must be based on the same count.
    running: usize,
    /// The handlers that were released since the last `refresh`.
    releases: usize,
    ordering: Ordering,
    /// Whether a nested call on a newer stream of the client is waiting for this one.
    holds_up_nested: bool,
    /// Pending while the stream waits for room for more replies.
    reply_room: Option<BoxFuture<'static, ()>>,
    /// Whether handlers have used up the last run's time. None starts until the requests that
    /// arrived meanwhile are in the backlog.
    pub(super) is_behind: bool,
    /// The index of the method that the last request called.
    pub(super) last_method: usize,
    pub(super) burst: HandlerBurst,
    /// The backlog length last reported to the metrics.
    pub(super) reported_backlog: usize,
}

/// A stream's place among the streams of its client, which start their handlers in order.
#[derive(Default)]
enum Ordering {
    /// The client sends no id, or this stream has no more requests to start.
    #[default]
    Free,
    /// An older stream still has requests to start. This one's wait in the backlog.
    Waiting(BoxFuture<'static, OrderingGuard>),
    /// Newer streams wait for this one.
    Held(#[expect(dead_code, reason = "it is held to be dropped")] OrderingGuard),
}

/// A call whose handler has started.
struct RunningHandler {
    encoder: ReplyEncoder,
    context: Context,
    request_bytes: usize,
}

impl RunningHandler {
    /// Polls a handler that is blocking the stream, in a scope that lets its nested calls detect a
    /// self-deadlock.
    #[cold]
    fn poll_blocking<T>(&self, poll: impl FnOnce() -> T) -> T {
        let Some(caller) = self.context.peer() else {
            return poll();
        };

        let call = BlockingCall {
            caller,
            call_id: self.encoder.call_id,
        };
        call.poll(poll)
    }

    /// Enqueues the call's final message, unless it is empty or the call was cancelled.
    #[inline]
    fn answer(&self, answer: &GrpcFrame, queue: &Queue) {
        if !answer.as_slice().is_empty() && !self.context.is_abandoned() {
            queue.push_reply(answer, self.encoder.reply_to());
        }
    }
}

impl Scheduler {
    /// Creates an idle scheduler whose backlog is charged to `reservation`.
    pub(super) fn new(shared: &ServerShared, reservation: Reservation, intake: Intake) -> Self {
        Self {
            intake,
            limit: HandlerLimit::new(shared.limits.handlers),
            backlog: Backlog::new(shared.limits, reservation),
            slow_polls: SlowPollDetector::new(&shared.slow_poll_warnings),
            ..Self::default()
        }
    }

    /// Starts no handler until `ordering` completes.
    pub(super) fn wait_for_ordering(&mut self, ordering: BoxFuture<'static, OrderingGuard>) {
        self.ordering = Ordering::Waiting(ordering);
    }

    /// Catches up with other tasks: released handlers, the client's older streams, and those that
    /// wake the current handler.
    #[inline]
    pub(super) fn refresh(&mut self, cx: &mut task::Context<'_>) {
        self.is_current_pending = false;
        self.running = self.released.len();
        self.releases = 0;
        self.limit.relax(self.running + 1);

        if let Ordering::Waiting(acquire) = &mut self.ordering {
            let acquired = acquire.as_mut().poll(cx);
            if let Poll::Ready(guard) = acquired {
                self.ordering = Ordering::Held(guard);
            }
        }
    }

    /// Starts `call` in the dispatch slot. `index` identifies its method. After a panic, the slot
    /// stays free.
    #[inline(always)]
    pub(super) fn start(
        &mut self,
        index: usize,
        handler: &StreamHandler,
        call: Call<'_>,
    ) -> Result<(), Panicked> {
        self.current = Some(RunningHandler {
            encoder: *call.encoder,
            context: call.context.clone(),
            request_bytes: call.request.bytes().len() + call.context.metadata_bytes(),
        });
        self.is_current_pending = false;
        self.has_current_waited = false;
        self.blocking.reset();

        let slot = match &mut self.slot {
            Some((method, slot)) if *method == index => slot,
            other => {
                let (_, slot) = other.insert((index, HandlerSlot::default()));
                slot
            }
        };

        catch_panic(move || slot.start(handler, call)).inspect_err(|_| {
            self.slot = None;
            self.current = None;
        })
    }

    /// Polls the handler in the dispatch slot, if any. Frees the slot if the handler returns or is
    /// released.
    #[inline(always)]
    pub(super) fn poll_current(
        &mut self,
        queue: &Arc<Queue>,
        methods: &Methods,
        budget: &mut RunBudget,
        cx: &mut task::Context<'_>,
    ) {
        if let Some(running) = &self.current
            && let Some((method, slot)) = &mut self.slot
        {
            let method = *method;
            let answer = &mut self.reply;
            if !self.is_current_pending {
                let polled = if self.blocking.is_reported() {
                    running
                        .poll_blocking(|| slot.poll(cx, &running.context, &running.encoder, answer))
                } else {
                    slot.poll(cx, &running.context, &running.encoder, answer)
                };
                self.slow_polls.record(running.context.method());
                self.is_current_pending = polled.is_pending();

                if self.has_current_waited {
                    queue.record_handler_poll(polled.is_ready() && !self.backlog.is_empty());
                }
                self.has_current_waited = polled.is_pending();
            }

            if !self.is_current_pending {
                methods
                    .at(method)
                    .reply_size
                    .record(answer.as_slice().len());
                running.answer(answer, queue);
                answer.clear();

                let context = self.current.take().map(|running| running.context);
                self.spare_context = context.and_then(Context::recycle);
            } else if self.running + 1 >= self.max_handlers() {
                // At the limit, even a handler that has called `release` keeps the slot.
                return;
            } else if running.context.poll_released(cx).is_ready() {
                self.release(queue, &methods.at(method).reply_size);
            } else {
                return;
            }
            budget.record_handler(method);
        }

        self.overload.finish();
    }

    /// Returns `Ready` when enough released handlers have finished to unblock the stream. Fails if
    /// one of their tasks has panicked.
    pub(super) fn poll_finished(&self, cx: &task::Context<'_>) -> Poll<Result<(), Status>> {
        let in_slot = if self.current.is_some() { 1 } else { 0 };
        let max_released = self.max_handlers().saturating_sub(in_slot);

        let fewer_than = if self.running >= max_released {
            max_released
        } else if self.running > 0 && self.state.is_ending() {
            // The stream ends with its last handler.
            1
        } else {
            // Only a panic concerns the stream.
            0
        };
        self.released.poll_fewer(fewer_than, cx)
    }

    /// Checks for head-of-line blocking. Returns a notice for the client, if one is due.
    #[inline]
    pub(super) fn check_blocking(
        &mut self,
        entry: Option<&StreamEntry>,
        cx: &mut task::Context<'_>,
    ) -> Option<Blocked<'static>> {
        if matches!(self.ordering, Ordering::Waiting(_))
            && self.has_nested()
            && let Some(entry) = entry
        {
            entry.mark_nested();
        }

        let waiting = self.backlog.len();
        let current = self.current.as_ref().filter(|_| waiting > 0);
        let blocking = self
            .blocking
            .check(current.map(|call| &call.context), waiting, cx);
        if blocking.is_stalled {
            let is_raised = self.raise_limit(entry, cx);
            if is_raised {
                cx.waker().wake_by_ref();
            }
        }
        if !blocking.should_notify {
            return None;
        }

        let running = self.current.as_ref()?;
        let is_released = running.context.poll_released(cx).is_ready();
        Some(Blocked {
            call_id: running.encoder.call_id,
            method: running.context.method().full_name(),
            limit: is_released.then(|| self.max_handlers() as u64),
        })
    }

    /// Raises the handler limit of a stalled stream, if the limit keeps a nested call from
    /// starting. Returns whether it did.
    #[cold]
    fn raise_limit(&mut self, entry: Option<&StreamEntry>, cx: &mut task::Context<'_>) -> bool {
        let Some(current) = &self.current else {
            return false;
        };
        if current.context.poll_released(cx).is_pending() {
            // The handler itself holds the stream, so a higher limit would not help.
            return false;
        }

        if !self.has_nested() {
            self.holds_up_nested = entry.is_some_and(StreamEntry::holds_up_nested);
            return self.holds_up_nested;
        }

        let mut callers = self.released.count(Context::has_called);
        if current.context.has_called() {
            callers += 1;
        }
        self.limit.record_stall(callers);
        callers > 0
    }

    /// Checks whether there is room for another reply. If not, the task is woken when there is.
    #[inline]
    pub(super) fn check_room(&mut self, replies: &Arc<ReplyBudget>, cx: &mut task::Context<'_>) {
        if self.reply_room.is_some() || !replies.has_room() {
            self.poll_reply_room(replies, cx);
        }

        self.state.apply(match self.reply_room {
            None => Event::ReplyRoom,
            Some(_) => Event::NoReplyRoom,
        });
    }

    #[cold]
    fn poll_reply_room(&mut self, replies: &Arc<ReplyBudget>, cx: &mut task::Context<'_>) {
        let room = self.reply_room.get_or_insert_with(|| {
            let replies = Arc::clone(replies);
            Box::pin(async move { replies.wait_for_room().await })
        });
        if room.as_mut().poll(cx).is_ready() {
            self.reply_room = None;
        }
    }

    /// Returns whether a call of a handler at the client is waiting: here, for credit, or on a
    /// newer stream.
    #[inline]
    fn has_nested(&self) -> bool {
        self.backlog.has_nested() || self.intake.has_nested() || self.holds_up_nested
    }

    #[inline]
    fn max_handlers(&self) -> usize {
        self.limit.max(self.has_nested())
    }

    /// Charges the requests that the session holds, with `partial_bytes` of one that is still
    /// arriving.
    #[inline]
    pub(super) fn charge(&mut self, partial_bytes: usize) {
        let current = self.current.as_ref().map_or(0, |call| call.request_bytes);
        self.intake
            .charge(self.backlog.bytes() + current + partial_bytes);
    }

    /// Returns a new limit for the client's credit, if one is due. Call this before the task goes
    /// idle, because a waiting client does not repeat its report. If the grant is withheld, free
    /// memory or reply room wakes the task again. Only this task shrinks the backlog.
    #[inline]
    pub(super) fn grant(&mut self, cx: &mut task::Context<'_>) -> Option<Grant> {
        if !self.state.may_take_requests() {
            return None;
        }

        let awaits_peer = self.blocking.suspects_deadlock()
            && self
                .current
                .as_ref()
                .is_some_and(|running| running.context.has_called());
        self.intake.grant(&mut self.backlog, awaits_peer, cx)
    }

    /// Returns whether to read on. `partial_bytes` have arrived of the next message, which must be
    /// completed to be of use.
    ///
    /// A full reply queue does not prevent reading, because the next message may be a cancellation
    /// that frees it.
    #[inline]
    pub(super) fn can_read(&mut self, partial_bytes: usize, cx: &mut task::Context<'_>) -> bool {
        if self.state.is_half_closed() {
            return false;
        }
        if self.intake.is_within_credit() || partial_bytes > 0 {
            return true;
        }

        self.charge(0);
        if !self.state.may_take_requests() {
            return false;
        }
        self.intake.has_room(&mut self.backlog, cx)
    }

    /// Returns an error if the stream must end, because it has been unread since `received_at`.
    pub(super) fn poll_unread(
        &mut self,
        received_at: Instant,
        cx: &mut task::Context<'_>,
    ) -> Poll<Status> {
        match &mut self.intake.unread_limit {
            // After the half-close, the connection's task reads on.
            Some(limit) if !self.state.is_half_closed() => limit.poll(received_at, cx),
            _ => Poll::Pending,
        }
    }

    /// Returns whether another handler may start. The [module](super) explains each condition.
    #[inline]
    pub(super) fn can_start(&self) -> bool {
        self.current.is_none()
            && self.state.may_start()
            && !self.is_behind
            && !matches!(self.ordering, Ordering::Waiting(_))
            && (self.running < self.limit.base() || self.running < self.max_handlers())
    }

    /// Returns whether all requests are handled and no more will be accepted.
    #[inline]
    pub(super) fn is_done(&self) -> bool {
        self.state.is_ending()
            && self.current.is_none()
            && self.backlog.is_empty()
            && self.running == 0
    }

    /// Returns whether any request is queued or running, apart from running reply streams.
    pub(super) fn is_busy(&self) -> bool {
        let current = self.current.as_ref();
        !self.backlog.is_empty()
            || current.is_some_and(|running| has_single_answer(&running.context))
            || self.released.count(has_single_answer) > 0
    }

    /// Releases the ordering guard to the client's next stream, if this one has no more requests to
    /// start.
    #[inline]
    pub(super) fn release_ordering(&mut self) {
        let is_last = self.state.has_all_requests() || self.state.is_rejecting();
        let is_held = matches!(self.ordering, Ordering::Held(_));
        if is_last && is_held && self.current.is_none() && self.backlog.is_empty() {
            self.ordering = Ordering::Free;
        }
    }

    /// Moves the current handler to its own task, which frees the dispatch slot.
    fn release(&mut self, queue: &Arc<Queue>, reply_size: &Arc<ReplySize>) {
        let Some(running) = self.current.take() else {
            return;
        };
        let Some((_, mut slot)) = self.slot.take() else {
            return;
        };
        let released = self
            .released
            .add(running.encoder.call_id, running.context.clone());

        let request_bytes = running.request_bytes;
        let must_charge = request_bytes > MAX_UNCHARGED_BYTES || self.running >= self.limit.base();
        let charge = must_charge
            .then(|| Reservation::new(self.intake.account(), request_bytes + HANDLER_BYTES));
        let mut reserved = queue.budget().charge_expected(reply_size);

        self.releases += 1;
        if self.releases == SEVERAL_RELEASES {
            queue.expect_several_replies();
        }

        let queue = Arc::clone(queue);
        let reply_size = Arc::clone(reply_size);
        let warnings = Arc::clone(self.slow_polls.warnings());
        self.running += 1;
        tokio::spawn(delayable(async move {
            let handler = run(&mut slot, &running, &warnings);
            let (answer, bytes) = reply_size
                .observe(handler, |answer| answer.as_slice().len(), &mut reserved)
                .await;
            drop(slot);

            match queue.budget().admit(bytes, reserved) {
                Ok(()) => running.answer(&answer, &queue),
                Err(status) => running.encoder.refuse(&status, &queue),
            }

            // The stream may end once the handler no longer counts, so the answer is queued first.
            drop(charge);
            drop(released);
        }));
    }

    /// Cancels the client's calls with this id.
    pub(super) fn cancel(&mut self, call_id: u64) {
        if let Some(running) = &self.current
            && running.encoder.call_id == call_id
        {
            running.context.cancel();
        }
        self.released.cancel(call_id);
        self.backlog.cancel(call_id);
    }

    /// Disconnects the contexts of all running handlers, and drops the backlog.
    pub(super) fn disconnect(&mut self, orphans: &Orphans, has_departed: bool) {
        self.backlog = Backlog::default();
        if let Ordering::Waiting(_) = self.ordering {
            self.ordering = Ordering::Free;
        }
        self.intake.credit = None;
        self.reply_room = None;
        self.charge(0);

        self.released.disconnect(orphans, has_departed);
        if let Some(running) = &self.current {
            running.context.disconnect(orphans, has_departed);
        }
    }

    /// Waits for the handlers that still run after the stream has ended.
    pub(super) async fn join(self) {
        match (self.current, self.slot) {
            (Some(running), Some((_, slot))) => {
                finish(slot, running, self.ordering, self.slow_polls.warnings()).await
            }
            _ => drop(self.ordering),
        }

        // An error reports the panic of one task, and others may still be running.
        while poll_fn(|cx| self.released.poll_fewer(1, cx)).await.is_err() {}
    }
}

/// Returns whether the call is not a reply stream, which may be endless.
fn has_single_answer(context: &Context) -> bool {
    !context.method().streams_replies()
}

/// Runs a handler to completion, and returns the call's final message.
///
/// An `async fn` would be larger, and spawning a task copies its future several times.
fn run(
    slot: &mut HandlerSlot,
    running: &RunningHandler,
    warnings: &WarningLimits,
) -> impl Future<Output = GrpcFrame> {
    poll_fn(move |cx| {
        let mut answer = GrpcFrame::default();
        ready!(timed_poll(warnings, running.encoder.method, || {
            slot.poll(cx, &running.context, &running.encoder, &mut answer)
        }));
        Poll::Ready(answer)
    })
}

/// Runs the current handler of a closed stream to completion. Holds `ordering` until the handler
/// returns or is released.
async fn finish(
    mut slot: HandlerSlot,
    running: RunningHandler,
    ordering: Ordering,
    warnings: &WarningLimits,
) {
    let released = poll_fn(|cx| running.context.poll_released(cx));
    let mut handler = pin!(run(&mut slot, &running, warnings));
    tokio::select! {
        biased;
        _ = &mut handler => return,
        () = released => {}
    }

    drop(ordering);
    // The stream is closed, so the reply is discarded.
    handler.await;
}
