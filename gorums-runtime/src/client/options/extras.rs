//! The options that few calls have, such as verification and a grace period.

use std::any::Any;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use tonic::Status;

use crate::rpc::{Deadline, NodeId, StreamCounting};

/// The rarely used options that only a call's builder or the runtime can set. They share one
/// pointer, so that other calls do not pay for them.
///
/// An option with a setter on `CallOptions` does not belong here. `CallOptions::applied_to` drops
/// the extras of options made with `inherit()`, and `CallOptions::for_steps` withholds a call's
/// extras from the steps of `each`.
#[derive(Clone, Default)]
pub(crate) struct Extras {
    /// The [`Verify`] functions, in the order in which they run.
    verifiers: Vec<Arc<Verifier>>,
    pub(crate) grace: Option<GraceLength>,
    pub(crate) stream_counting: Option<StreamCounting>,
    /// Whether a decided call cancels each reply stream once its node has replied.
    pub(crate) cancels_unread_streams: bool,
    /// The deadline of the [`EachCall`](crate::calls::EachCall) that created the handle.
    pub(crate) deadline: Option<Deadline>,
}

/// A function from a call's duration so far to the length of its grace period.
pub(crate) type GraceLength = Arc<dyn Fn(Duration) -> Duration + Send + Sync>;

/// A type-erased [`Verify`] function.
type Verifier = dyn Fn(NodeId, &dyn Any) -> BoxFuture<'_, Result<(), Status>> + Send + Sync;

impl Extras {
    /// Adds a check that runs after those that were added before.
    pub(crate) fn add_verifier<R: 'static>(&mut self, check: impl for<'a> Verify<'a, R>) {
        self.verifiers.push(Arc::new(move |node, reply| {
            let reply = reply
                .downcast_ref()
                .expect("a call's setter fixes its reply type");
            run(check.clone(), node, reply)
        }));
    }

    pub(super) fn has_verifiers(&self) -> bool {
        !self.verifiers.is_empty()
    }

    /// Runs the checks on a node's reply, until one fails.
    pub(crate) async fn verify(
        &self,
        node: NodeId,
        reply: &(dyn Any + Send + Sync),
    ) -> Result<(), Status> {
        for verifier in &self.verifiers {
            verifier(node, reply).await?;
        }
        Ok(())
    }
}

/// Boxes the check's future, because the compiler cannot otherwise prove that it is `Send` for
/// every lifetime.
fn run<'a, R>(
    check: impl Verify<'a, R>,
    node: NodeId,
    reply: &'a R,
) -> BoxFuture<'a, Result<(), Status>> {
    check(node, reply).boxed()
}

/// The bounds on an async closure that is passed to [`verify`](crate::QuorumCall::verify).
///
/// The closure is cloned for each reply, and its future may move to another thread. It is
/// implemented for all such closures and functions.
pub trait Verify<'a, R: 'a>:
    FnOnce(NodeId, &'a R) -> Self::Future + Clone + Send + Sync + 'static
{
    /// The closure's future.
    type Future: Future<Output = Result<(), Status>> + Send + 'a;
}

impl<'a, R: 'a, F, Fut> Verify<'a, R> for F
where
    F: FnOnce(NodeId, &'a R) -> Fut + Clone + Send + Sync + 'static,
    Fut: Future<Output = Result<(), Status>> + Send + 'a,
{
    type Future = Fut;
}
