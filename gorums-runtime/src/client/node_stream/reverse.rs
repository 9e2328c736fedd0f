//! Reverse calls: calls from a node to this client, on the stream that the client opened.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tonic::body::Body;

use crate::client::node_state::NodeInfo;
use crate::net::io::Window;
use crate::rpc::NodeId;
use crate::util::{Mutex, RwLock};
use crate::wire::{
    AttachReverse, Capacity, Control, GrpcFrame, MessageSource, Queue, QueueBody,
    REQUEST_COST_BYTES, Support,
};

/// How long a draining stream must go without a reverse call before it accepts no more. The node
/// needs time to switch to the next stream, and flow control may hold back its last calls.
const QUIET_PERIOD: Duration = Duration::from_secs(1);

/// The limit on those periods, for a node that keeps calling on the old stream.
const MAX_QUIET_PERIODS: u32 = 60;

/// Serves the calls that nodes make to this client.
pub(crate) trait ReverseServer: fmt::Debug + Send + Sync {
    /// Starts a session for the calls of `node`. `requests` uses the node stream encoding. One-way
    /// handlers can outlive the session, until `closed` is cancelled.
    ///
    /// # Errors
    ///
    /// Fails if the node has too many open sessions.
    fn open(
        &self,
        node: NodeId,
        support: Support,
        requests: Body,
        closed: CancellationToken,
    ) -> Result<ReverseSession, Status>;

    /// Completes when all calls have been answered, once the server has been stopped.
    fn ended(&self) -> BoxFuture<'static, ()>;
}

/// A session that serves one node's calls to this client. After the last-request marker, it rejects
/// new calls and ends once it has answered the others.
pub(crate) struct ReverseSession {
    pub(crate) replies: Box<dyn MessageSource>,
    /// Cancelled when `replies` is dropped. Cancelling it aborts the session.
    pub(crate) ended: CancellationToken,
}

/// A shared slot for the server that handles a manager's reverse calls.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReverseService(Arc<RwLock<Option<Arc<dyn ReverseServer>>>>);

impl ReverseService {
    /// Serves the calls on new streams with `server` from now on.
    pub(crate) fn begin(&self, server: Arc<dyn ReverseServer>) {
        *self.0.write() = Some(server);
    }

    /// Rejects further calls, and returns the server so that the caller can wait for running
    /// handlers. This breaks a reference cycle: replicas can hold nodes, whose streams hold this
    /// slot.
    pub(crate) fn end(&self) -> Option<Arc<dyn ReverseServer>> {
        self.0.write().take()
    }

    /// Returns a separate slot with the same server.
    pub(crate) fn fork(&self) -> Self {
        Self(Arc::new(RwLock::new(self.get())))
    }

    fn get(&self) -> Option<Arc<dyn ReverseServer>> {
        self.0.read().clone()
    }
}

/// The calls that a node makes on one stream.
#[derive(Debug)]
pub(super) struct ReverseCalls {
    service: ReverseService,
    node: NodeId,
    /// Cancels the one-way handlers: when the stream breaks, the node is removed or its manager is
    /// closed.
    closed: CancellationToken,
    /// Whether the node ended the stream itself.
    has_departed: AtomicBool,
    support: Support,
    /// The capacity of the session's request queue.
    capacity: Capacity,
    /// Whether a call, or part of one, has arrived in the current quiet period.
    is_active: AtomicBool,
    /// Whether the node has calls that wait for credit.
    is_waiting: AtomicBool,
    state: Mutex<SessionState>,
}

#[derive(Debug)]
enum SessionState {
    /// The node has made no call yet.
    Unopened(AttachReverse),
    Open {
        requests: Arc<Queue>,
        ended: CancellationToken,
    },
    Closed,
}

impl ReverseCalls {
    /// Creates the state for one stream. `replies` attaches the session's replies to that stream.
    pub(super) fn new(
        service: ReverseService,
        node: &NodeInfo,
        capacity: Capacity,
        replies: AttachReverse,
    ) -> Self {
        Self {
            service,
            node: node.id,
            closed: node.tasks.closed().child_token(),
            has_departed: AtomicBool::new(false),
            support: Support::Base,
            capacity,
            is_active: AtomicBool::new(false),
            is_waiting: AtomicBool::new(false),
            state: Mutex::new(SessionState::Unopened(replies)),
        }
    }

    /// Records that the node ended the stream itself, which cancels no one-way handler.
    pub(super) fn mark_departed(&self) {
        self.has_departed.store(true, Ordering::Relaxed);
    }

    /// Records that the node may still be sending calls.
    pub(super) fn mark_active(&self) {
        self.is_active.store(true, Ordering::Relaxed);
    }

    /// Records whether the node has calls that wait for credit.
    pub(super) fn set_waiting(&self, is_waiting: bool) {
        self.is_waiting.store(is_waiting, Ordering::Relaxed);
    }

    /// Waits until the node has stopped calling, and its calls are answered. Later calls are
    /// rejected, but cancellations still get through.
    pub(super) async fn drain(&self) {
        for _ in 0..MAX_QUIET_PERIODS {
            self.is_active.store(false, Ordering::Relaxed);
            tokio::time::sleep(QUIET_PERIOD).await;
            while self.is_waiting.load(Ordering::Relaxed) {
                tokio::time::sleep(QUIET_PERIOD).await;
            }
            if !self.is_active.load(Ordering::Relaxed) {
                break;
            }
        }

        let ended = match &mut *self.state.lock() {
            SessionState::Open { requests, ended } => {
                // The marker queues behind the calls that the session has not read yet.
                requests.push_small(&Control::LastRequest.encode());
                ended.clone()
            }
            state => {
                *state = SessionState::Closed;
                return;
            }
        };
        ended.cancelled().await;
    }

    /// Records what the node supports. The queue must take all requests that have credit.
    pub(super) fn set_support(&mut self, support: Support) {
        self.support = support;
        if support >= Support::Credit {
            let window = Window::NODE_STREAM.stream() as usize;
            let Capacity { messages, bytes } = &mut self.capacity;
            *messages = messages.saturating_add(window / REQUEST_COST_BYTES);
            *bytes = bytes.saturating_add(window);
        }
    }

    /// Enqueues an encoded request. The stream is read even if the queue is full, because it also
    /// carries the replies to this client.
    ///
    /// # Errors
    ///
    /// Fails if no server is running or the queue is full.
    pub(super) fn enqueue(&self, message: &[u8]) -> Result<(), Status> {
        self.mark_active();

        let had_capacity = self.queue()?.push(&GrpcFrame::received(message));
        if had_capacity {
            return Ok(());
        }

        let Capacity { messages, bytes } = self.capacity;
        Err(Status::resource_exhausted(format!(
            "the client has {messages} requests or {bytes} bytes waiting, which is its limit"
        )))
    }

    /// Passes on an encoded control message. It bypasses the limit on requests, since a cancelled
    /// handler may be the one that holds them up. Returns `false` if no session is running.
    pub(super) fn pass_control(&self, message: &[u8]) -> bool {
        let SessionState::Open { requests, .. } = &*self.state.lock() else {
            return false;
        };
        requests.push_small(&GrpcFrame::received(message));
        has_session(requests)
    }

    /// Returns the session's request queue. The first call opens the session.
    fn queue(&self) -> Result<Arc<Queue>, Status> {
        let mut state = self.state.lock();
        match &*state {
            SessionState::Unopened(_) => {}
            SessionState::Open { requests, .. } if has_session(requests) => {
                return Ok(Arc::clone(requests));
            }
            _ => return Err(not_served()),
        }

        let server = self.service.get().ok_or_else(not_served)?;
        let queue = Arc::new(Queue::new(self.capacity));
        let body = Body::new(QueueBody::new(Arc::clone(&queue), queue.stream()));
        let session = server.open(self.node, self.support, body, self.closed.clone())?;

        let open = SessionState::Open {
            requests: Arc::clone(&queue),
            ended: session.ended,
        };
        let previous = std::mem::replace(&mut *state, open);
        if let SessionState::Unopened(attach) = previous {
            // This fails only if the stream has just ended.
            let _ = attach.send(session.replies);
        }
        Ok(queue)
    }
}

/// Returns whether a session reads `requests`. One that has ended no longer holds the queue.
fn has_session(requests: &Arc<Queue>) -> bool {
    Arc::strong_count(requests) > 1
}

/// Returns the error for reverse calls while no server is running.
fn not_served() -> Status {
    Status::unavailable("the client is not serving calls")
}

impl Drop for ReverseCalls {
    fn drop(&mut self) {
        // The replies can no longer be delivered, so the session is aborted.
        if let SessionState::Open { ended, .. } = self.state.get_mut() {
            if !*self.has_departed.get_mut() {
                self.closed.cancel();
            }
            ended.cancel();
        }
    }
}
