//! Keeps unsent messages in their queue, where they can be cancelled, instead of inside HTTP/2.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::task::AtomicWaker;

/// The unwritten bytes beyond which a body waits. hyper 1 itself would take up to 1 MiB. With
/// less than a whole batch, concurrent calls of 64 KiB lose a tenth of their throughput.
pub(crate) const MAX_UNWRITTEN_BYTES: usize = 96 * 1024;

/// Smaller chunks are not worth an allocation.
const MIN_COUNTED_BYTES: usize = 1024;

/// The bytes that HTTP/2 has taken from a body, but not yet written to the socket.
#[derive(Debug, Default)]
pub(crate) struct Unwritten {
    bytes: AtomicUsize,
    body: AtomicWaker,
}

impl Unwritten {
    /// Counts `chunk` until HTTP/2 drops it. A clone would keep it counted.
    #[inline]
    pub(crate) fn count(self: &Arc<Self>, chunk: Bytes) -> Bytes {
        if chunk.len() < MIN_COUNTED_BYTES {
            return chunk;
        }

        self.bytes.fetch_add(chunk.len(), SeqCst);
        Bytes::from_owner(Counted {
            chunk,
            unwritten: Arc::clone(self),
        })
    }

    #[inline]
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.load(SeqCst)
    }

    /// Returns `Ready` when HTTP/2 may have another chunk.
    #[inline]
    pub(crate) fn poll_room(&self, cx: &Context<'_>) -> Poll<()> {
        self.poll_at_most(MAX_UNWRITTEN_BYTES, cx)
    }

    #[inline]
    pub(crate) fn poll_at_most(&self, bytes: usize, cx: &Context<'_>) -> Poll<()> {
        if self.bytes() > bytes {
            self.body.register(cx.waker());
            // HTTP/2 may have dropped a chunk before the waker was registered.
            if self.bytes() > bytes {
                return Poll::Pending;
            }
        }
        Poll::Ready(())
    }
}

/// A chunk that counts as unwritten until it is dropped.
struct Counted {
    chunk: Bytes,
    unwritten: Arc<Unwritten>,
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.chunk
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.unwritten.bytes.fetch_sub(self.chunk.len(), SeqCst);
        self.unwritten.body.wake();
    }
}
