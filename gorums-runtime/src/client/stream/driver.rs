//! The task that opens and runs the streams to one node.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Poll, Waker};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::task::yield_now;
use tokio::time::Instant;
use tonic::Status;

use super::call_ids::{Numbers, Refusals};
use super::head_of_line::HeldTurn;
use super::open::{Carrier, OpenedStream, Opener};
use super::reader::Reader;
use super::reconnect::{Ending, Failures, Lesson};
use super::reverse::{ReverseCalls, ReverseService};
use super::shared_state::SharedPipeline;
use super::state::{Answer, Arrival, Broken, IsFirst, Pipeline, Request};
use crate::client::node_state::NodeInfo;
use crate::net::channel::Link;
use crate::net::dial::Backoff;
use crate::observe::telemetry;
use crate::rpc::status::bounded;
use crate::rpc::{Deadline, NodeId, claimed_id};
use crate::util::{AbortOnDrop, Seldom};
use crate::wire::{
    CallNumber, Capacity, HELD_TURN, KEEP_ALIVE, QueueBody, ReverseBody, StreamMessage,
    StreamNumber,
};

/// How long a node may go on to make calls on a stream that has retired: until it has the next one, and until its last call has
/// arrived.
const HANDOVER: Duration = Duration::from_secs(1);

/// How long a node may have a stream without an answer before it counts as connected.
const UNANSWERED: Duration = Duration::from_millis(250);

/// Opens the streams to one node, delivers the messages that arrive on them, and fails the calls on one that broke.
pub(super) struct Driver {
    pub(super) info: Arc<NodeInfo>,
    pub(super) numbers: Numbers,
    pub(super) pipeline: Arc<SharedPipeline>,
    pub(super) failures: Failures,
    pub(super) held_turn: HeldTurn,
    pub(super) opener: Opener,
    refusals: Refusals,
    /// Notified when a decided call has a deadline before the one that is waited for.
    pub(super) earlier: Notify,
    /// What serves the node's own calls, and how many may wait for it. `None` if it may make none.
    reverse: Option<(ReverseService, Capacity)>,
    /// Notified when a stream has ended.
    ended: Notify,
    /// Notified when a draining stream has ended.
    pub(super) drained: Notify,
    /// Notified when the node has moved: streams to where it was are of no use, and failures there say nothing.
    pub(super) moved: Notify,
    /// Notified when the next stream may be opened sooner than the back-off said.
    pub(super) hurried: Notify,
}

impl Driver {
    /// See [`NodeStream::new`](super::NodeStream::new).
    pub(super) fn new(
        info: Arc<NodeInfo>,
        link: Link,
        carrier: Option<Carrier>,
        numbers: Numbers,
        options: StreamOptions,
    ) -> Self {
        let StreamOptions {
            queue,
            stragglers,
            backoff,
            reverse,
        } = options;
        Self {
            opener: Opener::new(link, carrier, Arc::clone(&info.messages)),
            reverse: reverse.map(|service| (service, queue)),
            info,
            pipeline: Arc::new(SharedPipeline::new(Pipeline::new(
                queue,
                stragglers,
                numbers.streams().next(),
            ))),
            numbers,
            failures: Failures::new(backoff),
            held_turn: HeldTurn::default(),
            refusals: Refusals::default(),
            earlier: Notify::new(),
            ended: Notify::new(),
            drained: Notify::new(),
            moved: Notify::new(),
            hurried: Notify::new(),
        }
    }

    /// Starts a task that runs a stream, if there is a first message for it.
    pub(super) fn run_if(self: &Arc<Self>, is_first: IsFirst) {
        if is_first.0 {
            let task = StreamTask {
                driver: Arc::clone(self),
                stream: self.pipeline.lock().queue().stream(),
                has_ended: false,
            };
            self.info.tasks.spawn(task.run());
        }
    }

    /// Opens a stream as soon as the back-off allows, and another one whenever it has ended. Returns when the queue is
    /// closed.
    pub(super) async fn keep_open(self: &Arc<Self>) {
        loop {
            let wait = async {
                self.opener.until_next_attempt().await;
                self.failures.until_next_attempt().await;
            };
            tokio::select! {
                biased;
                () = wait => {}
                () = self.moved.notified() => continue,
                () = self.hurried.notified() => continue,
            }
            let Some(is_first) = self.pipeline.lock().begin() else {
                return;
            };
            self.run_if(is_first);
            self.ended.notified().await;
            // On a runtime that is ending, each stream ends at once, and nothing above would wait.
            yield_now().await;
        }
    }

    /// Runs one stream, until it ends or the node moves.
    async fn run_until_moved(self: &Arc<Self>, stream: StreamNumber) -> Ending {
        let mut moved = pin!(Seldom::new(self.moved.notified()));
        let mut run = pin!(self.run(stream));
        poll_fn(|cx| match moved.as_mut().poll(cx) {
            Poll::Ready(()) => {
                let status = Status::unavailable("the node has been given another address");
                Poll::Ready(Ending::new(status, Lesson::None))
            }
            Poll::Pending => run.as_mut().poll(cx),
        })
        .await
    }

    /// Withdraws a call from the node. Returns whether the node had yet to answer it.
    pub(super) fn cancel(&self, number: CallNumber) -> bool {
        let request = self.pipeline.lock().cancel(number);
        request.is_some()
    }

    /// Fails decided calls at their deadlines, and withdraws them from the node, until none is left that has one.
    pub(super) async fn fail_late_stragglers(&self) {
        loop {
            let Some(alarm) = self.pipeline.lock().stragglers().alarm else {
                return;
            };
            tokio::select! {
                biased;
                () = tokio::time::sleep_until(alarm) => {}
                () = self.earlier.notified() => continue,
            }
            let late = self.pipeline.lock().expire(Instant::now());
            for request in late {
                self.info.fail(request.made(), Deadline::exceeded());
            }
        }
    }

    /// Opens `stream`, and delivers the messages on it until it ends.
    async fn run(self: &Arc<Self>, stream: StreamNumber) -> Ending {
        let follows = self.pipeline.lock().has_retired();
        let retired = self.opener.retired();
        let start = Instant::now();
        let body = QueueBody::new(Arc::clone(&self.pipeline), stream);
        let (mut reverse, replies) = self.reverse_calls().unzip();
        let mut opening = pin!(self.opener.open(body, replies, stream, follows));
        let (opened, is_noted) = tokio::select! {
            biased;
            opened = &mut opening => (opened, false),
            () = self.until_taken() => {
                self.info.connection.open();
                (opening.await, true)
            }
        };
        let OpenedStream {
            messages,
            silence,
            server,
            is_extended,
            may_be_followed,
        } = match opened {
            Ok(opened) => opened,
            Err(ending) => return ending,
        };
        if let Some(reverse) = &mut reverse {
            reverse.agree(is_extended);
        }
        let opened = {
            let mut pipeline = self.pipeline.lock();
            pipeline.open(is_extended);
            pipeline.queue().opened().unwrap_or(start)
        };
        self.info.observations.open(opened - start);
        if !is_noted {
            self.info.connection.open();
        }
        let reverse = reverse.map(Arc::new);
        let _retiring = may_be_followed.then(|| self.retire_when(retired, stream, reverse.clone()));
        let reader = Reader {
            driver: self,
            stream,
            messages,
            silence,
            server,
            opened,
            reverse,
            replied: false,
            woken: Vec::new(),
        };
        reader.read().await
    }

    /// Waits until the node has had the stream for a while. Servers in Go have taken it then, and answer with their first
    /// message. Those that have promised to send something answer at once, or hang.
    async fn until_taken(&self) {
        if self.opener.expects_an_answer() {
            std::future::pending().await
        }
        let is_taken = || {
            let opened = self.pipeline.lock().queue().opened();
            opened.is_some_and(|opened| opened.elapsed() >= UNANSWERED)
        };
        while !is_taken() {
            tokio::time::sleep(UNANSWERED).await;
        }
    }

    /// Opens the next stream once the connection of `stream` is `retired`. New calls go there. `stream` is
    /// half-closed when its calls have ended in both directions.
    fn retire_when(
        self: &Arc<Self>,
        retired: impl Future<Output = ()> + Send + 'static,
        stream: StreamNumber,
        reverse: Option<Arc<ReverseCalls>>,
    ) -> AbortOnDrop {
        let driver = Arc::clone(self);
        AbortOnDrop(self.info.tasks.spawn(async move {
            retired.await;
            let next = driver.numbers.streams().next();
            let is_first = driver.pipeline.lock().retire(stream, next);
            driver.run_if(is_first);
            poll_fn(|cx| match driver.pipeline.lock().draining(stream) {
                Some(draining) => draining.poll_idle(cx),
                None => Poll::Ready(()),
            })
            .await;
            if let Some(reverse) = reverse {
                tokio::time::sleep(HANDOVER).await;
                reverse.drain().await;
            }
            if let Some(draining) = driver.pipeline.lock().draining(stream) {
                draining.queue.close();
            }
        }))
    }

    /// The calls that the node may make on the next stream, and the replies to them.
    fn reverse_calls(&self) -> Option<(ReverseCalls, ReverseBody)> {
        let (service, capacity) = self.reverse.clone()?;
        let (sender, replies) = ReverseBody::new();
        let node = self.info.id;
        Some((ReverseCalls::new(service, node, capacity, sender), replies))
    }

    /// Delivers a message of the node to its call, or observes it if no call waits for it. Adds the caller to wake to
    /// `woken`.
    #[inline]
    pub(super) fn deliver(
        &self,
        message: &StreamMessage<'_>,
        arrival: &Arrival,
        woken: &mut Vec<Waker>,
    ) {
        let answer = self.pipeline.lock().answer(message, arrival, woken);
        match answer {
            Answer::Only(request) => {
                if let Some(latency) = request.answer(message, arrival, woken) {
                    self.info.observations.measure(latency);
                }
            }
            Answer::Delivered => {}
            Answer::Late(request) => self.observe_late(&request, message, arrival),
            Answer::Unexpected => self.observe_unexpected(message, arrival),
        }
    }

    /// Records the answer to a call that was decided before.
    fn observe_late(&self, request: &Request, message: &StreamMessage<'_>, arrival: &Arrival) {
        if let Some(status) = message.failure() {
            self.info.fail(request.made(), status);
        } else if let Some(latency) = arrival.measured(request.made()) {
            if !request.streams_replies() {
                self.info.observations.measure(latency);
            }
            telemetry::replied(|| self.info.address(), || latency);
        }
    }

    /// Handles a message that answers no request in flight: one of the protocol itself, or the refusal of a one-way call.
    #[cold]
    fn observe_unexpected(&self, message: &StreamMessage<'_>, arrival: &Arrival) {
        if message.has(KEEP_ALIVE) {
            return;
        }
        if let Some(holder) = message.entries().value_of(HELD_TURN) {
            self.held_turn.note(holder, arrival.at);
            return;
        }
        self.numbers.ignore(1);
        let number = CallNumber::received(message.number());
        if let Some(index) = number.and_then(CallNumber::one_way_index)
            && let Some(status) = message.failure()
            && self.refusals.note(index, self.numbers.one_way_calls())
        {
            self.info.fail(arrival.at, status);
        }
    }

    /// Fails the calls on `stream`, which has ended. Messages enqueued from now on are for the next stream.
    fn break_off(self: &Arc<Self>, ending: &Ending, stream: StreamNumber) {
        // What becomes of a stream that was retired says nothing about the one that followed it.
        let is_current = self.pipeline.lock().queue().stream() == stream;
        if is_current {
            let is_reported = self.failures.learn(ending);
            let reason = bounded(self.info.explain(ending.status.clone()));
            if is_reported {
                let own = claimed_id(&self.info.messages.metadata).ok().flatten();
                telemetry::claimed_again(own.map(NodeId::new), reason.message());
            }
            self.info.connection.fail(&reason);
        }
        let Broken {
            requests,
            receipts,
            one_way,
            is_first,
        } = self
            .pipeline
            .lock()
            .break_off(stream, self.numbers.streams().next());
        for receipt in receipts {
            receipt.sign(Err(ending.status.clone()));
        }
        if one_way > 0 {
            self.info.report_loss(one_way as usize, &ending.status);
        }
        for request in requests {
            match request.fail(&ending.status) {
                Ok(reader) => reader.into_iter().for_each(Waker::wake),
                Err(decided) => drop(self.info.fail(decided.made(), ending.status.clone())),
            }
        }
        self.run_if(is_first);
        if is_current {
            self.ended.notify_one();
        } else {
            self.drained.notify_waiters();
        }
    }
}

/// The task that runs one stream.
struct StreamTask {
    driver: Arc<Driver>,
    stream: StreamNumber,
    has_ended: bool,
}

impl StreamTask {
    async fn run(mut self) {
        let ending = match self.driver.failures.check() {
            Ok(()) => self.driver.run_until_moved(self.stream).await,
            Err(status) => Ending::new(status, Lesson::None),
        };
        self.has_ended = true;
        self.driver.break_off(&ending, self.stream);
    }
}

impl Drop for StreamTask {
    fn drop(&mut self) {
        if !self.has_ended {
            // The manager was closed, or its runtime ended.
            let status = Status::unavailable("the manager is closed");
            let ending = Ending::new(status, Lesson::None);
            self.driver.break_off(&ending, self.stream);
        }
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        // The node is gone, and its manager still counts them.
        self.numbers.ignore(self.pipeline.lock().late());
    }
}

/// The options of the stream to one node.
#[derive(Clone, Debug)]
pub(crate) struct StreamOptions {
    /// How much the queue holds.
    pub(crate) queue: Capacity,
    /// How many decided calls may go on.
    pub(crate) stragglers: usize,
    pub(crate) backoff: Backoff,
    /// What serves the calls that the nodes make to this client. `None` if it accepts none.
    pub(crate) reverse: Option<ReverseService>,
}
