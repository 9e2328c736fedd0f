//! Makes a plain gRPC request wait until the memory budget has room for it.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;
use tonic::Status;

use crate::net::flow::{InboundStreams, StreamWindow};
use crate::util::{ByteBudget, Mutex, Reservation, delayable};

/// The size up to which a message takes less memory than its call, so that the limit on concurrent
/// calls bounds it.
const MAX_UNCHARGED_BYTES: usize = 1024;

/// The time without data for admitted messages after which the waiting ones are rejected, and the
/// interval of that check.
const MAX_STALL: Duration = Duration::from_secs(5);
const STALL_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The queues in which the messages of one connection wait for memory.
#[derive(Debug)]
pub(crate) struct MemoryQueues {
    account: Arc<ByteBudget>,
    unread: Arc<ByteBudget>,
    inbound: InboundStreams,
    /// The queue for the first message of each call.
    first_messages: Queue,
    /// The queue for later messages. It is separate, because the handlers of new uploads may be
    /// waiting for an upload that has begun.
    later_messages: Queue,
}

#[derive(Debug)]
struct Queue {
    /// Held by the first message in the queue.
    head: Semaphore,
    /// Held by the one message that may exceed the account's limit, so that the queue always makes
    /// progress.
    overdraft: Arc<Semaphore>,
}

impl Queue {
    fn new() -> Self {
        Self {
            head: Semaphore::new(1),
            overdraft: Arc::new(Semaphore::new(1)),
        }
    }

    fn is_empty(&self) -> bool {
        self.head.available_permits() > 0
    }
}

impl MemoryQueues {
    pub(crate) fn new(inbound: &InboundStreams) -> Self {
        let (unread, account) = inbound.accounts();
        Self {
            account,
            unread,
            inbound: inbound.clone(),
            first_messages: Queue::new(),
            later_messages: Queue::new(),
        }
    }

    fn queue(&self, is_first: bool) -> &Queue {
        if is_first {
            &self.first_messages
        } else {
            &self.later_messages
        }
    }

    /// Returns whether a message fits without overtaking another in its queue.
    fn has_room(&self, is_first: bool) -> bool {
        self.queue(is_first).is_empty() && !self.account.is_full()
    }

    /// Waits until the admitted messages have stopped arriving. HAProxy stops reading all streams
    /// of a client when it cannot forward one of them, so the messages that wait would block the
    /// admitted ones for ever.
    async fn until_stalled(&self) {
        while self.inbound.is_unproxied.is_set() || self.inbound.stalled_for() < MAX_STALL {
            sleep(STALL_CHECK_INTERVAL).await;
        }
    }
}

/// A wait for memory. It has its own task, because a reader that stops polling must not hold up the
/// queue.
pub(super) type Admission = AbortOnDropHandle<Result<(), Status>>;

/// The memory of one call's current message. It is also a request extension.
#[derive(Clone, Debug)]
pub(crate) struct CallMemory(Arc<Charge>);

#[derive(Debug)]
struct Charge {
    queues: Arc<MemoryQueues>,
    /// `None` if the request arrived whole with its headers.
    window: Option<StreamWindow>,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    reservation: Reservation,
    overdraft: Option<OwnedSemaphorePermit>,
    /// The message that is on its way to the handler.
    message: Option<Bytes>,
}

impl CallMemory {
    pub(crate) fn new(queues: &Arc<MemoryQueues>, window: Option<StreamWindow>) -> Self {
        Self(Arc::new(Charge {
            queues: Arc::clone(queues),
            window,
            state: Mutex::new(State {
                reservation: Reservation::new(&queues.account, 0),
                overdraft: None,
                message: None,
            }),
        }))
    }

    /// Returns the account for the unread data of the call's connection.
    pub(crate) fn unread(&self) -> &Arc<ByteBudget> {
        &self.0.queues.unread
    }

    /// Returns whether the client has sent the whole request. Reading it then takes no more memory.
    pub(super) fn has_arrived(&self) -> bool {
        self.0.window.as_ref().is_none_or(StreamWindow::is_complete)
    }

    /// Lets the client send the body up to the offset `end` at once.
    pub(super) fn expect(&self, end: u64) {
        if let Some(window) = &self.0.window {
            window.expect(end);
        }
    }

    /// Sets the charge, without waiting.
    pub(super) fn charge(&self, bytes: usize) {
        let bytes = if bytes > MAX_UNCHARGED_BYTES {
            bytes
        } else {
            0
        };
        self.0.state.lock().reservation.set(bytes);
    }

    /// Sets the charge to `bytes` once there is room. Returns `None` if there is room now.
    pub(super) fn reserve(&self, bytes: usize, is_first: bool) -> Option<Admission> {
        if bytes <= MAX_UNCHARGED_BYTES
            || self.0.queues.has_room(is_first)
            || self.0.state.lock().overdraft.is_some()
        {
            self.charge(bytes);
            return None;
        }

        let admission = delayable(self.clone().wait_for_room(bytes, is_first));
        Some(AbortOnDropHandle::new(tokio::spawn(admission)))
    }

    async fn wait_for_room(self, bytes: usize, is_first: bool) -> Result<(), Status> {
        let queues = &self.0.queues;
        let Queue { head, overdraft } = queues.queue(is_first);
        let _head = head.acquire().await;

        tokio::select! {
            biased;
            () = queues.account.wait_for_capacity() => {}
            permit = Arc::clone(overdraft).acquire_owned() => {
                self.0.state.lock().overdraft = permit.ok();
            }
            () = queues.until_stalled() => return Err(Status::resource_exhausted(
                "the request was waiting for memory at the server, and held up the others of its connection; \
                 make fewer large calls at once, or raise Server::memory_budget",
            )),
        }

        self.charge(bytes);
        Ok(())
    }

    /// Records that the handler is done with its message, and that the call keeps only `bytes` of
    /// input.
    pub(super) fn release(&self, bytes: usize) {
        self.0.state.lock().overdraft = None;
        self.charge(bytes);
    }

    pub(super) fn put_message(&self, message: Bytes) {
        self.0.state.lock().message = Some(message);
    }

    /// Returns the message for which the [`Assembler`](super::Assembler) has just passed an empty
    /// one to tonic.
    pub(crate) fn take_message(&self) -> Option<Bytes> {
        self.0.state.lock().message.take()
    }
}
