//! Keeps ordinary clients from changing the members.

use gorums_runtime::Context;
use gorums_runtime::interceptors::{AnyMessage, Next, ServerCall, ServerInterceptor};
use gorums_runtime::tonic::Status;
use gorums_service::OperatorCheck;
use raft::proto::ClientRequest;
use raft::proto::client_request::Request;

/// Refuses a change of members unless an operator asks for it.
pub(crate) struct OnlyOperators(pub(crate) OperatorCheck);

impl ServerInterceptor for OnlyOperators {
    fn admit_client(&self, _: &Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        if let Some(ClientRequest {
            request: Some(Request::ChangeMembers(_)),
        }) = call.request_as()
        {
            self.0.authorize(call.context())?;
        }
        next.run(call).await
    }
}
