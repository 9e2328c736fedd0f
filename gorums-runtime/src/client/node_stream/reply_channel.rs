//! The channel that carries replies from the node streams to one call.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use tonic::Status;

use crate::client::node_state::Latency;
use crate::client::options::BufferedReplies;
use crate::rpc::{MethodDescriptor, ServerId};
use crate::util::Mutex;
use crate::wire::{Capacity, Payload};

/// Replies up to this size are copied; larger ones share the receive buffer. Sharing would let a
/// tiny reply pin a buffer of 64 KiB or more.
const MAX_COPIED_BYTES: usize = 16 * 1024;

/// The size of each thread's pool of reusable channels.
const MAX_POOLED_CHANNELS: usize = 64;

/// Channels whose buffers have grown beyond these capacities are not pooled.
const MAX_RETAINED_EVENTS: usize = 64;
const MAX_RETAINED_BYTES: usize = 16 * 1024;

thread_local! {
    static POOL: RefCell<Vec<(Arc<ReplyChannel>, EventBatch)>> = const { RefCell::new(Vec::new()) };
}

/// A multi-producer channel from the streams of all nodes to one call.
#[derive(Debug)]
pub(crate) struct ReplyChannel {
    method: &'static MethodDescriptor,
    /// The per-node limit on unread streamed replies.
    limit: Capacity,
    state: Mutex<ChannelState>,
}

#[derive(Debug, Default)]
struct ChannelState {
    unread: EventBatch,
    reader: Option<Waker>,
    /// The unread replies of each node. Empty unless the method streams replies.
    held: Vec<BufferedReplies>,
}

/// A batch of one call's events, in order of arrival.
#[derive(Debug, Default)]
pub(crate) struct EventBatch {
    events: VecDeque<(u32, Event)>,
    /// The concatenated payloads of copied replies.
    bytes: Vec<u8>,
}

/// An event of a call at one node.
#[derive(Debug)]
pub(crate) enum Event {
    /// A reply, with its latency if that was measured.
    Reply {
        reply: Reply,
        latency: Option<Latency>,
        server: Option<ServerId>,
    },
    /// The node has sent its last reply, from this server.
    End(Option<ServerId>),
    /// The call failed on the node. The server is set if the error is its answer.
    Failed(Status, Option<ServerId>),
}

/// An encoded reply. The type is kept small because it moves between threads.
#[derive(Debug)]
pub(crate) enum Reply {
    /// A range of the batch's byte buffer.
    Copied {
        begin: u32,
        len: u32,
    },
    Shared(Box<Bytes>),
}

impl ReplyChannel {
    /// Creates the channel of a call to `nodes` nodes, and an empty batch for its receiver. `limit`
    /// applies to streamed replies only.
    #[inline]
    pub(crate) fn new(
        method: &'static MethodDescriptor,
        nodes: usize,
        limit: Capacity,
    ) -> (Arc<Self>, EventBatch) {
        // The thread-local is unavailable during thread exit.
        let pooled = POOL
            .try_with(|pool| pool.borrow_mut().pop())
            .unwrap_or(None);
        let (mut channel, batch) = pooled.unwrap_or_else(|| {
            let unused = Self {
                method,
                limit,
                state: Mutex::default(),
            };
            (Arc::new(unused), EventBatch::default())
        });

        // Pooled channels are uniquely owned.
        if let Some(channel) = Arc::get_mut(&mut channel) {
            channel.method = method;
            channel.limit = limit;
            if method.streams_replies() {
                let state = channel.state.get_mut();
                state.held.resize(nodes, BufferedReplies::default());
            }
        }
        (channel, batch)
    }

    /// Passes the unread events to `record`, and returns the channel to the pool unless a stream
    /// still holds it. No more events may arrive.
    #[inline]
    pub(crate) fn close(
        mut self: Arc<Self>,
        mut batch: EventBatch,
        mut record: impl FnMut(usize, Event),
    ) {
        batch.drain(&mut record);
        let Some(channel) = Arc::get_mut(&mut self) else {
            self.take(&mut batch);
            batch.drain(&mut record);
            return;
        };
        let state = channel.state.get_mut();
        state.unread.drain(&mut record);

        // Drop the waker while no lock is held: that can drop a task and its other calls.
        state.reader = None;
        state.held.clear();
        state.unread.clear();
        batch.clear();

        if state.unread.is_poolable() && batch.is_poolable() {
            let _ = POOL.try_with(|pool| {
                let mut pool = pool.borrow_mut();
                if pool.len() < MAX_POOLED_CHANNELS {
                    pool.push((self, batch));
                }
            });
        }
    }

    pub(super) fn method(&self) -> &'static MethodDescriptor {
        self.method
    }

    /// Adds a reply of the node at `index`. Returns the reader to wake.
    #[inline(always)]
    pub(super) fn push_reply(
        &self,
        index: usize,
        payload: Payload<'_>,
        latency: Option<Latency>,
        server: Option<ServerId>,
    ) -> Option<Waker> {
        let mut state = self.state.lock();
        state.unread.push(index, payload, latency, server);
        state.reader.take()
    }

    /// Adds a streamed reply of the node at `index`. Returns the reader to wake.
    ///
    /// # Errors
    ///
    /// Fails if the node has too many unread replies.
    pub(super) fn push_streamed_reply(
        &self,
        index: usize,
        payload: Payload<'_>,
        latency: Option<Latency>,
        server: Option<ServerId>,
    ) -> Result<Option<Waker>, Status> {
        let mut state = self.state.lock();
        let bytes = payload.bytes().len();

        if let Some(held) = state.held.get_mut(index) {
            let Capacity {
                messages: replies,
                bytes: max_bytes,
            } = self.limit;
            if !held.has_capacity(self.limit, bytes) {
                return Err(Status::resource_exhausted(format!(
                    "the caller left too many of the node's replies unread: the limit is {replies} replies or {max_bytes} bytes (reply_limit); to make the node wait instead, call it through the tonic client of `node.client()`"
                )));
            }
            held.add(bytes);
        }

        state.unread.push(index, payload, latency, server);
        Ok(state.reader.take())
    }

    /// Adds an end or failure event of the node at `index`. Returns the reader to wake.
    pub(super) fn push(&self, index: usize, event: Event) -> Option<Waker> {
        let mut state = self.state.lock();
        state.unread.events.push_back((index as u32, event));
        state.reader.take()
    }

    /// Moves the buffered events into `batch`, which must be empty. Returns `Pending` if there are
    /// none.
    #[inline(always)]
    pub(crate) fn poll_take(&self, batch: &mut EventBatch, cx: &mut Context<'_>) -> Poll<()> {
        let mut state = self.state.lock();
        if state.unread.events.is_empty() {
            match &mut state.reader {
                Some(reader) => reader.clone_from(cx.waker()),
                None => state.reader = Some(cx.waker().clone()),
            }
            return Poll::Pending;
        }

        batch.bytes.clear();
        std::mem::swap(&mut state.unread, batch);
        Poll::Ready(())
    }

    /// Moves the buffered events, if any, into `batch`, which must be empty.
    pub(crate) fn take(&self, batch: &mut EventBatch) {
        let _ = self.poll_take(batch, &mut Context::from_waker(Waker::noop()));
    }

    /// Releases the capacity of a streamed reply from the node at `index`.
    #[cold]
    pub(crate) fn release(&self, index: usize, bytes: usize) {
        if let Some(held) = self.state.lock().held.get_mut(index) {
            held.remove(bytes);
        }
    }
}

impl EventBatch {
    /// Returns the next event and the index of its node.
    #[inline]
    pub(crate) fn next(&mut self) -> Option<(usize, Event)> {
        let (index, event) = self.events.pop_front()?;
        Some((index as usize, event))
    }

    /// Adds a local failure of the node at `index`.
    pub(crate) fn push_failure(&mut self, index: usize, status: Status) {
        self.events
            .push_back((index as u32, Event::Failed(status, None)));
    }

    /// Returns the payload of the reply last returned by [`next`](Self::next).
    #[inline]
    pub(crate) fn payload<'a>(&'a self, reply: &'a Reply) -> Payload<'a> {
        match reply {
            Reply::Copied { begin, len } => {
                Payload::copied(&self.bytes[*begin as usize..][..*len as usize])
            }
            Reply::Shared(bytes) => Payload::whole(bytes),
        }
    }

    #[inline(always)]
    fn push(
        &mut self,
        index: usize,
        payload: Payload<'_>,
        latency: Option<Latency>,
        server: Option<ServerId>,
    ) {
        let bytes = payload.bytes();
        let reply = match u32::try_from(self.bytes.len()) {
            Ok(begin) if bytes.len() <= MAX_COPIED_BYTES => {
                self.bytes.extend_from_slice(bytes);
                let len = bytes.len() as u32;
                Reply::Copied { begin, len }
            }
            _ => Reply::Shared(Box::new(payload.share())),
        };

        let event = Event::Reply {
            reply,
            latency,
            server,
        };
        // Node ids are 32 bits, so the index fits.
        self.events.push_back((index as u32, event));
    }

    /// Removes all events, and passes each to `record` with the index of its node.
    #[inline]
    fn drain(&mut self, record: &mut impl FnMut(usize, Event)) {
        while let Some((index, event)) = self.next() {
            record(index, event);
        }
    }

    #[inline]
    fn clear(&mut self) {
        self.events.clear();
        self.bytes.clear();
    }

    /// Returns `true` if the buffers are small enough to keep in the pool.
    #[inline]
    fn is_poolable(&self) -> bool {
        self.events.capacity() <= MAX_RETAINED_EVENTS && self.bytes.capacity() <= MAX_RETAINED_BYTES
    }
}

impl Reply {
    /// Returns the length in bytes.
    pub(crate) fn len(&self) -> usize {
        match self {
            Self::Copied { len, .. } => *len as usize,
            Self::Shared(bytes) => bytes.len(),
        }
    }
}
