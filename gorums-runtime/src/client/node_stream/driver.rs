//! The task that opens and runs the streams to one node.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, MutexGuard};
use std::task::Poll;
use std::time::Duration;

use tokio::sync::{Notify, SetOnce};
use tokio::task::yield_now;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDrop;
use tonic::Status;

use super::barrier::Barrier;
use super::call_ids::CallIds;
use super::draining::DrainMode;
use super::failures::{BackoffAction, Failures, StreamEnd};
use super::head_of_line::BlockedNotice;
use super::open::{OpenedStream, Opener};
use super::reader::Reader;
use super::reverse::{ReverseCalls, ReverseService};
use super::shared_state::SharedState;
use super::state::{Interrupted, NeedsOpen, StreamState};
use super::stragglers::TimerChange;
use crate::client::node_state::NodeInfo;
use crate::client::options::StragglerPolicy;
use crate::net::channel::Channels;
use crate::net::dial::Backoff;
use crate::observe::telemetry;
use crate::rpc::status::{bounded, could_not_connect};
use crate::rpc::{Deadline, NodeId, claimed_id};
use crate::util::{Flag, Mutex, emit, until};
use crate::wire::{CallId, Capacity, QueueBody, ReverseBody, StreamNumber, Support};

/// The time after which a stream without response headers counts as connected.
pub(super) const ASSUME_ACCEPTED_AFTER: Duration = Duration::from_millis(250);

/// The minimum time between two streams that follow a GOAWAY. The old stream carries the calls
/// meanwhile.
const MIN_DRAIN_INTERVAL: Duration = Duration::from_millis(50);

/// Opens the streams to one node, delivers their replies, and fails their calls when they break.
pub(super) struct Driver {
    pub(super) info: Arc<NodeInfo>,
    pub(super) call_ids: CallIds,
    pub(super) state: Arc<SharedState>,
    pub(super) failures: Failures,
    pub(super) blocked: BlockedNotice,
    pub(super) opener: Opener,
    /// Notified when a new straggler expires before the current timer.
    earlier: Notify,
    options: StreamOptions,
    /// Whether this is the default lane, which determines the node's connectivity.
    is_default_lane: bool,
    pub(super) fallback: Option<Fallback>,
    /// The latest stream whose end left no message behind.
    pub(super) emptied: Mutex<Option<StreamNumber>>,
    /// The earliest time at which the next stream may start to drain.
    next_drain: Mutex<Option<Instant>>,
    /// Set when the first stream has been accepted, or has failed.
    first_outcome: SetOnce<()>,
    /// Set from the node's acceptance of a stream until the lane has no stream.
    is_connected: Flag,
    /// Notified when a stream has ended.
    ended: Notify,
    /// Notified when one-way messages may have been confirmed or lost.
    pub(super) settled: Notify,
    /// Notified when the node's address changes, which invalidates its streams and back-off.
    pub(super) moved: Notify,
    /// Notified when the back-off is cut short.
    pub(super) backoff_skipped: Notify,
}

/// A named lane's access to the stream of the default lane. Its methods are in
/// `lane_fallback.rs`, which imports this module.
pub(super) struct Fallback {
    pub(super) default: Arc<Driver>,
    /// The latest default stream that may carry messages of the lane. Locked while a message is
    /// sent, cancelled or moved, so that these do not overlap.
    pub(super) last_used: Mutex<Option<StreamNumber>>,
}

impl Driver {
    /// Creates the driver of a node's default lane.
    pub(super) fn new(
        info: Arc<NodeInfo>,
        opener: Opener,
        call_ids: CallIds,
        options: StreamOptions,
    ) -> Self {
        let state = StreamState::new(options.queue, options.stragglers, call_ids.streams().next());
        let failures = Failures::new(options.backoff);

        Self {
            opener,
            options,
            is_default_lane: true,
            fallback: None,
            state: Arc::new(SharedState::new(info.id, state)),
            info,
            call_ids,
            failures,
            blocked: BlockedNotice::default(),
            earlier: Notify::new(),
            emptied: Mutex::default(),
            next_drain: Mutex::default(),
            first_outcome: SetOnce::new(),
            is_connected: Flag::default(),
            ended: Notify::new(),
            settled: Notify::new(),
            moved: Notify::new(),
            backoff_skipped: Notify::new(),
        }
    }

    /// Creates the driver of a named lane to the same node.
    pub(super) fn new_lane(self: &Arc<Self>, channels: Channels) -> Self {
        let sends_node_id = matches!(claimed_id(&self.info.options.metadata), Ok(Some(_)));
        let opener = self.opener.new_lane(channels, sends_node_id);
        let options = StreamOptions {
            reverse: None,
            ..self.options
        };

        let mut lane = Self::new(
            Arc::clone(&self.info),
            opener,
            self.call_ids.clone(),
            options,
        );
        lane.is_default_lane = false;
        lane.fallback = sends_node_id.then(|| Fallback::new(Arc::clone(self)));
        lane
    }

    /// Spawns the task of the current stream if `needs_open` is set.
    #[inline]
    pub(super) fn open_if(self: &Arc<Self>, needs_open: NeedsOpen) {
        if needs_open.0 {
            self.spawn_stream(None);
        }
    }

    /// Spawns the task of the current stream, which first waits for `barrier`.
    #[cold]
    fn spawn_stream(self: &Arc<Self>, barrier: Option<Barrier>) {
        let task = StreamTask {
            driver: Arc::clone(self),
            stream: self.state.lock().queue().stream(),
            has_ended: false,
        };
        self.info.tasks.spawn(task.run(barrier));
    }

    /// Opens the first stream, and waits until the node has accepted it or it has failed.
    pub(super) async fn connect(self: &Arc<Self>) {
        let needs_open = self.state.lock().begin();
        if let Some(needs_open) = needs_open {
            self.open_if(needs_open);
        }
        self.first_outcome.wait().await;
    }

    /// Reopens the stream, with back-off, whenever it ends. Returns once the queue is closed.
    pub(super) async fn keep_open(self: &Arc<Self>) {
        loop {
            let backoff = async {
                self.opener.channels.until_next_attempt().await;
                self.failures.until_next_attempt().await;
            };
            tokio::select! {
                biased;
                () = backoff => {}
                () = self.moved.notified() => continue,
                () = self.backoff_skipped.notified() => continue,
            }

            let Some(needs_open) = self.state.lock().begin() else {
                return;
            };
            self.open_if(needs_open);
            self.ended.notified().await;

            // During runtime shutdown every stream ends immediately, so nothing above yields.
            yield_now().await;
        }
    }

    /// Runs one stream, until it ends or the node moves.
    async fn run_until_moved(self: &Arc<Self>, stream: StreamNumber) -> StreamEnd {
        let end = until(self.moved.notified(), self.run(stream)).await;
        end.unwrap_or_else(|| {
            let status = Status::unavailable("the node has been given another address or header");
            StreamEnd::new(status, BackoffAction::None)
        })
    }

    /// Cancels a call at the node. Returns `true` if it was still unanswered.
    pub(super) fn cancel(&self, call_id: CallId) -> bool {
        let request = self.state.lock().cancel(call_id);
        request.is_some()
    }

    /// Turns a decided call into a straggler, and updates the expiry timer.
    #[inline]
    pub(super) fn detach(
        self: &Arc<Self>,
        call_id: CallId,
        deadline: Deadline,
        decided_at: Option<Instant>,
    ) {
        let mut state = self.state.lock();
        let timer = state.detach(call_id, deadline, decided_at);
        self.limit_stragglers(state);
        self.update_timer(timer);
    }

    /// Cancels and reports the oldest straggler if there are too many.
    #[inline]
    pub(super) fn limit_stragglers(&self, mut state: MutexGuard<'_, StreamState>) {
        let evicted = state.evict();
        drop(state);

        // A limit of 0 asks for every straggler to be cancelled.
        let policy = &self.options.stragglers;
        if let Some(request) = evicted
            && policy.limit > 0
        {
            self.info
                .fail_straggler(request.attempt(), policy.limit_exceeded());
        }
    }

    /// Applies a change to the stragglers' expiry timer.
    #[inline]
    pub(super) fn update_timer(self: &Arc<Self>, timer: TimerChange) {
        match timer {
            TimerChange::Same => {}
            TimerChange::Earlier => self.earlier.notify_one(),
            TimerChange::New => {
                let driver = Arc::clone(self);
                self.info
                    .tasks
                    .spawn(async move { driver.expire_stragglers().await });
            }
        }
    }

    /// Cancels and reports stragglers as they expire. Returns when no straggler has a deadline.
    async fn expire_stragglers(&self) {
        loop {
            let Some(timer) = self.state.lock().stragglers().timer else {
                return;
            };
            tokio::select! {
                biased;
                () = tokio::time::sleep_until(timer) => {}
                () = self.earlier.notified() => continue,
            }

            let expired = self.state.lock().expire(Instant::now());
            for (request, error) in expired {
                self.info.fail_straggler(request.attempt(), error);
            }
        }
    }

    /// Opens `stream`, and delivers the messages on it until it ends.
    async fn run(self: &Arc<Self>, stream: StreamNumber) -> StreamEnd {
        let follows = self.state.lock().has_draining();
        // A server that is short of memory stops reading a client that exceeds its credit, and then
        // misses the cancellations that would free the memory.
        self.state.lock().set_provisional_credit(stream, true);

        let goaway = self.opener.channels.goaway();
        let start = Instant::now();
        let body = QueueBody::new(Arc::clone(&self.state), stream);
        let (mut reverse, replies) = self.reverse_calls().unzip();

        let mut opening = pin!(async {
            match &self.fallback {
                Some(fallback) => fallback.open(self, body, stream, follows).await,
                None => self.opener.open(body, replies, stream, follows, None).await,
            }
        });
        let mut is_assumed_connected = false;
        let outcome = tokio::select! {
            biased;
            outcome = &mut opening => outcome,
            () = self.assume_accepted() => {
                self.state.lock().set_provisional_credit(stream, false);
                if self.is_default_lane {
                    self.info.connect();
                    is_assumed_connected = true;
                }
                opening.await
            }
        };
        let OpenedStream {
            messages,
            keepalive,
            own_keepalive,
            connection,
            carrier,
            server,
            support,
            drain_mode,
        } = match outcome {
            Ok(opened) => opened,
            Err(end) => return end,
        };

        if let Some(reverse) = &mut reverse {
            reverse.set_support(support);
        }
        let opened = self.record_acceptance(stream, support).unwrap_or(start);
        self.info.health.record_opening(opened - start);
        if let Some(carrier) = carrier {
            self.info.health.record_carrier(carrier);
        }
        if self.is_default_lane && !is_assumed_connected {
            self.info.connect();
        }
        self.is_connected.set();
        let _ = self.first_outcome.set(());

        let reverse = reverse.map(Arc::new);
        let goaway_notice = CancellationToken::new();
        let goaway = goaway_or_notice(goaway, goaway_notice.clone(), self.opener.channels.clone());
        let _drain_task =
            drain_mode.map(|mode| self.drain_on_goaway(goaway, stream, mode, reverse.clone()));

        let reader = Reader {
            driver: self,
            stream,
            messages,
            keepalive,
            own_keepalive,
            goaway_notice,
            connection,
            server,
            opened,
            reverse,
            replied: false,
            woken: Vec::new(),
        };
        reader.read().await
    }

    /// Enables the features that the node supports on `stream`. Returns when the stream started
    /// sending, if it has.
    fn record_acceptance(&self, stream: StreamNumber, support: Support) -> Option<Instant> {
        let mut state = self.state.lock();
        state.open(support.is_extended());
        state.set_provisional_credit(stream, false);

        if support >= Support::Credit {
            state.enable_credit(self.call_ids.direction());
        }
        if support >= Support::Receipts
            && let Some(one_way) = state.one_way_on(stream)
        {
            one_way.expect_receipts();
        }

        state.queue().opened()
    }

    /// Waits until the stream has been open long enough to assume that the node accepted it. Go
    /// servers send response headers only with their first reply. Never completes for a node that
    /// supports keepalives, since that sends headers immediately.
    async fn assume_accepted(&self) {
        if self.opener.sends_headers_early() {
            std::future::pending().await
        }

        loop {
            let opened = self.state.lock().queue().opened();
            if let Some(opened) = opened {
                return tokio::time::sleep_until(opened + ASSUME_ACCEPTED_AFTER).await;
            }
            tokio::time::sleep(ASSUME_ACCEPTED_AFTER).await;
        }
    }

    /// Opens the next stream for new calls when `goaway` completes. Half-closes `stream` once its
    /// calls have ended in both directions.
    fn drain_on_goaway(
        self: &Arc<Self>,
        goaway: impl Future<Output = ()> + Send + 'static,
        stream: StreamNumber,
        mode: DrainMode,
        reverse: Option<Arc<ReverseCalls>>,
    ) -> AbortOnDrop {
        let driver = Arc::clone(self);
        AbortOnDrop::new(self.info.tasks.spawn(async move {
            goaway.await;

            // A node that retires each connection at once must not cause a tight loop.
            let earliest = *driver.next_drain.lock();
            if let Some(earliest) = earliest
                && earliest > Instant::now()
            {
                tokio::time::sleep_until(earliest).await;
            }
            *driver.next_drain.lock() = Some(Instant::now() + MIN_DRAIN_INTERVAL);

            emit!(trace, node = %driver.info.id, "draining after GOAWAY");
            driver.start_drain(stream, mode);

            // The legacy protocol has no cancellations, and only a half-close marks the last
            // request.
            if !driver.info.options.is_legacy {
                poll_fn(|cx| match driver.state.lock().draining(stream) {
                    Some(draining) => draining.poll_idle(cx),
                    None => Poll::Ready(()),
                })
                .await;
                if let Some(reverse) = reverse {
                    reverse.drain().await;
                }
            }

            if let Some(draining) = driver.state.lock().draining(stream) {
                draining.queue.close();
            }
        }))
    }

    /// Moves new calls from `stream` to the next stream, and spawns that stream's task.
    fn start_drain(self: &Arc<Self>, stream: StreamNumber, mode: DrainMode) {
        let next = self.call_ids.streams().next();
        match mode {
            DrainMode::Marker => {
                let needs_open = self.state.lock().start_drain(stream, next);
                self.open_if(needs_open);
            }
            DrainMode::Barrier => {
                let call_id = self.call_ids.call();
                let Ok((barrier, frame, request)) = Barrier::new(call_id) else {
                    return;
                };

                let needs_open = self
                    .state
                    .lock()
                    .start_drain_with_barrier(stream, next, call_id, &frame, request);
                if needs_open.0 {
                    self.spawn_stream(Some(barrier));
                }
            }
        }
    }

    /// Creates the reverse call state of a new stream, and the body that carries the replies.
    fn reverse_calls(&self) -> Option<(ReverseCalls, ReverseBody)> {
        let service = self.options.reverse.clone()?;
        let (sender, replies) = ReverseBody::new();
        let calls = ReverseCalls::new(service, &self.info, self.options.queue, sender);
        Some((calls, replies))
    }

    /// Fails the calls on `stream`, which has ended. Messages enqueued from now on are for the next
    /// stream, which the caller may have to open.
    fn fail_stream(&self, end: &StreamEnd, stream: StreamNumber) -> NeedsOpen {
        // The end of a draining stream does not affect back-off or connectivity.
        let is_current = self.state.lock().queue().stream() == stream;
        if is_current {
            self.record_disconnect(end);
        }

        let mut state = self.state.lock();
        let Interrupted {
            requests,
            notifiers,
            one_way,
            needs_open,
        } = state.fail_stream(stream, self.call_ids.streams().next());

        // Under the lock, so that a shutdown sees each message as unconfirmed or as lost.
        self.info.record_loss(one_way as usize);
        drop(state);

        // Before the calls fail, since their callers may start the next stream at once.
        if self.state.lock().is_idle() {
            let mut emptied = self.emptied.lock();
            *emptied = emptied.max(Some(stream));
        }

        if is_current {
            self.opener.channels.suspect_bulk();
            if !requests.is_empty() || !notifiers.is_empty() || one_way > 0 {
                self.info.health.demote(None);
            }
        }

        for notifier in notifiers {
            notifier.complete(Err(end.status.clone()));
        }
        if one_way > 0 {
            self.info.report_loss(one_way as usize, &end.status);
        }
        for request in requests {
            match request.fail(&end.status) {
                Ok(Some(caller)) => caller.wake(),
                Ok(None) => {}
                Err(straggler) => {
                    self.info
                        .fail_attempt(straggler.attempt(), end.status.clone());
                }
            }
        }

        if is_current {
            // Not during the back-off, or each call would try a lane again.
            if !matches!(end.action, BackoffAction::None) || could_not_connect(&end.status) {
                self.opener.recheck_lane_support();
            }
            self.ended.notify_one();
        }
        self.settled.notify_waiters();
        needs_open
    }

    /// Updates the back-off and the node's connectivity after the current stream has ended.
    fn record_disconnect(&self, end: &StreamEnd) {
        let logs_superseded = self.failures.record(end);
        let reason = bounded(self.info.explain(end.status.clone()));

        if logs_superseded {
            let own_id = claimed_id(&self.info.options.metadata).ok().flatten();
            telemetry::claimed_again(own_id.map(NodeId::new), reason.message());
        }
        if self.is_default_lane {
            self.info.disconnect(&reason);
        }
        if self.is_connected.take() && !self.info.drain.has_begun() {
            self.opener.channels.report_lost_stream();
        }
        let _ = self.first_outcome.set(());
    }
}

/// Waits for a GOAWAY on the connection, or for the `notice` that a server sends inside a stream
/// that is direct or behind a proxy.
async fn goaway_or_notice(
    goaway: impl Future<Output = ()>,
    notice: CancellationToken,
    channels: Channels,
) {
    let is_notice = notice.run_until_cancelled(goaway).await.is_none();
    if is_notice {
        // On the same connection to the proxy, the next stream would queue behind this one's
        // replies.
        channels.disconnect();
    }
}

/// The task that runs one stream.
struct StreamTask {
    driver: Arc<Driver>,
    stream: StreamNumber,
    has_ended: bool,
}

impl StreamTask {
    async fn run(mut self, barrier: Option<Barrier>) {
        if let Some(barrier) = barrier {
            // After a failure, this stream opens as it would after any broken one.
            let _ = barrier.wait().await;
            self.driver.settled.notify_waiters();
        }

        let end = match self.driver.failures.check() {
            Ok(()) => self.driver.run_until_moved(self.stream).await,
            Err(status) => StreamEnd::new(status, BackoffAction::None),
        };
        self.has_ended = true;
        let needs_open = self.driver.fail_stream(&end, self.stream);
        self.driver.open_if(needs_open);
    }
}

impl Drop for StreamTask {
    fn drop(&mut self) {
        if !self.has_ended {
            // The manager was closed, or its runtime ended.
            let status = Status::unavailable("the manager is closed");
            let end = StreamEnd::new(status, BackoffAction::None);

            // The parked messages fail here too. A runtime that has ended would drop the task of
            // their stream inside `spawn`, and so recurse.
            while let NeedsOpen(true) = self.driver.fail_stream(&end, self.stream) {
                self.stream = self.driver.state.lock().queue().stream();
            }
        }
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        // The manager's count must outlive the node.
        self.call_ids.ignore(self.state.lock().late());
    }
}

/// The options of the stream to one node.
#[derive(Clone, Debug)]
pub(crate) struct StreamOptions {
    pub(crate) queue: Capacity,
    pub(crate) stragglers: StragglerPolicy,
    pub(crate) backoff: Backoff,
    /// The service for reverse calls, if this client accepts them.
    pub(crate) reverse: Option<ReverseService>,
}
