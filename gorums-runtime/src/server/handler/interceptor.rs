//! Server interceptors.

use std::any::TypeId;
use std::borrow::Cow;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use prost::Message;
use tokio::sync::oneshot;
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
/// replace its reply. It runs for every method of a replica and every caller on both transports,
/// including a system's calls to itself and a node's calls to its client. It also runs for unknown
/// methods and for undecodable or [refused](Self::admit) requests, for which `next` returns the
/// error. Requests over a size limit are rejected before any interceptor runs.
///
/// The status service and the services of `gorums-store` and `gorums-openraft` are replicas, so
/// members must pass a check like the one below too. Reflection passes only [`admit`](Self::admit).
/// Health checks and [unguarded services](crate::server::Router::add_unguarded_service) skip the
/// interceptors.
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
/// use gorums_runtime::interceptors::ServerInterceptor;
/// use gorums_runtime::tonic::Status;
/// use gorums_runtime::{Context, MethodDescriptor};
///
/// /// Requires a token for making calls, and for receiving the server's calls.
/// struct Token(&'static str);
///
/// impl Token {
///     fn check(&self, context: &Context) -> Result<(), Status> {
///         match context.metadata().get("token") {
///             Some(token) if token == self.0 => Ok(()),
///             _ => Err(Status::unauthenticated("the token is missing or wrong")),
///         }
///     }
/// }
///
/// impl ServerInterceptor for Token {
///     fn admit(&self, _: &MethodDescriptor, context: &Context) -> Result<(), Status> {
///         self.check(context)
///     }
///
///     fn admit_client(&self, context: &Context) -> Result<(), Status> {
///         self.check(context)
///     }
/// }
/// # fn example(router: gorums_runtime::server::Router) -> gorums_runtime::Server {
/// gorums_runtime::Server::new(router).intercept(Token("secret"))
/// # }
/// ```
///
/// A client that serves must put its token into
/// [`ManagerBuilder::metadata`](crate::ManagerBuilder::metadata) to pass both checks. The
/// [guide](crate::guide::interceptors) has examples of [`intercept`](Self::intercept).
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
    /// callers here. All interceptors are asked before any of them intercepts the call. They are
    /// also asked for each message of a streaming `multicast`, but only once for an upload or a
    /// reply stream.
    ///
    /// A refused call still passes through the interceptors, without a request. A reply that one
    /// of them gives from a cache is discarded. Only this interceptor or an outer one can turn the
    /// refusal into a reply, after `next` has returned it.
    ///
    /// # Errors
    ///
    /// The status fails the call, and the handler does not run. For a standard gRPC client,
    /// `Unauthenticated` and `PermissionDenied` end the whole stream of a streaming `multicast`.
    fn admit(&self, _method: &MethodDescriptor, _context: &Context) -> Result<(), Status> {
        Ok(())
    }

    /// Decides whether a client that [accepts calls](crate::ManagerBuilder::serve) joins the
    /// server's [`Clients`](crate::server::Clients). Such a client receives the server's calls with
    /// their metadata, and counts in their quorums. So an interceptor that refuses callers must
    /// apply its check here too. Any other returns `Ok(())`.
    ///
    /// It is called whenever such a client opens a node stream, so also after each reconnection.
    /// [`max_connection_age`](crate::Server::max_connection_age) makes clients reconnect, but a
    /// hostile one can keep its old stream. Removing its node key closes that stream too.
    ///
    /// `context` has the client's address and certificates, and the stream's headers as its
    /// metadata. Those include [`ManagerBuilder::metadata`](crate::ManagerBuilder::metadata), but
    /// not the entries that client interceptors add to calls. A manager's metadata never changes,
    /// so check a certificate or a long-lived token. Otherwise the client needs a new manager for
    /// each token.
    ///
    /// # Errors
    ///
    /// The status refuses the stream, so the client's own calls on node streams fail too. The
    /// client also finds the status in its [`connectivity`](crate::Manager::connectivity), and
    /// retries with back-off.
    fn admit_client(&self, context: &Context) -> Result<(), Status>;

    /// Handles a call, or lets `next` handle it. The default does the latter.
    ///
    /// # Errors
    ///
    /// The status is sent to the caller instead of a reply. For a one-way method, it becomes the
    /// node's error.
    fn intercept(
        &self,
        call: ServerCall,
        next: Next<'_>,
    ) -> impl Future<Output = Result<AnyMessage, Status>> + Send {
        next.run(call)
    }

    /// Returns a name in this interceptor's settings that matches none of the served `methods`. For
    /// `AllowedPeers`.
    #[doc(hidden)]
    fn unmatched_name(&self, _methods: &[&str]) -> Option<&str> {
        None
    }
}

/// Placeholder descriptor for calls to unknown methods.
pub(crate) static UNKNOWN: MethodDescriptor = MethodDescriptor::new("/unknown/Unknown");

/// The reason why a call has no request for its handler.
#[derive(Clone, Debug)]
pub(crate) struct RequestRejection {
    pub(crate) status: Status,
    /// The position of the interceptor whose `admit` has refused the call, if one has.
    refused_by: Option<usize>,
}

impl From<Status> for RequestRejection {
    fn from(status: Status) -> Self {
        Self {
            status,
            refused_by: None,
        }
    }
}

/// A dyn-compatible [`ServerInterceptor`].
trait DynInterceptor: Send + Sync {
    fn unmatched_name(&self, methods: &[&str]) -> Option<&str>;

    fn admit(&self, context: &Context) -> Result<(), Status>;

    fn admit_client(&self, context: &Context) -> Result<(), Status>;

    fn intercept<'a>(
        &'a self,
        call: ServerCall,
        next: Next<'a>,
    ) -> BoxFuture<'a, Result<AnyMessage, Status>>;
}

impl<I: ServerInterceptor> DynInterceptor for I {
    fn unmatched_name(&self, methods: &[&str]) -> Option<&str> {
        ServerInterceptor::unmatched_name(self, methods)
    }

    fn admit(&self, context: &Context) -> Result<(), Status> {
        ServerInterceptor::admit(self, context.method(), context)
    }

    fn admit_client(&self, context: &Context) -> Result<(), Status> {
        ServerInterceptor::admit_client(self, context)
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

    /// Returns a name in an interceptor's settings that matches none of the served `methods`.
    pub(crate) fn unmatched_name(&self, methods: &[&str]) -> Option<&str> {
        let mut interceptors = self.0.interceptors.iter();
        interceptors.find_map(|interceptor| interceptor.unmatched_name(methods))
    }

    /// Returns the semaphore that limits the handlers of a call's identity, if there is one.
    pub(super) fn semaphore(&self, context: &Context) -> Option<Arc<Semaphore>> {
        let semaphore_of = self.0.quota.as_ref()?;
        semaphore_of(context)
    }

    /// Asks the chain, if there is one, whether the request of a call may be decoded.
    pub(crate) fn admit(chain: Option<&Self>, context: &Context) -> Result<(), RequestRejection> {
        match chain {
            Some(chain) => chain.ask_all(context, |interceptor| interceptor.admit(context)),
            None => Ok(()),
        }
    }

    /// Asks the chain whether the server may call the client that is opening a node stream.
    pub(crate) fn admit_client(&self, context: &Context) -> Result<(), Status> {
        self.ask_all(context, |interceptor| interceptor.admit_client(context))
            .map_err(|rejection| rejection.status)
    }

    /// Applies `ask` to each interceptor, until one refuses or panics.
    fn ask_all(
        &self,
        context: &Context,
        ask: impl Fn(&dyn DynInterceptor) -> Result<(), Status>,
    ) -> Result<(), RequestRejection> {
        for (position, interceptor) in self.0.interceptors.iter().enumerate() {
            let status = match catch_panic(|| ask(&**interceptor)) {
                Ok(Ok(())) => continue,
                Ok(Err(status)) => status,
                Err(panic) => panicked_before_handler(context.method(), &panic),
            };

            let refused_by = Some(position);
            return Err(RequestRejection { status, refused_by });
        }
        Ok(())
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

        let reply = match call.refusal() {
            Some((position, refusal)) => {
                // Boxed, so that the futures of admitted calls stay small.
                let refused = self.run_refused(position, refusal, call, innermost);
                context.scope(refused.boxed()).await?
            }
            None => context.scope(self.run(call, innermost)).await?,
        };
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

    /// Runs a call that the interceptor at `position` has refused, so that no other one can answer
    /// it from a cache.
    async fn run_refused(
        self,
        position: usize,
        refusal: Status,
        call: ServerCall,
        handler: Handler,
    ) -> Result<AnyMessage, Status> {
        let chain = self.clone();
        let inner_refusal = refusal.clone();
        // The inner interceptors can only change the error that `next` has returned.
        let inner: Handler = Box::new(move |call| {
            Box::pin(async move {
                let inner = &chain.0.interceptors[position + 1..];
                match run_to(inner, handler, call).await {
                    (Err(status), Handled::Yes) => Err(status),
                    _ => Err(inner_refusal),
                }
            })
        });

        let outer = &self.0.interceptors[..=position];
        match run_to(outer, inner, call).await {
            (Ok(_), Handled::No) => Err(refusal),
            (outcome, _) => outcome,
        }
    }
}

/// Whether a call has passed through all interceptors and reached their handler.
enum Handled {
    Yes,
    No,
}

/// Runs `call` through `interceptors` towards `handler`.
async fn run_to(
    interceptors: &[Arc<dyn DynInterceptor>],
    handler: Handler,
    call: ServerCall,
) -> (Result<AnyMessage, Status>, Handled) {
    let (report, mut reached) = oneshot::channel();
    let next = Next {
        rest: interceptors,
        handler: Box::new(|call| {
            let _ = report.send(Handled::Yes);
            handler(call)
        }),
    };

    let outcome = next.run(call).await;
    (outcome, reached.try_recv().unwrap_or(Handled::No))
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
    request: Result<Option<AnyMessage>, RequestRejection>,
}

impl ServerCall {
    pub(super) fn new(
        context: Context,
        request: Result<Option<AnyMessage>, RequestRejection>,
    ) -> Self {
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
            ..Self::new(context, Err(rejection.into()))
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
        let request = self.request.map_err(|rejection| rejection.status)?;
        Ok((self.context, request))
    }

    /// Returns the position and the status of the interceptor that has refused the call, if any.
    fn refusal(&self) -> Option<(usize, Status)> {
        let rejection = self.request.as_ref().err()?;
        Some((rejection.refused_by?, rejection.status.clone()))
    }
}

debug_fields!(ServerCall, |call| {
    name: call.name,
    peer: call.context.peer(),
});
