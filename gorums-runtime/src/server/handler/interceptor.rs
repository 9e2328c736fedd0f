//! Server interceptors, and the call that they see.

use std::borrow::Cow;
use std::fmt;
use std::future::ready;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use prost::Message;
use tonic::Status;
use tonic::metadata::MetadataMap;

use super::context::Context;
use crate::rpc::{AnyMessage, Method, MethodDescriptor};
use crate::server::request::panicked_at_once;
use crate::util::{debug_fields, guarded};

/// A function around each call that a server handles: before its handler, after it, or instead of it.
///
/// [`Router::intercept`](crate::server::Router::intercept) and [`Server::intercept`](crate::Server::intercept) add one. The
/// first one is outermost: it sees a call first and its outcome last.
///
/// An interceptor may refuse a call, wait, change the request and the metadata that the handler sees, and replace or look
/// at the reply. It sees the calls of all methods, on node streams and over plain gRPC, of members, clients and the process
/// itself, and those that nodes make to their client. It also sees the refusals of calls of unknown methods and of requests
/// that do not decode, from `next`. Requests beyond a size limit are refused before.
///
/// tower's layers and tonic's interceptors see HTTP requests instead. A node stream is one such request, however many calls
/// it carries: what has to hold for each call, such as a permission, belongs here.
///
/// An interceptor runs in the turn of its call: on a node stream, the client's next request waits for it as it waits for
/// the handler, unless either calls [`release`](Context::release). A panic fails the call with `Internal`.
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
/// The reply of a method with one reply is a message of the method's reply type; a reply of another type fails the call. One-way
/// methods, and those that stream their replies, reply with `()`. Of a stream of replies, an interceptor sees the end
/// only.
pub trait ServerInterceptor: Send + Sync + 'static {
    /// Handles a call, or lets `next` handle it.
    ///
    /// # Errors
    ///
    /// What the caller gets in place of a reply. The caller of a one-way method gets nothing over plain gRPC, and the node's
    /// error on a node stream.
    fn intercept(
        &self,
        call: ServerCall,
        next: Next<'_>,
    ) -> impl Future<Output = Result<AnyMessage, Status>> + Send;
}

/// Stands for all methods that are not known, in the contexts of their calls.
pub(crate) static UNKNOWN: MethodDescriptor = MethodDescriptor::new("/unknown/Unknown");

/// An interceptor of any type.
trait Erased: Send + Sync {
    fn intercept<'a>(
        &'a self,
        call: ServerCall,
        next: Next<'a>,
    ) -> BoxFuture<'a, Result<AnyMessage, Status>>;
}

impl<I: ServerInterceptor> Erased for I {
    fn intercept<'a>(
        &'a self,
        call: ServerCall,
        next: Next<'a>,
    ) -> BoxFuture<'a, Result<AnyMessage, Status>> {
        ServerInterceptor::intercept(self, call, next).boxed()
    }
}

type Handler = Box<dyn FnOnce(ServerCall) -> BoxFuture<'static, Result<AnyMessage, Status>> + Send>;

/// Handles a call in the end; `None` stands for a stream of requests, which it has. All handlers that return an `R` have this type,
/// so that what is around them is compiled once.
type Innermost<R> =
    Box<dyn FnOnce(Context, Option<AnyMessage>) -> BoxFuture<'static, Result<R, Status>> + Send>;

/// What is left of a call's way to its handler: the interceptors that come later, and the handler itself.
pub struct Next<'a> {
    rest: &'a [Arc<dyn Erased>],
    handler: Handler,
}

impl Next<'_> {
    /// Lets the call go on to its handler.
    ///
    /// # Errors
    ///
    /// How the call fails: in a later interceptor, in the handler, or because there is no such method or its request does
    /// not decode.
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

/// The interceptors of a server, the outermost first. There is at least one.
#[derive(Clone)]
pub(crate) struct Interceptors(Arc<Vec<Arc<dyn Erased>>>);

impl Interceptors {
    /// Adds an interceptor inside of those in `before`.
    pub(crate) fn push(before: &mut Option<Self>, interceptor: impl ServerInterceptor) {
        let Self(interceptors) = before.get_or_insert_with(|| Self(Arc::default()));
        Arc::make_mut(interceptors).push(Arc::new(interceptor));
    }

    /// Runs a call, which `handler` handles in the end.
    async fn around<R: Message + 'static>(
        self,
        call: ServerCall,
        handler: Innermost<R>,
    ) -> Result<R, Status> {
        let context = call.context().clone();
        let handler = |call: ServerCall| {
            async {
                let (context, request) = call.into_parts()?;
                Ok(AnyMessage::new(handler(context, request).await?))
            }
            .boxed()
        };
        let reply = context.scope(self.all(call, Box::new(handler))).await?;
        let reply = reply.downcast();
        reply.map_err(|_| of_another_type("reply", context.method()))
    }

    /// Shows `interceptors` a call of the unknown method `name`. Returns how it fails: with `refusal`, unless one of them fails
    /// it otherwise.
    pub(crate) async fn refuse(
        interceptors: Option<Self>,
        context: Context,
        name: String,
        refusal: Status,
    ) -> Status {
        let Some(interceptors) = interceptors else {
            return refusal;
        };
        let call = ServerCall::unknown(context, name.clone(), refusal.clone());
        let handler = |call: ServerCall| async { call.into_parts().and(Err(refusal)) }.boxed();
        match guarded(interceptors.all(call, Box::new(handler))).await {
            Ok(Err(status)) => status,
            Ok(Ok(_)) => Status::internal(format!(
                "an interceptor replied to {name:?}, which is no method of this server"
            )),
            Err(panicked) => panicked_at_once(&UNKNOWN, &panicked),
        }
    }

    async fn all(self, call: ServerCall, handler: Handler) -> Result<AnyMessage, Status> {
        let next = Next {
            rest: &self.0,
            handler,
        };
        next.run(call).await
    }
}

/// Handles a call of `M` within the server's interceptors, if it has any.
pub(crate) fn within<M, R, F>(
    interceptors: Option<&Interceptors>,
    context: Context,
    request: Result<M::Request, Status>,
    handler: impl FnOnce(Context, M::Request) -> F + Send + 'static,
) -> BoxFuture<'static, Result<R, Status>>
where
    M: Method,
    R: Message + 'static,
    F: Future<Output = Result<R, Status>> + Send + 'static,
{
    if let Err(status) = &request {
        context.timer().refuse(status);
    }
    match (interceptors, request) {
        (None, Ok(request)) => handler(context, request).boxed(),
        (None, Err(status)) => ready(Err(status)).boxed(),
        (Some(interceptors), request) => {
            let request = request.map(|request| Some(AnyMessage::new(request)));
            let handler =
                |context, request: Option<AnyMessage>| match request.map(AnyMessage::downcast) {
                    Some(Ok(request)) => handler(context, request).boxed(),
                    _ => ready(Err(of_another_type("request", &M::DESCRIPTOR))).boxed(),
                };
            let call = ServerCall::new(context, request);
            let interceptors = interceptors.clone();
            interceptors.around(call, Box::new(handler)).boxed()
        }
    }
}

/// Like [`within`], for a call whose requests are a stream that `handler` has.
pub(crate) fn within_of_stream<R, F>(
    interceptors: Option<&Interceptors>,
    context: Context,
    handler: impl FnOnce(Context) -> F + Send + 'static,
) -> BoxFuture<'static, Result<R, Status>>
where
    R: Message + 'static,
    F: Future<Output = Result<R, Status>> + Send + 'static,
{
    let Some(interceptors) = interceptors.cloned() else {
        return handler(context).boxed();
    };
    let call = ServerCall::new(context, Ok(None));
    let handler = |context, _| handler(context).boxed();
    interceptors.around(call, Box::new(handler)).boxed()
}

fn of_another_type(what: &str, method: &MethodDescriptor) -> Status {
    let method = method.full_name();
    Status::internal(format!(
        "an interceptor made the {what} of {method} a message of another type"
    ))
}

debug_fields!(Interceptors, |it| (it.0.len()));

/// A call on its way to its handler, as a [`ServerInterceptor`] sees it.
pub struct ServerCall {
    context: Context,
    /// The service and the method that are called, such as `register.Register/Read`.
    name: Cow<'static, str>,
    method: Option<&'static MethodDescriptor>,
    /// `None` if it is a stream. An error says why no handler will run.
    request: Result<Option<AnyMessage>, Status>,
}

impl ServerCall {
    fn new(context: Context, request: Result<Option<AnyMessage>, Status>) -> Self {
        let method = context.method();
        Self {
            context,
            name: method.full_name().into(),
            method: Some(method),
            request,
        }
    }

    /// A call of the unknown method `name`.
    fn unknown(context: Context, name: String, refusal: Status) -> Self {
        Self {
            name: name.into(),
            method: None,
            ..Self::new(context, Err(refusal))
        }
    }

    /// The service and the method that are called, such as `register.Register/Read`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The method that is called. `None` if there is no such method here.
    pub fn method(&self) -> Option<&'static MethodDescriptor> {
        self.method
    }

    /// What the handler will know about the call: who calls, its metadata, the time left.
    pub fn context(&self) -> &Context {
        &self.context
    }

    /// The metadata that the handler will see, to be added to or changed. The caller does not see the changes.
    pub fn metadata_mut(&mut self) -> &mut MetadataMap {
        self.context.metadata_mut()
    }

    /// Makes `parent` that of the handler's span.
    #[cfg(feature = "opentelemetry")]
    pub(crate) fn set_parent(&mut self, parent: opentelemetry::Context) {
        self.context.set_parent(parent);
    }

    /// The request. `None` if it does not decode, there is no such method, or the method takes a stream of requests.
    pub fn request(&self) -> Option<&AnyMessage> {
        self.request.as_ref().ok()?.as_ref()
    }

    /// The request, if its type is `T`.
    pub fn request_as<T: Message + 'static>(&self) -> Option<&T> {
        self.request()?.downcast_ref()
    }

    /// The request, to change it, if its type is `T`. The handler gets what it becomes.
    pub fn request_as_mut<T: Message + 'static>(&mut self) -> Option<&mut T> {
        self.request.as_mut().ok()?.as_mut()?.downcast_mut()
    }

    /// Splits the call for its handler.
    ///
    /// # Errors
    ///
    /// The call's refusal, if it has one.
    pub(crate) fn into_parts(self) -> Result<(Context, Option<AnyMessage>), Status> {
        Ok((self.context, self.request?))
    }
}

impl fmt::Debug for ServerCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ServerCall")
            .field("name", &self.name)
            .field("peer", &self.context.peer())
            .finish_non_exhaustive()
    }
}
