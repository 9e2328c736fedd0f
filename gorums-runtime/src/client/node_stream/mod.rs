//! The client's end of a node stream.
//!
//! Each lane of a node has one [`NodeStream`], which outlives the HTTP/2 streams that it opens:
//!
//! | Type | Owns | Runs in |
//! |---|---|---|
//! | [`StreamState`](state::StreamState) | the send queue, the credit and every unanswered [`Request`], and no I/O | any task, under the lock of [`SharedState`](shared_state::SharedState) |
//! | [`Driver`] | that state, the [`Opener`], and the back-off in [`Failures`](failures::Failures) | callers' tasks, to enqueue; the task of each HTTP/2 stream, to open it, deliver its replies and fail its requests |
//! | [`Reader`](reader::Reader) | the response body and the keepalives of one HTTP/2 stream | that stream's task |
//! | [`ReplyChannel`] | the unread events of one call, from all its nodes | readers' tasks, which push, and the call's task |
//!
//! # The path of a request
//!
//! 1. [`NodeStream::send`] locks the state, which records the request and enqueues its message. A
//!    full queue fails the request. [`NodeStream::send_or_wait`] *parks* it instead, for one-way
//!    calls and calls to one node, unless they are steps of `each`.
//! 2. The request body takes a batch with `StreamState::poll_take`, unless it must wait for
//!    credit. [`crate::wire`] describes the queue.
//! 3. `Reader::deliver_all` reads the reply, and `StreamState::answer` finds its request by call
//!    id. The request pushes the reply, still encoded, into its call's channel.
//! 4. The reader wakes the calls after a batch of replies, without the lock.
//!
//! A request ends exactly once: it is answered, cancelled, or lost with its stream. If its call is
//! decided first, [`NodeStream::detach`] takes away its channel. It then stays in the state until
//! its reply, the end of its stream, or an expiry or limit in [`stragglers`]. A one-way message has
//! no `Request`; the [`one_way_ledger`] counts it as confirmed or lost.
//!
//! # The states of an HTTP/2 stream
//!
//! ```text
//!           ┌──────────┐
//!           │   idle   │
//!           └────┬─────┘
//!                │ the first message, or `keep_open`
//!                ▼
//!           ┌──────────┐  the dial fails, or the node rejects the stream
//!           │ opening  ├───────────────────────────────────────────────┐
//!           └────┬─────┘                                               │
//!                │ response headers                                    │
//!                ▼                                                     │
//!           ┌──────────┐  the stream breaks, goes silent or is ended   │
//!           │   open   ├───────────────────────────────────────────────┤
//!           └────┬─────┘                                               │
//!                │ GOAWAY; the next stream starts                      │
//!                ▼                                                     ▼
//!           ┌──────────┐  the same, or its last call has ended    ┌──────────┐
//!           │ draining ├─────────────────────────────────────────►│  ended   │
//!           └──────────┘                                          └──────────┘
//! ```
//!
//! No enum holds these states. The send queue names the *current* stream, which is idle until
//! `is_started` is set. Earlier streams may still be [`draining`] beside it.
//!
//! * An **opening** stream already sends requests, because Go servers send their headers only with
//!   the first reply. Only a direct stream waits for them. Cancellations wait for the headers,
//!   which tell what the node supports. If the client sends a node id, a named lane holds its
//!   requests while the node's support for lanes is unknown; see [`lane_fallback`].
//! * A **draining** stream has passed its unsent messages to the next one, and
//!   [`DrainMode`](draining::DrainMode) keeps the two in order. The client half-closes it after its
//!   last call, or at once with `legacy_protocol`, and the node then ends it. If the node supports
//!   neither mode, streams do not drain.
//! * When a stream has **ended**, its requests fail, whether sent or queued. If it was the current
//!   one, the next stream takes its place and the parked messages. The end may start a back-off,
//!   during which new messages fail at once.
//!
//! A new address for the node, or the manager's close, also ends a stream. Dropping the
//! `NodeStream` half-closes the current one after its queued messages.
//!
//! # Reverse calls
//!
//! The reader passes a server's requests to [`reverse`], which runs a session for them. The server
//! sends them through a `NodeStream` of its own, whose [`ReverseStream`] replaces the dial, and
//! whose replies arrive through [`NodeStream::deliver`].

mod barrier;
mod call_ids;
mod call_map;
mod delivery;
mod draining;
mod driver;
mod failures;
mod final_status;
mod flush;
mod head_of_line;
mod keepalive;
mod lane_fallback;
mod one_way_ledger;
mod open;
mod reader;
mod reply_channel;
mod request;
mod reverse;
mod shared_state;
mod small_frames;
mod state;
mod stragglers;
mod unacked;

pub(crate) use call_ids::CallIds;
pub(crate) use driver::StreamOptions;
pub(crate) use open::ReverseStream;
pub(crate) use reply_channel::{Event, EventBatch, Reply, ReplyChannel};
pub(crate) use request::{Origin, Request};
pub(crate) use reverse::{ReverseServer, ReverseService, ReverseSession};

use std::iter;
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use tokio::time::Instant;
use tonic::Status;

use self::driver::Driver;
use self::open::{LaneSupport, Opener};
use self::request::BatchArrival;
use crate::client::nested::BlockingCall;
use crate::client::node_state::NodeInfo;
use crate::net::channel::Channels;
use crate::rpc::{Deadline, has_node_id};
use crate::util::{debug_fields, emit};
use crate::wire::{CallId, Control, GrpcFrame, StreamMessage};

/// The node stream to one node.
///
/// The first message opens the stream. If it breaks, the next message opens a new one.
pub(crate) struct NodeStream(Arc<Driver>);

impl NodeStream {
    /// Creates an unopened stream. If the node is a client of this process, requests travel on its
    /// reverse stream instead of a dialled connection.
    pub(crate) fn new(
        info: Arc<NodeInfo>,
        channels: Channels,
        reverse_stream: Option<ReverseStream>,
        call_ids: CallIds,
        options: StreamOptions,
    ) -> Self {
        let opener = Opener::new(channels, reverse_stream, Arc::clone(&info.options));
        let stream = Self(Arc::new(Driver::new(info, opener, call_ids, options)));

        let support = if stream.is_to_itself() {
            LaneSupport::Yes
        } else {
            LaneSupport::Unknown
        };
        stream.0.opener.set_lane_support(support);
        stream
    }

    /// Creates the stream of a named lane to the same node.
    pub(crate) fn new_lane(&self, channels: Channels) -> Self {
        Self(Arc::new(self.0.new_lane(channels)))
    }

    /// Returns `true` if the node is a client of this process.
    pub(crate) fn is_reverse(&self) -> bool {
        self.0.opener.is_reverse()
    }

    /// Runs `send` with the driver that carries new messages.
    #[inline]
    fn route<T>(&self, send: impl FnOnce(&Arc<Driver>) -> T) -> T {
        match &self.0.fallback {
            None => send(&self.0),
            Some(fallback) => fallback.route(&self.0, send),
        }
    }

    /// Returns the drivers that may hold an earlier message. Messages do not move between them
    /// while the iterator exists.
    #[inline]
    fn drivers(&self) -> impl Iterator<Item = &Arc<Driver>> {
        let fallback = self.0.fallback.as_ref();
        let guard = fallback.map(|fallback| fallback.last_used.lock());
        let drivers = iter::once(&self.0).chain(fallback.map(|fallback| &fallback.default));

        // The closure owns the guard, so the iterator holds the lock.
        drivers.inspect(move |_| {
            let _held = &guard;
        })
    }

    /// Delivers a reply that arrived on the reverse stream.
    pub(crate) fn deliver(&self, reply: &StreamMessage<'_>) {
        let state = self.0.state.lock();
        let stream = state.queue().stream();
        let opened = state.queue().opened();
        drop(state);

        if let Some(Control::Grant(grant)) = Control::from_callee(reply) {
            self.0.state.grant(stream, grant);
            return;
        }

        let at = Instant::now();
        let arrival = BatchArrival {
            opened: opened.unwrap_or(at),
            at,
            is_first: true,
            measures_each: false,
            server: None,
        };

        let mut woken = Vec::new();
        self.0.deliver(stream, reply, &arrival, &mut woken);
        woken.into_iter().for_each(Waker::wake);
    }

    /// Returns the call id allocator of the node's manager.
    pub(crate) fn call_ids(&self) -> &CallIds {
        &self.0.call_ids
    }

    /// Adds the ids of the calls awaiting a reply to `waiting`.
    pub(crate) fn add_waiting(&self, waiting: &mut impl Extend<CallId>) {
        waiting.extend(self.0.state.lock().waiting());
    }

    /// Returns the number of replies that arrived after their calls were decided.
    pub(crate) fn late_replies(&self) -> u64 {
        self.0.state.lock().late()
    }

    /// Opens the first stream, and waits until the node has accepted it or it has failed.
    pub(crate) async fn connect(&self) {
        self.0.connect().await;
    }

    /// Keeps the stream open, reconnecting as needed, until the node is closed.
    pub(crate) fn keep_open(&self) {
        let driver = Arc::clone(&self.0);
        let tasks = &self.0.info.tasks;
        tasks.spawn(async move { driver.keep_open().await });
    }

    /// Enqueues a message.
    ///
    /// # Errors
    ///
    /// Fails if the queue is full, or during the back-off after a failure to open the stream.
    #[inline(always)]
    pub(crate) fn send(&self, frame: &GrpcFrame, origin: Origin) -> Result<(), Status> {
        match &self.0.fallback {
            None => send(&self.0, frame, origin),
            Some(_) => self.route(|driver| send(driver, frame, origin)),
        }
    }

    /// Enqueues a message, or parks it until the queue has capacity. Returns `true` if it was
    /// enqueued immediately.
    ///
    /// # Errors
    ///
    /// Fails during the back-off after a failure to open the stream.
    pub(crate) fn send_or_wait(&self, frame: GrpcFrame, origin: Origin) -> Result<bool, Status> {
        self.route(|driver| {
            driver.failures.check()?;

            match driver.state.send(&frame, origin) {
                Ok(needs_open) => {
                    driver.open_if(needs_open);
                    Ok(true)
                }
                Err(origin) => {
                    emit!(trace, node = %driver.info.id, "parked behind the send queue");
                    let needs_open = driver.state.lock().park(frame, origin);
                    driver.open_if(needs_open);
                    Ok(false)
                }
            }
        })
    }

    /// Returns whether the node is known not to mark the ends of reply streams.
    pub(crate) fn omits_stream_ends(&self) -> bool {
        self.drivers()
            .any(|driver| driver.state.lock().lacks_extensions())
    }

    /// Returns the number of queued messages and their size in bytes.
    pub(crate) fn depth(&self) -> (usize, usize) {
        let state = self.0.state.lock();
        (state.queue().len(), state.queue().bytes())
    }

    /// Returns the number of stragglers, and when the oldest one's call was decided.
    #[cfg(feature = "metrics")]
    pub(crate) fn stragglers(&self) -> (usize, Option<Instant>) {
        let state = self.0.state.lock();
        (state.stragglers().len(), state.oldest_straggler())
    }

    /// Returns the number of stragglers that are ahead of a new request.
    pub(crate) fn straggler_count(&self) -> usize {
        self.route(|driver| driver.state.lock().stragglers().len())
    }

    /// Returns the number of replies to stragglers, on the stream that carries new requests.
    pub(crate) fn answered_stragglers(&self) -> u64 {
        self.route(|driver| driver.state.lock().late())
    }

    /// Makes the node's shutdown wait for the calls in flight.
    pub(crate) fn track_calls(&self) {
        let drain = &self.0.info.drain;
        self.0.state.lock().track_calls(|| drain.track_call());
    }

    /// Waits until the node has confirmed all one-way messages, or cannot do so.
    pub(crate) async fn flush(&self) {
        let had_unconfirmed = self.unconfirmed() > 0;
        self.0.flush().await;

        // The messages may have moved to the default stream since that was flushed.
        if had_unconfirmed && let Some(fallback) = &self.0.fallback {
            fallback.default.flush().await;
        }
    }

    /// Returns the number of one-way messages that the node has not confirmed.
    pub(crate) fn unconfirmed(&self) -> usize {
        let state = self.0.state.lock();
        state.unconfirmed() + state.unconfirmed_on_draining()
    }

    /// Returns how long the node has started none of its one-way messages, and their number.
    pub(crate) fn stall(&self) -> Option<(Duration, u64)> {
        self.0.state.lock().one_way().stall()
    }

    /// Returns the time from which the node is stuck, unless it makes progress. Returns `None` if it
    /// takes all requests.
    pub(crate) fn stuck_at(&self) -> Option<Instant> {
        self.route(|driver| {
            let stuck_at = driver.state.lock().queue().stuck.stuck_at()?;
            Some(driver.opener.channels.outflow().postpone(stuck_at))
        })
    }

    /// Returns whether the unanswered request of a call waits for capacity.
    pub(crate) fn is_parked(&self, call_id: CallId) -> bool {
        self.route(|driver| driver.state.lock().is_parked(call_id))
    }

    /// Removes a one-way message that has not been sent yet.
    pub(crate) fn cancel_one_way(&self, call_id: CallId) {
        for driver in self.drivers() {
            driver.state.lock().cancel_one_way(call_id);
        }
    }

    /// Returns the timeout error of a call sent at `sent`. It names the cause if the node reported
    /// head-of-line blocking.
    pub(crate) fn deadline_status(&self, call_id: CallId, sent: Instant) -> Status {
        let Some(blocker) = self.0.blocked.since(sent) else {
            return Deadline::exceeded();
        };

        let is_ahead = blocker.call_id != call_id.get();
        let exceeded = Deadline::exceeded();
        let prefix = exceeded.message();
        let message = match blocker.limit {
            Some(limit) if is_ahead => format!(
                "{prefix}: the node reached its limit of {limit} handlers per stream; make fewer calls at once, or raise its StreamLimits::handlers"
            ),
            None if is_ahead => format!(
                "{prefix}: the handler of an earlier call of {} blocked the node's stream; call ctx.release() in that handler, or reply sooner",
                blocker.method
            ),
            // A process that calls itself can deadlock on its own handler.
            None if self.is_to_itself() => format!(
                "{prefix}: the handler blocked other calls from this process to itself; if it made those calls, call ctx.release() first"
            ),
            _ => return exceeded,
        };
        Status::deadline_exceeded(message)
    }

    /// Returns `true` if the given handler of this process blocks a call sent to this node at
    /// `sent`. That is a self-deadlock, so the node must be this process.
    pub(crate) fn is_blocked_by(&self, handler: BlockingCall, sent: Instant) -> bool {
        if handler.caller != self.0.info.id || !self.is_to_itself() {
            return false;
        }

        self.0
            .blocked
            .since(sent)
            .is_some_and(|blocker| blocker.limit.is_none() && blocker.call_id == handler.call_id)
    }

    /// Returns `true` if the node is this process.
    fn is_to_itself(&self) -> bool {
        let info = &self.0.info;
        has_node_id(info.id, &info.options.metadata)
    }

    /// Ends the stream and resets the back-off after the node's address or the headers have
    /// changed.
    pub(crate) fn reset(&self) {
        self.0.failures.reset();
        self.0.opener.recheck_lane_support();
        self.0.moved.notify_waiters();
    }

    /// Skips the remaining back-off, because the node is known to be up.
    pub(crate) fn retry_now(&self) {
        self.0.opener.channels.retry_now();
        self.0.failures.retry_now();
        self.0.backoff_skipped.notify_waiters();
    }

    /// Turns a decided call into a straggler, unless the node has already answered.
    #[inline]
    pub(crate) fn detach(&self, call_id: CallId, deadline: Deadline, decided_at: Option<Instant>) {
        for driver in self.drivers() {
            driver.detach(call_id, deadline, decided_at);
        }
    }

    /// Turns the probe of a decided call into a straggler.
    pub(crate) fn detach_probe(&self, call_id: CallId, deadline: Deadline) {
        for driver in self.drivers() {
            driver.state.lock().mark_probe(call_id);
            driver.detach(call_id, deadline, None);
        }
    }

    /// Cancels the reply stream of a straggler as soon as the node has replied.
    pub(crate) fn cancel_after_reply(&self, call_id: CallId) {
        for driver in self.drivers() {
            driver.state.lock().cancel_after_reply(call_id);
        }
    }

    /// Cancels a call at the node. Returns `true` if it was still unanswered.
    pub(crate) fn cancel(&self, call_id: CallId) -> bool {
        self.drivers().any(|driver| driver.cancel(call_id))
    }
}

/// Enqueues a message on the stream of `driver`. See [`NodeStream::send`].
fn send(driver: &Arc<Driver>, frame: &GrpcFrame, origin: Origin) -> Result<(), Status> {
    driver.failures.check()?;
    let needs_open = driver.state.send(frame, origin).map_err(|_| queue_full())?;
    driver.open_if(needs_open);
    Ok(())
}

#[cold]
fn queue_full() -> Status {
    Status::resource_exhausted(
        "the queue of the node's stream is full; the node is not reading fast enough (queue_limit)",
    )
}

impl Drop for NodeStream {
    fn drop(&mut self) {
        self.0.state.lock().close();
    }
}

debug_fields!(NodeStream, |stream| (stream.0.info.id));

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::sync::mpsc;
    use std::task::{Context, Waker};
    use std::thread;
    use std::time::Duration;

    use tokio::runtime::Runtime;

    use crate::client::manager::Manager;

    #[test]
    fn keep_open_yields_during_runtime_shutdown() {
        let own = Runtime::new().expect("a runtime");
        let manager = Manager::builder().address("10.0.0.1:4000").connect_lazy();
        let manager = own.block_on(manager).expect("not connected yet");
        let node = manager.nodes().next().expect("a node");

        // Without its runtime, every stream ends immediately.
        drop(own);

        let (polled, each_poll) = mpsc::channel();
        thread::spawn(move || {
            let other = Runtime::new().expect("a runtime");
            let _other = other.enter();
            let mut kept_open = pin!(node.stream().0.keep_open());
            for _ in 0..3 {
                let mut cx = Context::from_waker(Waker::noop());
                let _ = kept_open.as_mut().poll(&mut cx);
            }
            polled.send(()).expect("the test waits");
        });

        let returned = each_poll.recv_timeout(Duration::from_secs(60));
        returned.expect("each poll returns, so that a runtime can cancel the task");
    }
}
