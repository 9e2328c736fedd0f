//! The limit that a handler sets on the unsent replies of its sink.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// With a lower limit, small replies would leave in chunks that `Unwritten` does not count, and
/// would pile up inside HTTP/2 instead.
const MIN_BYTES: usize = 2 * 1024;

/// A semaphore with a permit for each byte. A reply holds its permits until HTTP/2 takes it.
#[derive(Clone)]
pub(super) struct BufferLimit {
    max_bytes: u32,
    free_bytes: Arc<Semaphore>,
}

impl BufferLimit {
    pub(super) fn new(bytes: usize) -> Self {
        let bytes = bytes.clamp(MIN_BYTES, Semaphore::MAX_PERMITS);
        Self {
            max_bytes: u32::try_from(bytes).unwrap_or(u32::MAX),
            free_bytes: Arc::new(Semaphore::new(bytes)),
        }
    }

    /// Waits until a reply of `bytes` fits. One that exceeds the limit waits for an empty buffer.
    pub(super) async fn acquire(&self, bytes: usize) -> OwnedSemaphorePermit {
        let permits = u32::try_from(bytes).unwrap_or(u32::MAX).min(self.max_bytes);
        Arc::clone(&self.free_bytes)
            .acquire_many_owned(permits)
            .await
            .expect("the semaphore is never closed")
    }
}
