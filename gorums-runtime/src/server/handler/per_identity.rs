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
    tokio::select! {
        biased;
        Ok(permit) = semaphore.acquire_owned() => Ok(permit),
        // A one-way message is handled however long it has waited.
        () = context.cancelled(), if !context.is_one_way() => Err(Status::resource_exhausted(
            "the call ended while it waited for the caller's other handlers (max_handlers_per_identity)",
        )),
    }
}
