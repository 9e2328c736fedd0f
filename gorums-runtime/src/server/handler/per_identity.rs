//! The limit on the handlers of one proved identity.

use tonic::Status;

use super::interceptor::{Next, ServerCall, ServerInterceptor};
use crate::net::tls::IdentityQuota;
use crate::rpc::AnyMessage;

/// An interceptor that makes a call wait while its caller has too many running handlers.
pub(crate) struct HandlersPerIdentity(pub(crate) IdentityQuota);

impl ServerInterceptor for HandlersPerIdentity {
    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        let Some([certificate, ..]) = call.context().peer_certificates() else {
            return next.run(call).await;
        };
        let semaphore = self.0.of(certificate);
        let _permit = tokio::select! {
            biased;
            permit = semaphore.acquire() => permit,
            () = call.context().cancelled() => {
                return Err(Status::resource_exhausted(
                    "the call ended while it waited for the caller's other handlers (max_handlers_per_identity)",
                ));
            }
        };
        next.run(call).await
    }
}
