//! The limit on the handlers of one proved identity.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::Status;

use super::context::Context;

/// A function that returns the semaphore of a call's identity, if it has one.
pub(crate) type HandlerQuota = Arc<dyn Fn(&Context) -> Option<Arc<Semaphore>> + Send + Sync>;

/// Waits until the caller may run another handler, or the call is cancelled.
pub(super) async fn acquire(
    semaphore: Arc<Semaphore>,
    context: &Context,
) -> Result<OwnedSemaphorePermit, Status> {
    // Waiting calls hold any free permits, so this does not overtake them.
    if let Ok(permit) = Arc::clone(&semaphore).try_acquire_owned() {
        return Ok(permit);
    }
    let cancelled = async {
        // A one-way message is handled even after its timeout.
        if context.is_one_way() {
            context.abandoned().await;
        } else {
            context.cancelled().await;
        }
    };
    tokio::select! {
        biased;
        () = cancelled => Err(Status::resource_exhausted(
            "the call ended while it waited for the caller's other handlers (max_handlers_per_identity)",
        )),
        Ok(permit) = semaphore.acquire_owned() => Ok(permit),
    }
}
