//! Interceptors that change no outcome. Their presence moves calls off the runtime's fast paths.

use std::sync::atomic::{AtomicU64, Ordering};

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
    fn admit_client(&self, _: &gorums_runtime::Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        tokio::task::yield_now().await;
        next.run(call).await
    }
}

/// Gives each streamed message its own metadata, so that plain gRPC clients renew their streams.
#[derive(Default)]
pub(crate) struct NumberMessages(AtomicU64);

impl ClientInterceptor for NumberMessages {
    fn start(&self, call: &mut ClientCall<'_>) -> Result<Option<Box<dyn CallWatch>>, Status> {
        if call.method().name() == "MulticastStream" {
            let number = self.0.fetch_add(1, Ordering::Relaxed);
            call.metadata_mut().insert("number", number.into());
        }
        Ok(None)
    }
}
