//! An interceptor that changes nothing. Its presence moves calls off the runtime's fast paths.

use gorums_runtime::interceptors::{
    AnyMessage, CallWatch, ClientCall, ClientInterceptor, Next, ServerCall, ServerInterceptor,
};
use gorums_runtime::tonic::Status;

pub(crate) struct PassThrough;

impl ClientInterceptor for PassThrough {
    fn start(&self, _: &mut ClientCall<'_>) -> Result<Option<Box<dyn CallWatch>>, Status> {
        Ok(Some(Box::new(Self)))
    }
}

impl CallWatch for PassThrough {}

impl ServerInterceptor for PassThrough {
    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        tokio::task::yield_now().await;
        next.run(call).await
    }
}
