//! Interceptors that check callers with a function, and one that sends a token.

use gorums_runtime::interceptors::{
    AnyMessage, CallWatch, ClientCall, ClientInterceptor, Next, ServerCall, ServerInterceptor,
};
use gorums_runtime::{Context, MethodDescriptor};
use tonic::Status;
use tonic::metadata::MetadataMap;

/// The token that [`check_token`] accepts.
pub const SECRET: &str = "secret";

/// A function that accepts or refuses a caller.
pub trait Check: Fn(&Context) -> Result<(), Status> + Send + Sync + 'static {}

impl<F: Fn(&Context) -> Result<(), Status> + Send + Sync + 'static> Check for F {}

/// A check in `ServerInterceptor::admit`.
#[derive(Debug)]
pub struct Admit<F: Check>(pub F);

impl<F: Check> ServerInterceptor for Admit<F> {
    fn admit_client(&self, _: &Context) -> Result<(), Status> {
        Ok(())
    }

    fn admit(&self, _: &MethodDescriptor, context: &Context) -> Result<(), Status> {
        (self.0)(context)
    }
}

/// A check in `ServerInterceptor::admit_client`.
#[derive(Debug)]
pub struct AdmitClient<F: Check>(pub F);

impl<F: Check> ServerInterceptor for AdmitClient<F> {
    fn admit_client(&self, context: &Context) -> Result<(), Status> {
        (self.0)(context)
    }
}

/// A check in `ServerInterceptor::intercept`.
#[derive(Debug)]
pub struct Intercept<F: Check>(pub F);

impl<F: Check> ServerInterceptor for Intercept<F> {
    fn admit_client(&self, _: &Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        (self.0)(call.context())?;
        next.run(call).await
    }
}

/// A client interceptor that sends the function's token.
#[derive(Debug)]
pub struct SendToken<F>(pub F);

impl<F: Fn() -> String + Send + Sync + 'static> ClientInterceptor for SendToken<F> {
    fn start(&self, call: &mut ClientCall<'_>) -> Result<Option<Box<dyn CallWatch>>, Status> {
        let token = (self.0)().parse().expect("ASCII");
        call.metadata_mut().insert("token", token);
        Ok(None)
    }
}

/// Returns metadata with `token`.
pub fn with_token(token: &str) -> MetadataMap {
    let mut metadata = MetadataMap::new();
    metadata.insert("token", token.parse().expect("ASCII"));
    metadata
}

/// Returns the caller's token.
pub fn token(context: &Context) -> Option<&str> {
    context.metadata().get("token")?.to_str().ok()
}

/// Refuses the callers whose token is not [`SECRET`].
pub fn check_token(context: &Context) -> Result<(), Status> {
    match token(context) {
        Some(SECRET) => Ok(()),
        _ => Err(Status::permission_denied("no valid token")),
    }
}
