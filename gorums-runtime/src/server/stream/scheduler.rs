//! Starts the handlers of one stream in order, and polls the released ones.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{self, Poll, Waker};

use futures::future::BoxFuture;
use tonic::Status;

use super::backlog::Backlog;
use super::dispatch::{Call, HandlerSlot};
use super::head_of_line::BlockingDetector;
use super::ordering::OrderingGuard;
use super::overload::BacklogOverload;
use crate::client::nested::BlockingCall;
use crate::observe::metrics::HandlerBurst;
use crate::rpc::MethodDescriptor;
use crate::server::handler::{Context, ReplyEncoder, SlowPollDetector, reply, timed_poll};
use crate::server::limits::{Orphans, Reservation, StreamLimits};
use crate::util::{Mutex, Panicked, catch_panic, delayable};
use crate::wire::{GrpcFrame, Queue};

/// The queued requests and running handlers of one stream.
#[derive(Default)]
pub(super) struct Scheduler {
    pub(super) backlog: Backlog,
    pub(super) overload: BacklogOverload,
    /// The call in the dispatch slot. The next request waits until its handler returns or is released.
    current: Option<RunningHandler>,
    blocking: BlockingDetector,
    pub(super) slow_polls: SlowPollDetector,
    /// The current handler and its method index. Kept for the next call, which usually has the same method.
    slot: Option<(usize, Pin<Box<dyn HandlerSlot>>)>,
    /// Reusable buffer for encoding replies.
    reply: GrpcFrame,
    /// Reusable allocation for the next call's context.
    pub(super) spare_context: Option<Context>,
    released: ReleasedHandlers,
    /// An upper bound on `released.len()`. Handlers end on other threads, and the decisions to wait and to be woken
    /// must be based on the same count.
    running: usize,
    /// Pending while an older stream of the client has requests to start. Requests wait in the backlog meanwhile.
    pending_ordering: Option<BoxFuture<'static, OrderingGuard>>,
    /// Held while this stream may start handlers. Only named clients have one.
    ordering: Option<OrderingGuard>,
    /// The index of the method that the last request called.
    pub(super) last_method: usize,
    /// Whether the client has sent its last request. It may still reply to reverse calls.
    pub(super) is_last: bool,
    /// Whether the client has sent a barrier after its last one-way message, as it does at its shutdown.
    pub(super) is_flushed: bool,
    /// Whether the client has half-closed the stream.
    pub(super) closed: bool,
    /// Whether new requests are rejected. The stream is still read, for cancellations and replies to reverse calls.
    pub(super) is_rejecting: bool,
    /// Whether the reply queue was full at the last check. Requests wait in the backlog meanwhile.
    is_queue_full: bool,
    /// Whether a request was rejected while the reply queue was full. Reading pauses then, because rejections bypass the
    /// backlog and would grow the queue without bound.
    is_read_paused: bool,
    pub(super) burst: HandlerBurst,
    /// The backlog length last reported to the metrics.
    pub(super) reported_backlog: usize,
}

/// A call whose handler has started.
struct RunningHandler {
    encoder: ReplyEncoder,
    context: Context,
}

impl RunningHandler {
    /// Polls a handler that is blocking the stream, in a scope that lets its nested calls detect a self-deadlock.
    #[cold]
    fn poll_blocking<T>(&self, poll: impl FnOnce() -> T) -> T {
        match self.context.peer() {
            Some(caller) => BlockingCall {
                caller,
                number: self.encoder.number,
            }
            .poll(poll),
            None => poll(),
        }
    }

    /// Enqueues the call's final message, unless it is empty or the call was cancelled. Fails if the queue cannot even
    /// take an error reply.
    #[inline]
    fn answer(&self, answer: &GrpcFrame, queue: &Queue) -> Result<(), Status> {
        if answer.as_slice().is_empty() || self.context.is_abandoned() {
            return Ok(());
        }
        reply(queue, answer, self.encoder.reply_to())
            .or_else(|status| self.encoder.refuse(&status, queue))
    }
}

impl Scheduler {
    /// Creates an idle scheduler whose backlog is charged to `reservation`.
    pub(super) fn new(limits: StreamLimits, reservation: Reservation) -> Self {
        Self {
            backlog: Backlog::new(limits, reservation),
            ..Self::default()
        }
    }

    /// Starts no handler until `ordering` completes.
    pub(super) fn wait_for_ordering(&mut self, ordering: BoxFuture<'static, OrderingGuard>) {
        self.pending_ordering = Some(ordering);
    }

    /// Catches up with other tasks: released handlers and the client's older streams.
    #[inline]
    pub(super) fn refresh(&mut self, cx: &mut task::Context<'_>) {
        self.running = self.released.len();
        if let Some(pending_ordering) = &mut self.pending_ordering
            && let Poll::Ready(ordering) = pending_ordering.as_mut().poll(cx)
        {
            (self.ordering, self.pending_ordering) = (Some(ordering), None);
        }
    }

    /// Starts `call` in the dispatch slot. `index` identifies its method. After a panic, the slot stays free.
    #[inline]
    pub(super) fn start(
        &mut self,
        index: usize,
        make_handler: impl FnOnce() -> Pin<Box<dyn HandlerSlot>>,
        call: Call<'_>,
    ) -> Result<(), Panicked> {
        let (encoder, context) = (call.encoder, call.context.clone());
        let last = self.slot.take().filter(|(of, _)| *of == index);
        catch_panic(|| {
            let (_, slot) = self
                .slot
                .insert(last.unwrap_or_else(|| (index, make_handler())));
            slot.as_mut().start(call);
        })
        .inspect_err(|_| self.slot = None)?;
        self.current = Some(RunningHandler { encoder, context });
        self.blocking.reset();
        Ok(())
    }

    /// Polls the handler in the dispatch slot, and enqueues its reply. Returns `Ready` when the slot becomes free.
    #[inline]
    pub(super) fn poll_handlers(
        &mut self,
        queue: &Arc<Queue>,
        cx: &mut task::Context<'_>,
    ) -> Poll<Result<(), Status>> {
        if let Some(running) = &self.current
            && let Some((_, slot)) = &mut self.slot
        {
            let (slot, answer) = (slot.as_mut(), &mut self.reply);
            let polled = if self.blocking.is_reported() {
                running.poll_blocking(|| slot.poll(cx, answer))
            } else {
                slot.poll(cx, answer)
            };
            self.slow_polls.record(running.context.method());
            if polled.is_ready() {
                let sent = running.answer(answer, queue);
                answer.clear();
                let context = self.current.take().map(|running| running.context);
                self.spare_context = context.and_then(Context::recycle);
                return Poll::Ready(sent);
            }
            let may_release = self.running + 1 < self.backlog.max_handlers();
            if may_release && running.context.poll_released(cx).is_ready() {
                self.release(queue);
                return Poll::Ready(Ok(()));
            }
        } else {
            self.overload.finish();
        }
        Poll::Pending
    }

    /// Returns `Ready` when enough released handlers have finished to unblock the stream. Fails if one of them could
    /// not enqueue even an error reply.
    pub(super) fn poll_released(&self, cx: &task::Context<'_>) -> Poll<Result<(), Status>> {
        let current = usize::from(self.current.is_some());
        let max = self.backlog.max_handlers().saturating_sub(current);
        let awaited = match self.running {
            running if running >= max => max,
            1.. if self.closed || self.is_rejecting => 1,
            _ => 0,
        };
        self.released.poll_fewer(awaited, cx)
    }

    /// Checks for head-of-line blocking. If the client should be notified, returns the blocking call's number and
    /// method, and the handler limit if that is the cause.
    #[inline]
    pub(super) fn check_blocking(
        &mut self,
        cx: &mut task::Context<'_>,
    ) -> Option<(u64, &'static MethodDescriptor, Option<usize>)> {
        let waiting = self.backlog.len();
        let current = self.current.as_ref().filter(|_| waiting > 0);
        let holder = current.map(|running| &running.context);
        let should_notify = self.blocking.check(holder, waiting, cx);
        let running = current.filter(|_| should_notify)?;
        let is_released = running.context.poll_released(cx).is_ready();
        let limit = is_released.then(|| self.backlog.max_handlers());
        Some((running.encoder.number, running.context.method(), limit))
    }

    /// Checks the capacity of the reply queue. If it is full, the task is woken when that changes.
    #[inline]
    pub(super) fn check_capacity(&mut self, queue: &Queue, cx: &mut task::Context<'_>) {
        self.is_queue_full = queue.poll_capacity(cx).is_pending();
        self.is_read_paused &= self.is_queue_full;
    }

    /// Records that a request was rejected without passing through the backlog.
    pub(super) fn record_rejection(&mut self) {
        self.is_read_paused = self.is_queue_full;
    }

    /// Returns whether to read another message. A full reply queue does not prevent this, because the message may be a
    /// cancellation that frees it.
    #[inline]
    pub(super) fn can_read(&mut self) -> bool {
        !self.closed && !self.is_read_paused && self.backlog.ensure_capacity()
    }

    /// Returns whether another handler may start.
    #[inline]
    pub(super) fn can_start(&self) -> bool {
        self.current.is_none()
            && !self.is_queue_full
            && self.pending_ordering.is_none()
            && self.running < self.backlog.max_handlers()
    }

    /// Returns whether all requests are handled and no more will be accepted.
    #[inline]
    pub(super) fn is_done(&self) -> bool {
        (self.closed || self.is_rejecting)
            && self.current.is_none()
            && self.backlog.is_empty()
            && self.running == 0
    }

    /// Returns whether any request is queued or running, apart from running reply streams.
    pub(super) fn is_busy(&self) -> bool {
        let released = self.released.0.state.lock();
        let current = self.current.iter().map(|running| &running.context);
        let mut running = current.chain(released.contexts.values());
        !self.backlog.is_empty() || running.any(|it| !it.method().streams_replies())
    }

    /// Releases the ordering guard to the client's next stream, if this one has no more requests to start.
    #[inline]
    pub(super) fn release_ordering(&mut self) {
        let is_last = self.closed || self.is_last || self.is_rejecting;
        if is_last && self.current.is_none() && self.backlog.is_empty() {
            self.ordering = None;
        }
    }

    /// Moves the current handler to its own task, which frees the dispatch slot.
    fn release(&mut self, queue: &Arc<Queue>) {
        if let (Some(running), Some((_, slot))) = (self.current.take(), self.slot.take()) {
            let (number, queue) = (running.encoder.number, Arc::clone(queue));
            let released = self.released.add(number, running.context.clone());
            self.running += 1;
            tokio::spawn(delayable(async move {
                let answer = run(slot, running.context.method()).await;
                released.end(running.answer(&answer, &queue));
            }));
        }
    }

    /// Cancels the client's calls with this number.
    pub(super) fn cancel(&mut self, number: u64) {
        let current = self.current.as_ref();
        if let Some(running) = current.filter(|running| running.encoder.number == number) {
            running.context.cancel();
        }
        self.released.cancel(number);
        self.backlog.cancel(number);
    }

    /// Disconnects the contexts of all running handlers, and drops the backlog.
    pub(super) fn disconnect(&mut self, orphans: &Orphans, has_departed: bool) {
        (self.backlog, self.pending_ordering) = Default::default();
        self.released.disconnect(orphans, has_departed);
        if let Some(running) = &self.current {
            running.context.disconnect(orphans, has_departed);
        }
    }

    /// Waits for the handlers that still run after the stream has ended.
    pub(super) async fn join(self) {
        match (self.current, self.slot) {
            (Some(running), Some((_, slot))) => finish(slot, running.context, self.ordering).await,
            _ => drop(self.ordering),
        }
        while poll_fn(|cx| self.released.poll_fewer(1, cx)).await.is_err() {}
    }
}

/// Runs a handler to completion, and returns the call's final message.
async fn run(mut slot: Pin<Box<dyn HandlerSlot>>, method: &MethodDescriptor) -> GrpcFrame {
    let mut answer = GrpcFrame::default();
    poll_fn(|cx| timed_poll(method, || slot.as_mut().poll(cx, &mut answer))).await;
    answer
}

/// Runs the current handler of a closed stream to completion. Holds `ordering` until the handler returns or is
/// released.
async fn finish(
    slot: Pin<Box<dyn HandlerSlot>>,
    context: Context,
    ordering: Option<OrderingGuard>,
) {
    let released = poll_fn(|cx| context.poll_released(cx));
    let mut slot = pin!(run(slot, context.method()));
    tokio::select! {
        biased;
        _ = &mut slot => return,
        () = released => {}
    }
    drop(ordering);
    // The stream is closed, so the reply is discarded.
    slot.await;
}

/// A stream's released handlers, each in its own task. They wake the stream only when it is waiting for them.
#[derive(Default)]
struct ReleasedHandlers(Arc<Shared>);

#[derive(Default)]
struct Shared {
    /// The number of running handlers, modified only under the lock. A handler that failed to reply counts until the
    /// stream has seen the failure, so that the stream cannot end with OK.
    running: AtomicUsize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The contexts of the handlers that are not cancelled yet.
    contexts: BTreeMap<HandlerId, Context>,
    next: u64,
    /// The error that ends the stream, if a handler could not enqueue its reply.
    failure: Option<Status>,
    stream: Option<Waker>,
    /// The stream is woken when fewer than this many handlers are running.
    awaited: usize,
}

/// A call number and a unique sequence number. The client chooses call numbers, so they may repeat.
type HandlerId = (u64, u64);

/// Guard that counts a released handler as running.
struct ReleasedHandler {
    shared: Arc<Shared>,
    id: HandlerId,
    /// The result of enqueueing the reply, once the handler has finished.
    sent: Option<Result<(), Status>>,
}

impl ReleasedHandlers {
    #[inline]
    fn len(&self) -> usize {
        self.0.running.load(Ordering::Acquire)
    }

    /// Adds the handler of the call with this number.
    fn add(&self, number: u64, context: Context) -> ReleasedHandler {
        let mut state = self.0.state.lock();
        let id = (number, state.next);
        state.next += 1;
        state.contexts.insert(id, context);
        self.0.running.fetch_add(1, Ordering::Release);
        ReleasedHandler {
            shared: Arc::clone(&self.0),
            id,
            sent: None,
        }
    }

    /// Cancels the handlers of all calls with this number, and forgets them, so that repeated cancellations cost
    /// nothing.
    fn cancel(&self, number: u64) {
        let mut state = self.0.state.lock();
        let ids: Vec<HandlerId> = state
            .contexts
            .range((number, 0)..=(number, u64::MAX))
            .map(|(id, _)| *id)
            .collect();
        let contexts = ids.iter().filter_map(|id| state.contexts.remove(id));
        let contexts: Vec<Context> = contexts.collect();
        drop(state);
        contexts.iter().for_each(Context::cancel);
    }

    /// Disconnects the contexts of all handlers.
    fn disconnect(&self, orphans: &Orphans, has_departed: bool) {
        let contexts = std::mem::take(&mut self.0.state.lock().contexts);
        for context in contexts.values() {
            context.disconnect(orphans, has_departed);
        }
    }

    /// Returns `Ready` when fewer than `max` handlers are running, or with an error when one could not enqueue its
    /// reply. With a `max` of 0, it waits only for an error.
    fn poll_fewer(&self, max: usize, cx: &task::Context<'_>) -> Poll<Result<(), Status>> {
        let mut state = self.0.state.lock();
        if let Some(failure) = state.failure.take() {
            self.0.running.fetch_sub(1, Ordering::Release);
            return Poll::Ready(Err(failure));
        }
        if self.len() < max {
            return Poll::Ready(Ok(()));
        }
        state.awaited = max;
        match &mut state.stream {
            Some(stream) => stream.clone_from(cx.waker()),
            None => state.stream = Some(cx.waker().clone()),
        }
        Poll::Pending
    }
}

impl ReleasedHandler {
    /// Finishes the handler with the result of enqueueing its reply.
    fn end(mut self, sent: Result<(), Status>) {
        self.sent = Some(sent);
    }
}

impl Drop for ReleasedHandler {
    fn drop(&mut self) {
        let failure = match self.sent.take() {
            Some(sent) => sent.err(),
            None if std::thread::panicking() => {
                Some(Status::internal("a handler's reply panicked"))
            }
            // The runtime is shutting down.
            None => None,
        };
        let mut state = self.shared.state.lock();
        let context = state.contexts.remove(&self.id);
        // One failure is enough to end the stream.
        let failure = failure.filter(|_| state.failure.is_none());
        let is_awaited = match failure {
            None => self.shared.running.fetch_sub(1, Ordering::Release) <= state.awaited,
            Some(_) => {
                state.failure = failure;
                true
            }
        };
        let stream = state.stream.take_if(|_| is_awaited);
        drop(state);
        // Dropped outside the lock, because request extensions may have user-defined destructors.
        drop(context);
        if let Some(stream) = stream {
            stream.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::task::Wake;

    use tonic::{Code, Request};

    use super::*;
    use crate::observe::metrics::HandlerMeter;
    use crate::server::handler::UNKNOWN;

    /// Counts how often a task is woken.
    #[derive(Default)]
    struct Woken(AtomicUsize);

    impl Wake for Woken {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    impl Woken {
        fn count(&self) -> usize {
            self.0.load(Ordering::Relaxed)
        }
    }

    fn add(handlers: &ReleasedHandlers, number: u64) -> ReleasedHandler {
        let request = Request::new(());
        let (context, ()) = Context::of(&UNKNOWN, request, None, None, &HandlerMeter::default());
        handlers.add(number, context)
    }

    #[test]
    fn stream_is_woken_only_below_awaited_handler_count() {
        let (handlers, woken) = (ReleasedHandlers::default(), Arc::<Woken>::default());
        let waker = Waker::from(Arc::clone(&woken));
        let cx = task::Context::from_waker(&waker);
        let [first, second, third, _fourth] = [1, 2, 3, 4].map(|number| add(&handlers, number));
        assert!(handlers.poll_fewer(0, &cx).is_pending());
        first.end(Ok(()));
        assert_eq!((handlers.len(), woken.count()), (3, 0));
        assert!(handlers.poll_fewer(2, &cx).is_pending());
        second.end(Ok(()));
        assert_eq!((handlers.len(), woken.count()), (2, 0));
        third.end(Ok(()));
        assert_eq!((handlers.len(), woken.count()), (1, 1));
        assert!(matches!(handlers.poll_fewer(2, &cx), Poll::Ready(Ok(()))));
    }

    #[test]
    fn failed_handler_counts_until_stream_sees_the_failure() {
        let handlers = ReleasedHandlers::default();
        add(&handlers, 1).end(Err(Status::resource_exhausted("no room")));
        assert_eq!(handlers.len(), 1);
        let seen = handlers.poll_fewer(0, &task::Context::from_waker(Waker::noop()));
        let Poll::Ready(Err(status)) = seen else {
            panic!("the stream has to end: {seen:?}");
        };
        assert_eq!(status.code(), Code::ResourceExhausted);
    }
}
