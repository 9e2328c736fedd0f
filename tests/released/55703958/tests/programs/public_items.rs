//! The new public items, for any types that meet the released bounds. That it compiles is the test.

use std::fmt::Debug;
use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use gorums_runtime::errors::NodeError;
use gorums_runtime::quorum::QuorumSystem;
use gorums_runtime::server::BoxResponse;
use gorums_runtime::tonic::body::Body;
use gorums_runtime::tonic::codegen::{Service, http};
use gorums_runtime::tonic::server::NamedService;
use gorums_runtime::{NodeId, Replies};

fn replies<T, R, S: QuorumSystem<Node = NodeId> + ?Sized, F: FnMut(&T) -> bool, I: IntoIterator<Item = NodeError>>() {
    let _: fn(&mut Replies<T>) -> &[NodeError] = Replies::errors;
    let _: fn(&mut Replies<T>, &S, F) -> bool = |replies, system, counts| replies.can_form(system, counts);
    let _: fn(&mut Replies<T>) -> Option<R> = Replies::give_up::<R>;
    let _: fn(&mut Replies<T>, Duration) -> bool = Replies::done_waiting;
    let _: fn(Replies<T>, I) -> Replies<T> = Replies::with_errors;
    let _: fn(Replies<T>, Duration) -> Replies<T> = Replies::with_elapsed;
    let _: fn(Replies<T>) -> Replies<T> = Replies::with_open_streams;
    let _: fn(&Replies<T>) -> bool = Replies::has_given_up;
}

/// Declares a function that compiles only if `BoxResponse<S>` has a trait whenever `S` has it.
macro_rules! inherits {
    ($($function:ident: $bound:path),*) => {$(
        fn $function<S: $bound>(service: S) -> impl $bound {
            let boxed: BoxResponse<S> = BoxResponse::new(service);
            boxed
        }
    )*};
}

inherits!(clone: Clone, debug: Debug, named: NamedService, send: Send, sync: Sync, unpin: Unpin);

type BoxedFuture<E> = Pin<Box<dyn Future<Output = Result<http::Response<Body>, E>> + Send>>;

fn service<S>(service: BoxResponse<S>) -> impl Service<http::Request<Body>, Response = http::Response<Body>, Error = S::Error, Future = BoxedFuture<S::Error>>
where
    S: Service<http::Request<Body>, Response = http::Response<String>, Future: Send + 'static>,
{
    service
}
