//! Makes a plain gRPC request wait until the memory budget has room for its message.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use futures::FutureExt;
use futures::future::BoxFuture;
use http_body::Frame;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::Status;
use tonic::body::Body;

use crate::net::flow::StreamWindow;
use crate::server::limits::PolledFrame;
use crate::util::{ByteBudget, Mutex, Reservation};
use crate::wire::{PREFIX_BYTES, decode_prefix};

/// The size up to which a message takes less memory than its call, so that the limit on concurrent calls bounds it.
const MAX_UNCHARGED_BYTES: usize = 1024;

/// The queue in which the requests of one connection wait for memory.
#[derive(Debug)]
pub(crate) struct MemoryQueue {
    pub(crate) account: Arc<ByteBudget>,
    /// Held by the first request in the queue.
    head: Semaphore,
    /// Held by the one call that may exceed the account's limit, so that the connection always makes progress.
    overdraft: Arc<Semaphore>,
}

impl MemoryQueue {
    pub(crate) fn new(account: Arc<ByteBudget>) -> Self {
        Self {
            account,
            head: Semaphore::new(1),
            overdraft: Arc::new(Semaphore::new(1)),
        }
    }
}

/// The memory of one call: room for its largest message, until its handler ends. It is also a request extension.
#[derive(Clone, Debug)]
pub(crate) struct CallMemory(Arc<Charge>);

#[derive(Debug)]
struct Charge {
    queue: Arc<MemoryQueue>,
    /// `None` if the request arrived whole with its headers.
    window: Option<StreamWindow>,
    reservation: Mutex<Reservation>,
    overdraft: Mutex<Option<OwnedSemaphorePermit>>,
}

impl CallMemory {
    pub(crate) fn new(queue: &Arc<MemoryQueue>, window: Option<StreamWindow>) -> Self {
        Self(Arc::new(Charge {
            queue: Arc::clone(queue),
            window,
            reservation: Mutex::new(Reservation::new(&queue.account, 0)),
            overdraft: Mutex::default(),
        }))
    }

    /// Returns the account of the call's connection.
    pub(crate) fn account(&self) -> &Arc<ByteBudget> {
        &self.0.queue.account
    }

    /// Sets the charge to the size of the call's only message, once that is known.
    pub(crate) fn settle(&self, bytes: usize) {
        self.0.reservation.lock().set(bytes);
    }

    fn covers(&self, bytes: usize) -> bool {
        bytes <= MAX_UNCHARGED_BYTES || bytes <= self.0.reservation.lock().bytes()
    }

    /// Waits for its turn and for room, and then reserves `bytes`.
    async fn reserve(self, bytes: usize, is_compressed: bool) {
        let Charge {
            queue,
            window,
            reservation,
            overdraft,
        } = &*self.0;
        // A message that has arrived takes no more memory by being read.
        let has_arrived = !is_compressed && window.as_ref().is_none_or(StreamWindow::is_complete);
        let _head;
        if !has_arrived && overdraft.lock().is_none() {
            _head = queue.head.acquire().await;
            tokio::select! {
                biased;
                () = queue.account.wait_for_capacity() => {}
                permit = Arc::clone(&queue.overdraft).acquire_owned() => *overdraft.lock() = permit.ok(),
            }
        }
        reservation.lock().set(bytes);
    }
}

/// Holds back each message of a request body until its call has memory for it.
pub(crate) struct Gate {
    memory: CallMemory,
    /// Larger messages are rejected by their decoder.
    max_bytes: usize,
    /// Whether a compressed message reserves `max_bytes`. It is decompressed at once.
    expands: bool,
    /// The start of the next message's prefix.
    prefix: Vec<u8>,
    /// The bytes of the current message that have not passed yet.
    remaining: usize,
    /// The data that waits for memory.
    held: Option<(BoxFuture<'static, ()>, Bytes)>,
}

impl Gate {
    /// Creates the gate of a request stream.
    pub(crate) fn new(memory: CallMemory, max_bytes: usize) -> Self {
        Self {
            memory,
            max_bytes,
            expands: false,
            prefix: Vec::new(),
            remaining: 0,
            held: None,
        }
    }

    /// Puts a gate in front of the `body` of a single request. The caller must [settle](CallMemory::settle) the charge.
    pub(crate) fn wrap(memory: CallMemory, max_bytes: usize, body: Body) -> Body {
        let gate = Self {
            expands: true,
            ..Self::new(memory, max_bytes)
        };
        Body::new(GatedBody { gate, body })
    }

    /// Returns the next frame that may pass. `next` polls the body.
    pub(crate) fn poll_frame(
        &mut self,
        cx: &mut Context<'_>,
        next: impl FnOnce(&mut Context<'_>) -> PolledFrame,
    ) -> PolledFrame {
        if self.held.is_none() {
            let data = match ready!(next(cx)?).map(Frame::into_data) {
                Some(Ok(data)) => data,
                other => return Poll::Ready(other.and_then(Result::err).map(Ok)),
            };
            let (bytes, is_compressed) = self.scan(&data);
            if self.memory.covers(bytes) {
                return Poll::Ready(Some(Ok(self.pass(data))));
            }
            self.held = Some((
                self.memory.clone().reserve(bytes, is_compressed).boxed(),
                data,
            ));
        }
        if let Some((reserved, _)) = &mut self.held {
            ready!(reserved.poll_unpin(cx));
        }
        Poll::Ready(self.held.take().map(|(_, data)| Ok(self.pass(data))))
    }

    fn pass(&self, data: Bytes) -> Frame<Bytes> {
        if let Some(window) = self.memory.0.window.as_ref().filter(|_| self.remaining > 0) {
            window.expect(self.remaining.min(self.max_bytes));
        }
        Frame::data(data)
    }

    /// Returns the memory that the largest message that starts in `data` needs, and whether it is compressed.
    fn scan(&mut self, mut data: &[u8]) -> (usize, bool) {
        let mut largest = (0, false);
        while data.len() > self.remaining {
            data.advance(std::mem::take(&mut self.remaining));
            let (part, rest) = data.split_at(data.len().min(PREFIX_BYTES - self.prefix.len()));
            self.prefix.extend_from_slice(part);
            data = rest;
            if let Some((flag, len)) = decode_prefix(&self.prefix) {
                self.prefix.clear();
                self.remaining = len;
                let is_compressed = flag != 0 && self.expands;
                if len <= self.max_bytes {
                    largest = largest.max((
                        if is_compressed { self.max_bytes } else { len },
                        is_compressed,
                    ));
                }
            }
        }
        self.remaining -= data.len();
        largest
    }
}

struct GatedBody {
    gate: Gate,
    body: Body,
}

impl http_body::Body for GatedBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> PolledFrame {
        let Self { gate, body } = self.get_mut();
        gate.poll_frame(cx, |cx| Pin::new(body).poll_frame(cx))
    }
}
