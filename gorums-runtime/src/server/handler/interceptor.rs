//! Server interceptors.

use std::any::TypeId;
use std::borrow::Cow;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use prost::Message;
use tonic::Status;
use tonic::metadata::MetadataMap;

use super::context::Context;
use super::future::{HandlerFuture, failed};
use super::per_identity::HandlerQuota;
use super::semaphore::Semaphore;
use crate::rpc::{AnyMessage, MethodDescriptor};
use crate::server::request::panicked_before_handler;
use crate::util::{catch_panic, catch_panic_async, debug_fields};

/// Middleware that wraps each call on a server. It can act before the handler, after it, or instead
/// of it.
///
/// [`Router::intercept`](crate::server::Router::intercept) and
/// [`Server::intercept`](crate::Server::intercept) add one. The first one is outermost: it sees a
/// call first and its outcome last.
///
/// An interceptor may reject or delay a call, modify its request and metadata, and inspect or
/// replace its reply. It runs for every method and caller on both transports, including a system's
/// calls to itself and a node's calls to its client. It also runs for unknown methods and for
/// undecodable or [refused](Self::admit) requests, for which `next` returns the error. Requests
/// over a size limit are rejected before any interceptor runs.
///
/// tower layers and tonic interceptors see HTTP requests instead, and a whole node stream is a
/// single HTTP request. Per-call checks, such as authorization, therefore belong in a
/// `ServerInterceptor`.
///
/// On a node stream, the client's next request waits for the interceptor as it does for the
/// handler, unless either calls [`release`](Context::release). A panic fails the call with
/// `Internal`.
///
/// ```
/// use gorums_runtime::interceptors::{AnyMessage, Next, ServerCall, ServerInterceptor};
/// use gorums_runtime::tonic::Status;
///
/// /// Lets only calls with the right token through.
/// struct Token(&'static str);
///
/// impl ServerInterceptor for Token {
///     async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
///         let token = call.context().metadata().get("token");
///         if token.is_none_or(|token| token != self.0) {
///             return Err(Status::permission_denied(format!("{} needs a token", call.name())));
///         }
///         next.run(call).await
///     }
/// }
/// # fn example(router: gorums_runtime::server::Router) -> gorums_runtime::Server {
/// gorums_runtime::Server::new(router).intercept(Token("secret"))
/// # }
/// ```
///
/// # Replies
///
/// For a method with one reply, the returned message must have the method's reply type, or the call
/// fails. For one-way and server-streaming methods, it is `()`. An interceptor sees only the final
/// status of a reply stream.
pub trait ServerInterceptor: Send + Sync + 'static {
    /// Decides whether a call of `method` may be decoded. The default admits every call.
    ///
    /// A decoded request can take many times the memory of its bytes, so refuse unauthorized
    /// callers here. All interceptors are asked before any of them intercepts the call. A refused
    /// call still passes through them, without a request.
    ///
    /// # Errors
    ///
    /// The status fails the call, and the handler does not run.
    fn admit(&self, _method: &MethodDescriptor, _context: &Context) -> Result<(), Status> {
        Ok(())
    }

    /// Handles a call, or lets `next` handle it. The default does the latter.
    ///
    /// # Errors
    ///
    /// The status is sent to the caller instead of a reply. For a one-way method, it becomes the
    /// node's error on a node stream, and the caller does not see it over plain gRPC.
    fn intercept(
        &self,
        call: ServerCall,
        next: Next<'_>,
    ) -> impl Future<Output = Result<AnyMessage, Status>> + Send {
        next.run(call)
    }

    /// Receives the full names of the served methods when a server starts. For `AllowedPeers`.
    #[doc(hidden)]
    fn check_served_methods(&self, _methods: &[&str]) {}
}

/// Placeholder descriptor for calls to unknown methods.
pub(crate) static UNKNOWN: MethodDescriptor = MethodDescriptor::new("/unknown/Unknown");

/// A dyn-compatible [`ServerInterceptor`].
trait DynInterceptor: Send + Sync {
    fn check_served_methods(&self, methods: &[&str]);

    fn admit(&self, context: &Context) -> Result<(), Status>;

    fn intercept<'a>(
        &'a self,
        call: ServerCall,
        next: Next<'a>,
    ) -> BoxFuture<'a, Result<AnyMessage, Status>>;
}

impl<I: ServerInterceptor> DynInterceptor for I {
    fn check_served_methods(&self, methods: &[&str]) {
        ServerInterceptor::check_served_methods(self, methods);
    }

    fn admit(&self, context: &Context) -> Result<(), Status> {
        ServerInterceptor::admit(self, context.method(), context)
    }

    fn intercept<'a>(
        &'a self,
        call: ServerCall,
        next: Next<'a>,
    ) -> BoxFuture<'a, Result<AnyMessage, Status>> {
        ServerInterceptor::intercept(self, call, next).boxed()
    }
}

type Handler = Box<dyn FnOnce(ServerCall) -> HandlerFuture + Send>;

/// The rest of the interceptor chain, followed by the handler.
pub struct Next<'a> {
    rest: &'a [Arc<dyn DynInterceptor>],
    handler: Handler,
}

impl Next<'_> {
    /// Runs the remaining interceptors and the handler.
    ///
    /// # Errors
    ///
    /// If a later interceptor or the handler fails, the method is unknown, or the request cannot be
    /// decoded.
    pub async fn run(self, call: ServerCall) -> Result<AnyMessage, Status> {
        match self.rest.split_first() {
            Some((interceptor, rest)) => {
                let handler = self.handler;
                interceptor.intercept(call, Next { rest, handler }).await
            }
            None => (self.handler)(call).await,
        }
    }
}

debug_fields!(Next<'_>, |_| {});

/// A server's interceptor chain, and its limit on the handlers of an identity.
#[derive(Clone, Default)]
pub(crate) struct Interceptors(Arc<Chain>);

#[derive(Clone, Default)]
struct Chain {
    /// Outermost first.
    interceptors: Vec<Arc<dyn DynInterceptor>>,
    quota: Option<HandlerQuota>,
}

impl Interceptors {
    /// Appends an interceptor, creating the chain if necessary.
    pub(crate) fn push(chain: &mut Option<Self>, interceptor: impl ServerInterceptor) {
        let chain = Arc::make_mut(&mut chain.get_or_insert_default().0);
        chain.interceptors.push(Arc::new(interceptor));
    }

    /// Sets the limit on handlers, creating the chain if necessary.
    #[cfg(feature = "_tls-any")]
    pub(crate) fn set_quota(chain: &mut Option<Self>, quota: HandlerQuota) {
        Arc::make_mut(&mut chain.get_or_insert_default().0).quota = Some(quota);
    }

    /// Shows the full names of the served `methods` to each interceptor.
    pub(crate) fn check_served_methods(&self, methods: &[&str]) {
        for interceptor in &self.0.interceptors {
            interceptor.check_served_methods(methods);
        }
    }

    /// Returns the semaphore that limits the handlers of a call's identity, if there is one.
    pub(super) fn semaphore(&self, context: &Context) -> Option<Arc<Semaphore>> {
        let semaphore_of = self.0.quota.as_ref()?;
        semaphore_of(context)
    }

    /// Asks the chain, if there is one, whether the request of a call may be decoded.
    pub(crate) fn admit(chain: Option<&Self>, context: &Context) -> Result<(), Status> {
        let Some(Self(chain)) = chain else {
            return Ok(());
        };

        let outcome = catch_panic(|| {
            for interceptor in &chain.interceptors {
                interceptor.admit(context)?;
            }
            Ok(())
        });
        outcome.unwrap_or_else(|panic| Err(panicked_before_handler(context.method(), &panic)))
    }

    /// Runs `call` through the chain and then `handler`, whose request is `None` for a
    /// client-streaming method. The chain must return a message of the type `output`.
    pub(super) async fn around(
        self,
        call: ServerCall,
        output: TypeId,
        handler: impl FnOnce(Context, Option<AnyMessage>) -> HandlerFuture + Send + 'static,
    ) -> Result<AnyMessage, Status> {
        let context = call.context().clone();
        let innermost: Handler = Box::new(|call| match call.into_parts() {
            Ok((context, request)) => handler(context, request),
            Err(status) => failed(status),
        });

        let reply = context.scope(self.run(call, innermost)).await?;
        reply
            .check_type(output)
            .map_err(|_| wrong_type("reply", context.method()))
    }

    /// Runs a call to the unknown method `name` through the chain. Returns `rejection`, unless an
    /// interceptor returns a different error.
    pub(crate) async fn refuse(
        interceptors: Option<Self>,
        context: Context,
        name: String,
        rejection: Status,
    ) -> Status {
        let Some(interceptors) = interceptors else {
            return rejection;
        };

        let call = ServerCall::unknown(context, name.clone(), rejection.clone());
        let handler: Handler =
            Box::new(|call| async { call.into_parts().and(Err(rejection)) }.boxed());

        match catch_panic_async(interceptors.run(call, handler)).await {
            Ok(Err(status)) => status,
            Ok(Ok(_)) => Status::internal(format!(
                "an interceptor replied to {name:?}, which is not a method of this server"
            )),
            Err(panicked) => panicked_before_handler(&UNKNOWN, &panicked),
        }
    }

    async fn run(self, call: ServerCall, handler: Handler) -> Result<AnyMessage, Status> {
        let next = Next {
            rest: &self.0.interceptors,
            handler,
        };
        next.run(call).await
    }
}

pub(super) fn wrong_type(what: &str, method: &MethodDescriptor) -> Status {
    let method = method.full_name();
    Status::internal(format!(
        "an interceptor replaced the {what} of {method} with a message of another type"
    ))
}

debug_fields!(Interceptors, |chain| (chain.0.interceptors.len()));

/// An incoming call, as passed to a [`ServerInterceptor`].
pub struct ServerCall {
    context: Context,
    /// The full method name, such as `register.Register/Read`.
    name: Cow<'static, str>,
    method: Option<&'static MethodDescriptor>,
    /// `None` for a request stream. An error if the method is unknown, or the request is refused or
    /// cannot be decoded.
    request: Result<Option<AnyMessage>, Status>,
}

impl ServerCall {
    pub(super) fn new(context: Context, request: Result<Option<AnyMessage>, Status>) -> Self {
        let method = context.method();
        Self {
            context,
            name: method.full_name().into(),
            method: Some(method),
            request,
        }
    }

    /// Creates a call to the unknown method `name`.
    fn unknown(context: Context, name: String, rejection: Status) -> Self {
        Self {
            name: name.into(),
            method: None,
            ..Self::new(context, Err(rejection))
        }
    }

    /// Returns the full method name, such as `register.Register/Read`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the method being called, or `None` if the server does not have it.
    pub fn method(&self) -> Option<&'static MethodDescriptor> {
        self.method
    }

    /// Returns the context that the handler will receive.
    pub fn context(&self) -> &Context {
        &self.context
    }

    /// Returns the metadata for modification. The handler sees the changes; the caller does not.
    pub fn metadata_mut(&mut self) -> &mut MetadataMap {
        self.context.metadata_mut()
    }

    /// Sets the remote parent of the handler's span.
    #[cfg(feature = "opentelemetry")]
    pub(crate) fn set_parent(&mut self, parent: opentelemetry::Context) {
        self.context.set_parent(parent);
    }

    /// Returns the request, or `None` if it was refused or cannot be decoded, or if the method is
    /// unknown or client-streaming.
    pub fn request(&self) -> Option<&AnyMessage> {
        self.request.as_ref().ok()?.as_ref()
    }

    /// Returns the request, if its type is `T`.
    pub fn request_as<T: Message + 'static>(&self) -> Option<&T> {
        self.request()?.downcast_ref()
    }

    /// Returns the request for modification, if its type is `T`. The handler receives the modified
    /// request.
    pub fn request_as_mut<T: Message + 'static>(&mut self) -> Option<&mut T> {
        self.request.as_mut().ok()?.as_mut()?.downcast_mut()
    }

    /// Returns the handler's arguments, or the error that prevents it from running.
    pub(crate) fn into_parts(self) -> Result<(Context, Option<AnyMessage>), Status> {
        Ok((self.context, self.request?))
    }
}

debug_fields!(ServerCall, |call| {
    name: call.name,
    peer: call.context.peer(),
});
