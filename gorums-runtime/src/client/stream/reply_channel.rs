//! Where the replies to one call arrive.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use tonic::Status;

use crate::client::options::{Held, ReplyLimit};
use crate::rpc::{MethodDescriptor, ServerId};
use crate::util::Mutex;
use crate::wire::Payload;

/// The most bytes of a reply that is copied. A larger one shares the buffer that it arrived in. Such a buffer has 64
/// KiB or more, which a reply of a few bytes would keep in memory.
const COPIED: usize = 16 * 1024;

/// The most inboxes that a thread keeps for its next calls.
const KEPT: usize = 64;

/// The most events, and bytes of replies, for which memory is kept.
const KEPT_EVENTS: usize = 64;
const KEPT_BYTES: usize = 16 * 1024;

thread_local! {
    static SPARE: RefCell<Vec<(Arc<Inbox>, Mail)>> = const { RefCell::new(Vec::new()) };
}

/// Where the replies to one call arrive, from the streams to all of its nodes.
#[derive(Debug)]
pub(crate) struct Inbox {
    method: &'static MethodDescriptor,
    /// The limit on the unread replies of each node, if nodes may reply more than once.
    limit: ReplyLimit,
    state: Mutex<InboxState>,
}

#[derive(Debug, Default)]
struct InboxState {
    unread: Mail,
    reader: Option<Waker>,
    /// What is unread of each node. Empty unless the method streams its replies.
    held: Vec<Held>,
}

/// What has arrived for one call, in order of arrival.
#[derive(Debug, Default)]
pub(crate) struct Mail {
    events: VecDeque<(u32, Event)>,
    /// The replies that were copied, one after the other.
    bytes: Vec<u8>,
}

/// What happens to a call on one node.
#[derive(Debug)]
pub(crate) enum Event {
    /// A reply: the only one, unless the method streams its replies. Its latency, if that was measured.
    Reply {
        reply: Reply,
        latency: Option<Duration>,
        server: Option<ServerId>,
    },
    /// The node has sent its last reply.
    End,
    /// The call failed on the node.
    Failed(Status),
}

/// An encoded reply. It is small, because two threads pass it on to each other.
#[derive(Debug)]
pub(crate) enum Reply {
    /// Where it is among the copied ones.
    Copied {
        begin: u32,
        len: u32,
    },
    Shared(Box<Bytes>),
}

impl Inbox {
    /// The inbox of a call of `method` to `nodes` nodes, and memory for its reader. `limit` bounds what is unread of a
    /// node that may reply more than once.
    pub(crate) fn new(
        method: &'static MethodDescriptor,
        nodes: usize,
        limit: ReplyLimit,
    ) -> (Arc<Self>, Mail) {
        // The thread-local is gone while the thread ends.
        let spare = SPARE.try_with(|spare| spare.borrow_mut().pop());
        let (mut inbox, mail) = spare.ok().flatten().unwrap_or_else(|| {
            let unused = Self {
                method,
                limit,
                state: Mutex::default(),
            };
            (Arc::new(unused), Mail::default())
        });
        // Spare ones have no other handle.
        if let Some(inbox) = Arc::get_mut(&mut inbox) {
            inbox.method = method;
            inbox.limit = limit;
            if method.streams_replies() {
                let state = inbox.state.get_mut();
                state.held.resize(nodes, Held::default());
            }
        }
        (inbox, mail)
    }

    /// Keeps the memory for a later call, unless a stream still holds the inbox.
    pub(crate) fn recycle(mut self: Arc<Self>, mut mail: Mail) {
        let Some(inbox) = Arc::get_mut(&mut self) else {
            return;
        };
        let state = inbox.state.get_mut();
        // Dropped here, where no lock is held: it may drop a task, and with it other calls.
        state.reader = None;
        state.held.clear();
        if state.unread.clear() && mail.clear() {
            let _ = SPARE.try_with(|spare| {
                let mut spare = spare.borrow_mut();
                if spare.len() < KEPT {
                    spare.push((self, mail));
                }
            });
        }
    }

    /// Whether a reply names this call's method.
    pub(super) fn is_of_method(&self, name: &[u8]) -> bool {
        let (service, method) = (self.method.service(), self.method.name());
        let name = name.split_at_checked(service.len());
        name.is_some_and(|(of, rest)| {
            of == service.as_bytes() && rest.split_first() == Some((&b'.', method.as_bytes()))
        })
    }

    /// Why a reply of another method fails its call.
    #[cold]
    pub(super) fn other_method(&self) -> Status {
        let method = self.method.full_name();
        Status::internal(format!(
            "the node answered {method} with a reply of another method"
        ))
    }

    /// Adds a reply of the node at `index`. Returns the reader to wake.
    #[inline]
    pub(super) fn push_reply(
        &self,
        index: usize,
        payload: Payload<'_>,
        latency: Option<Duration>,
        server: Option<ServerId>,
    ) -> Option<Waker> {
        let mut state = self.state.lock();
        state.unread.push(index, payload, latency, server);
        state.reader.take()
    }

    /// The same for a node that may reply more than once.
    ///
    /// # Errors
    ///
    /// If too many of its replies are unread.
    pub(super) fn push_one_reply(
        &self,
        index: usize,
        payload: Payload<'_>,
        latency: Option<Duration>,
        server: Option<ServerId>,
    ) -> Result<Option<Waker>, Status> {
        let (mut state, bytes) = (self.state.lock(), payload.bytes().len());
        if let Some(held) = state.held.get_mut(index) {
            let ReplyLimit {
                replies,
                bytes: most,
            } = self.limit;
            if !self.limit.admits(held, bytes) {
                return Err(Status::resource_exhausted(format!(
                    "the caller left too many of the node's replies unread: the limit is {replies} replies or {most} bytes (reply_limit)"
                )));
            }
            held.add(bytes);
        }
        state.unread.push(index, payload, latency, server);
        Ok(state.reader.take())
    }

    /// Adds another event of the node at `index`. Returns the reader to wake.
    pub(super) fn push(&self, index: usize, event: Event) -> Option<Waker> {
        let mut state = self.state.lock();
        state.unread.events.push_back((index as u32, event));
        state.reader.take()
    }

    /// Moves what has arrived to `mail`, which is read to its end. Pending if there is nothing.
    #[inline]
    pub(crate) fn poll_take(&self, mail: &mut Mail, cx: &mut Context<'_>) -> Poll<()> {
        let mut state = self.state.lock();
        if state.unread.events.is_empty() {
            match &mut state.reader {
                Some(reader) => reader.clone_from(cx.waker()),
                None => state.reader = Some(cx.waker().clone()),
            }
            return Poll::Pending;
        }
        mail.bytes.clear();
        std::mem::swap(&mut state.unread, mail);
        Poll::Ready(())
    }

    /// Moves what has arrived to `mail`, which is read to its end.
    pub(crate) fn take(&self, mail: &mut Mail) {
        let _ = self.poll_take(mail, &mut Context::from_waker(Waker::noop()));
    }

    /// Notes that a reply of the node at `index` was read, if nodes may reply more than once.
    #[cold]
    pub(crate) fn note_read(&self, index: usize, bytes: usize) {
        if let Some(held) = self.state.lock().held.get_mut(index) {
            held.remove(bytes);
        }
    }
}

impl Mail {
    /// The next event, and the index of its node.
    #[inline]
    pub(crate) fn next(&mut self) -> Option<(usize, Event)> {
        let (index, event) = self.events.pop_front()?;
        Some((index as usize, event))
    }

    /// Whether it was read to its end.
    pub(crate) fn is_empty(&self) -> bool {
        self.events.is_empty()
    }

    /// The bytes of a reply, the last that [`next`](Self::next) has returned.
    #[inline]
    pub(crate) fn payload<'a>(&'a self, reply: &'a Reply) -> Payload<'a> {
        match reply {
            Reply::Copied { begin, len } => {
                Payload::copied(&self.bytes[*begin as usize..][..*len as usize])
            }
            Reply::Shared(bytes) => Payload::whole(bytes),
        }
    }

    #[inline]
    fn push(
        &mut self,
        index: usize,
        payload: Payload<'_>,
        latency: Option<Duration>,
        server: Option<ServerId>,
    ) {
        let bytes = payload.bytes();
        let reply = match u32::try_from(self.bytes.len()) {
            Ok(begin) if bytes.len() <= COPIED => {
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
        // Node ids have 32 bits, so there are no more nodes than that.
        self.events.push_back((index as u32, event));
    }

    /// Removes everything. Returns whether the memory is small enough to be kept.
    fn clear(&mut self) -> bool {
        self.events.clear();
        self.bytes.clear();
        self.events.capacity() <= KEPT_EVENTS && self.bytes.capacity() <= KEPT_BYTES
    }
}

impl Reply {
    /// Its length in bytes.
    pub(crate) fn len(&self) -> usize {
        match self {
            Self::Copied { len, .. } => *len as usize,
            Self::Shared(bytes) => bytes.len(),
        }
    }
}
