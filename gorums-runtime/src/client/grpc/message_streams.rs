//! The streaming multicasts to one node. Those of one method and group share a client-streaming
//! RPC, for as long as their metadata stays the same.

use std::sync::Arc;

use bytes::Bytes;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tonic::{Code, Status};

use super::headers::RequestHead;
use super::progress::{Progress, invalid_report};
use super::response::{replies, reply};
use super::waiting::{Waiting, WaitingBytes};
use crate::client::node_state::NodeInfo;
use crate::net::channel::Channels;
use crate::rpc::status::normalise;
use crate::rpc::{Deadline, STUCK_AFTER, SendNotifier};
use crate::util::Mutex;
use crate::wire::{CallId, Capacity, FAILURES, GrpcFrame, Queue, RpcStatus};

/// The number of streams kept open between calls. It stays below the 100 concurrent streams that
/// HTTP/2 recommends that servers allow, so that a new stream never waits for an idle one.
const MAX_OPEN_STREAMS: usize = 64;

/// The limit on all streams, including closed ones that the node has not answered yet.
const MAX_STREAMS: usize = 4096;

/// The number of streams from which a further one accepts no message before it starts. Callers then
/// feel backpressure before they reach [`MAX_STREAMS`].
const MAX_ACCEPTING_STREAMS: usize = MAX_STREAMS / 2;

/// The message streams to one node. Dropping it closes them; they still send their queued messages.
#[derive(Debug)]
pub(crate) struct MessageStreams {
    info: Arc<NodeInfo>,
    channels: Channels,
    /// The queue capacity of each stream. Beyond it, detached calls drop their messages.
    capacity: Capacity,
    waiting_bytes: WaitingBytes,
    /// Least recently used first.
    streams: Mutex<Vec<Arc<MessageStream>>>,
}

/// One client-streaming RPC.
#[derive(Debug)]
pub(crate) struct MessageStream {
    /// The head of the first message.
    head: Arc<RequestHead>,
    /// The messages that precede those in `queue`.
    waiting: Mutex<Waiting>,
    pub(crate) queue: Arc<Queue>,
    progress: Mutex<Progress>,
    /// When the node last reported on, or ended, this stream or a predecessor.
    reported_at: Arc<Mutex<Option<Instant>>>,
    ended: CancellationToken,
}

impl MessageStream {
    /// Returns the time from which the node is stuck for this stream, unless it makes progress.
    pub(crate) fn stuck_at(&self) -> Option<Instant> {
        let stuck_at = self.queue.stuck_at()?;
        let silent_at = self.reported_at.lock().map(|at| at + STUCK_AFTER);
        Some(stuck_at).max(silent_at)
    }

    fn record_report(&self) {
        *self.reported_at.lock() = Some(Instant::now());
    }

    /// Returns the numbers of messages that count as sent, and that are still queued.
    fn messages(&self) -> (usize, usize) {
        let (sent, queued) = self.queue.one_way();
        (self.waiting.lock().accepted() + sent, queued)
    }

    /// Like [`messages`](Self::messages), for those that the node has not reported on.
    fn unconfirmed(&self) -> (usize, usize) {
        let (sent, queued) = self.messages();
        let settled = self.progress.lock().settled();
        (sent.saturating_sub(settled), queued)
    }

    /// Returns whether the handlers of all messages have ended.
    fn is_idle(&self) -> bool {
        let (sent, queued) = self.messages();
        let progress = self.progress.lock();
        progress.has_settled(sent + queued) && !progress.may_have_late_handler()
    }

    /// Adds a message, and returns whether there was capacity. Returns `None` if the stream is
    /// closed.
    ///
    /// An open stream would take the message at once, and the node would buffer it. A stream that
    /// waits for its predecessor does that itself, because the message could expire in the queue.
    fn push(&self, frame: &Bytes, call_id: CallId, notifier: &SendNotifier) -> Option<bool> {
        let mut waiting = self.waiting.lock();
        let is_waiting = waiting.is_waiting();

        // The lock keeps the stream from starting, and so from failing, after this check.
        if is_waiting && self.queue.is_open_and_empty() && waiting.try_accept(frame) {
            drop(waiting);
            notifier.complete(Ok(()));
            return Some(true);
        }
        drop(waiting);

        let frame = GrpcFrame::Large(frame.clone());
        let had_capacity = self.queue.push_one_way(&frame, call_id, notifier.clone())?;
        Some(had_capacity && !is_waiting)
    }
}

impl MessageStreams {
    /// Creates the streams to the node of `info`; none is open yet.
    pub(crate) fn new(info: Arc<NodeInfo>, channels: Channels, capacity: Capacity) -> Self {
        Self {
            info,
            channels,
            capacity,
            waiting_bytes: WaitingBytes::new(capacity.bytes),
            streams: Mutex::default(),
        }
    }

    /// Enqueues `frame` on the stream of the method and group in `head`. Opens the next stream if
    /// the current one is closed or has other metadata. Returns the stream, and whether it had
    /// capacity.
    pub(super) fn send(
        &self,
        head: Arc<RequestHead>,
        frame: Bytes,
        call_id: CallId,
        notifier: SendNotifier,
    ) -> Result<(Arc<MessageStream>, bool), Status> {
        let mut streams = self.streams.lock();
        let mut previous = None;
        let mut reported_at = None;
        if let Some(index) = streams
            .iter()
            .rposition(|stream| stream.head.has_same_handler(&head))
        {
            let stream = &streams[index];
            // A handler sees the metadata of its stream, which may be another user's token.
            if stream.head.has_same_metadata(&head)
                && let Some(had_capacity) = stream.push(&frame, call_id, &notifier)
            {
                let stream = Arc::clone(stream);
                streams[index..].rotate_left(1);
                return Ok((stream, had_capacity));
            }

            stream.queue.close();
            let has_ended = stream.ended.is_cancelled() || stream.is_idle();
            previous = (!has_ended).then(|| stream.ended.clone());
            reported_at = Some(Arc::clone(&stream.reported_at));
        }

        streams.retain(|stream| !stream.ended.is_cancelled());
        if streams.len() >= MAX_STREAMS {
            return Err(Status::resource_exhausted(format!(
                "{MAX_STREAMS} message streams are waiting for the node; call fewer groups at \
                 once, change the metadata less often, or use node streams"
            )));
        }
        if let Some(evicted) = streams.len().checked_sub(MAX_OPEN_STREAMS) {
            streams[evicted].queue.close();
        }

        let waiting = match previous {
            Some(_) if streams.len() < MAX_ACCEPTING_STREAMS => {
                Waiting::within(&self.waiting_bytes)
            }
            Some(_) => Waiting::within(&WaitingBytes::new(0)),
            None => Waiting::not_at_all(),
        };
        let stream = Arc::new(MessageStream {
            head,
            waiting: Mutex::new(waiting),
            queue: Arc::new(Queue::new(self.capacity)),
            progress: Mutex::default(),
            reported_at: reported_at.unwrap_or_default(),
            ended: CancellationToken::new(),
        });
        let had_capacity = stream.push(&frame, call_id, &notifier) == Some(true);
        streams.push(Arc::clone(&stream));
        drop(streams);

        let task = StreamTask {
            stream: Arc::clone(&stream),
            info: Arc::clone(&self.info),
            start: Instant::now(),
        };
        self.info
            .tasks
            .spawn(task.run(self.channels.clone(), previous));
        Ok((stream, had_capacity))
    }

    /// Half-closes all streams, and waits until they have ended.
    pub(crate) async fn flush(&self) {
        let streams = self.streams.lock().clone();
        for stream in &streams {
            stream.queue.close();
        }
        for stream in &streams {
            stream.ended.cancelled().await;
        }
    }

    /// Returns the number of unconfirmed messages on streams that have not ended.
    pub(crate) fn unconfirmed(&self) -> usize {
        let streams = self.streams.lock();
        streams
            .iter()
            .filter(|stream| !stream.ended.is_cancelled())
            .map(|stream| stream.unconfirmed())
            .map(|(sent, queued)| sent + queued)
            .sum()
    }
}

impl Drop for MessageStreams {
    fn drop(&mut self) {
        for stream in self.streams.get_mut() {
            stream.queue.close();
        }
    }
}

/// The task that runs one stream. The stream ends with it, even if the manager closes or the node
/// is removed.
struct StreamTask {
    stream: Arc<MessageStream>,
    info: Arc<NodeInfo>,
    start: Instant,
}

impl StreamTask {
    /// Sends the messages, and reports how the stream ends. To keep the messages in order, it first
    /// waits for the end of the `previous` stream to the same handler.
    async fn run(self, channels: Channels, previous: Option<CancellationToken>) {
        if let Some(previous) = previous {
            previous.cancelled().await;

            // An RPC without messages would only delay the next stream.
            if self.stream.queue.is_drained() && self.stream.messages() == (0, 0) {
                self.stream.ended.cancel();
                return;
            }
        }

        let outcome = self.send_all(&channels).await;
        self.stream.record_report();
        match outcome {
            Ok(()) if self.stream.queue.is_drained() => self.stream.ended.cancel(),
            Ok(()) => self.fail(Status::unavailable(
                "the server ended the stream of messages",
            )),
            Err(status) => self.fail(normalise(status, Deadline::none())),
        }
    }

    /// Makes the RPC, and reports the messages that fail at the server until the server ends it.
    async fn send_all(&self, channels: &Channels) -> Result<(), Status> {
        let MessageStream {
            head,
            waiting,
            queue,
            progress,
            ..
        } = &*self.stream;

        let body = Body::new(waiting.lock().start(queue));
        let (response, _) = head.send(channels, body).await?;
        if !response.headers().contains_key(FAILURES) {
            return reply(response, head).await.map(drop);
        }

        progress.lock().record_response();
        let mut reports = replies(response, head).await?;
        while let Some(report) = reports.message().await? {
            let status = RpcStatus::decode_status(&report).map_err(|_| invalid_report())?;
            let (sent, _queued) = self.stream.messages();
            progress.lock().record(&status, sent)?;
            self.stream.record_report();

            if status.code() != Code::Ok {
                self.info.record_loss(1);
                self.info.record_refusal(status);
            }
        }
        Ok(())
    }

    /// Fails the queued messages, and reports those that were sent as possibly lost.
    fn fail(&self, status: Status) {
        let Self {
            stream,
            info,
            start,
        } = self;
        let status = info.explain(status);
        stream.queue.close();
        // The sender of a queued message reports the failure itself.
        let is_reported = stream.queue.fail(&status);

        let (sent, _queued) = stream.unconfirmed();
        if sent > 0 {
            info.record_loss(sent);
            info.report_loss(sent, &status);
        }
        if !is_reported && !info.is_closed() {
            info.fail_one_way(*start, status);
        }

        stream.ended.cancel();
    }
}

impl Drop for StreamTask {
    fn drop(&mut self) {
        // The stream stays listed until the next one opens, so free its messages.
        drop(self.stream.waiting.lock().start(&self.stream.queue));

        if !self.stream.ended.is_cancelled() {
            self.fail(self.info.ended());
        }
    }
}
