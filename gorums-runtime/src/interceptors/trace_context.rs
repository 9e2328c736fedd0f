//! An interceptor that propagates the W3C trace context.

use opentelemetry::Context as OtelContext;
use opentelemetry::trace::{SpanContext, TraceContextExt};
use tonic::Status;
use tonic::metadata::AsciiMetadataValue;
use tracing::Span;
use tracing_opentelemetry::OpenTelemetrySpanExt;

use super::traceparent::{self, TRACEPARENT, TRACESTATE};
use crate::client::options::{CallWatch, ClientCall, ClientInterceptor};
use crate::rpc::AnyMessage;
use crate::server::handler::{Next, ServerCall, ServerInterceptor};

/// An interceptor that makes a handler's span a child of the caller's span, across processes.
///
/// On a client, it adds the [W3C trace context](https://www.w3.org/TR/trace-context/) of the call's
/// span to the metadata, as `traceparent` and `tracestate`. On a server, it reads these entries and
/// sets the parent of the handler's span. Calls made by a handler run inside its span, so one trace
/// shows a call and all its nested calls. This works on node streams, over plain gRPC and for calls
/// from servers to their clients. It interoperates with other gRPC clients and servers that use the
/// W3C format.
///
/// Spans are exported by a [tracing-opentelemetry](https://docs.rs/tracing-opentelemetry) layer,
/// for example over OTLP. They have the level `DEBUG` and the target `gorums_runtime`, so the
/// layer's filter must enable them. Without that layer, nothing is sent. You do not need an
/// `opentelemetry` propagator.
///
/// **The layer must be from tracing-opentelemetry 0.34**, which goes with opentelemetry 0.33. With
/// another version, the program compiles, but no call carries a trace. So create the layer with the
/// re-export [`gorums_runtime::tracing_opentelemetry`](crate::tracing_opentelemetry).
///
/// Malformed or oversized entries are ignored. A parent-based sampler lets clients choose which of
/// their calls are sampled. To prevent that, run
/// [`AllowedPeers`](crate::interceptors::AllowedPeers) or your own check before this interceptor,
/// or use a different sampler.
///
/// ```
/// # fn example(replica: gorums_runtime::server::Router, manager: gorums_runtime::ManagerBuilder) {
/// use gorums_runtime::Server;
/// use gorums_runtime::interceptors::TraceContext;
///
/// let server = Server::new(replica).intercept(TraceContext);
/// let manager = manager.intercept(TraceContext);
/// # }
/// ```
#[derive(Clone, Copy, Debug, Default)]
pub struct TraceContext;

/// Returns the span context to propagate with a new call.
fn current() -> SpanContext {
    let context = Span::current().context();
    let context = if context.span().span_context().is_valid() {
        context
    } else {
        // The span may have been started through OpenTelemetry rather than `tracing`.
        OtelContext::current()
    };
    context.span().span_context().clone()
}

impl ClientInterceptor for TraceContext {
    fn start(&self, call: &mut ClientCall<'_>) -> Result<Option<Box<dyn CallWatch>>, Status> {
        let span = current();
        if !span.is_valid() {
            return Ok(None);
        }

        // Both values should be visible ASCII. A value that is not is omitted.
        let metadata = call.metadata_mut();
        let Ok(parent) = traceparent::format(&span).parse::<AsciiMetadataValue>() else {
            return Ok(None);
        };
        metadata.insert(TRACEPARENT, parent);

        metadata.remove(TRACESTATE);
        if let Ok(state) = span.trace_state().header().parse::<AsciiMetadataValue>()
            && !state.is_empty()
        {
            metadata.insert(TRACESTATE, state);
        }

        Ok(None)
    }
}

impl ServerInterceptor for TraceContext {
    fn admit_client(&self, _: &crate::Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, mut call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        if let Some(caller) = traceparent::read(call.context().metadata()) {
            call.set_parent(OtelContext::new().with_remote_span_context(caller));
        }
        next.run(call).await
    }
}
