//! The limit on the handlers of one proved identity.

use std::sync::Arc;

use tonic::Status;

use super::context::Context;
use super::semaphore::{Semaphore, SemaphorePermit};

/// A function that returns the semaphore of a call's identity, if it has one.
pub(crate) type HandlerQuota = Arc<dyn Fn(&Context) -> Option<Arc<Semaphore>> + Send + Sync>;

/// Waits until the caller may run another handler, or the call is cancelled or skipped.
///
/// The result includes the semaphore, because the quota forgets one that is not referenced.
pub(super) async fn acquire(
    semaphore: Arc<Semaphore>,
    context: &Context,
) -> Result<(SemaphorePermit, Arc<Semaphore>), Status> {
    let permit = tokio::select! {
        biased;
        permit = semaphore.acquire(context) => permit?,
        // A one-way message outlasts its timeout, but not the loss of its connection.
        () = context.abandoned(), if context.is_one_way() => {
            return Err(Status::resource_exhausted(
                "the call ended while it waited for the caller's other handlers (max_handlers_per_identity)",
            ));
        }
    };

    Ok((permit.around_handler(), semaphore))
}
