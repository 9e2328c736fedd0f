//! The limit that a handler sets on the unsent replies of its sink.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::util::Mutex;

/// With a lower limit, small replies would leave in chunks that `Unwritten` does not count, and
/// would pile up inside HTTP/2 instead.
const MIN_BYTES: usize = 2 * 1024;

/// A semaphore with a permit for each byte. A reply holds its permits until HTTP/2 takes it.
pub(super) struct BufferLimit(Mutex<Permits>);

#[derive(Clone)]
struct Permits {
    max_bytes: u32,
    free_bytes: Arc<Semaphore>,
}

impl Permits {
    fn new(bytes: usize) -> Self {
        let bytes = bytes.clamp(MIN_BYTES, Semaphore::MAX_PERMITS);
        Self {
            max_bytes: u32::try_from(bytes).unwrap_or(u32::MAX),
            free_bytes: Arc::new(Semaphore::new(bytes)),
        }
    }
}

impl BufferLimit {
    pub(super) fn new(bytes: usize) -> Self {
        Self(Mutex::new(Permits::new(bytes)))
    }

    /// Replaces the limit for later replies.
    pub(super) fn set(&self, bytes: usize) {
        *self.0.lock() = Permits::new(bytes);
    }

    /// Waits until a reply of `bytes` fits. One that exceeds the limit waits for an empty buffer.
    pub(super) async fn acquire(&self, bytes: usize) -> OwnedSemaphorePermit {
        let Permits {
            max_bytes,
            free_bytes,
        } = self.0.lock().clone();
        let permits = u32::try_from(bytes).unwrap_or(u32::MAX).min(max_bytes);
        let acquired = free_bytes.acquire_many_owned(permits).await;
        acquired.expect("the semaphore is never closed")
    }
}
