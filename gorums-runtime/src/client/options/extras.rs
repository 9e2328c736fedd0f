//! The options that few calls have: verification, a grace period and an inherited deadline.

use std::any::Any;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use tonic::Status;

use crate::rpc::{Deadline, NodeId};

/// The rarely used options of a call. They share one pointer, so that other calls do not pay for
/// them.
#[derive(Clone, Default)]
pub(crate) struct Extras {
    /// A [`Verifier`] of the call's reply type.
    verifier: Option<Arc<dyn Any + Send + Sync>>,
    pub(crate) grace: Option<GraceLength>,
    /// The deadline of the [`EachCall`](crate::calls::EachCall) that created the handle.
    pub(crate) deadline: Option<Deadline>,
}

/// A function from a call's duration so far to the length of its grace period.
pub(crate) type GraceLength = Arc<dyn Fn(Duration) -> Duration + Send + Sync>;

/// A type-erased [`Verify`] function, which passes on the replies that it accepts.
pub(crate) struct Verifier<R>(pub(crate) Box<VerifyFn<R>>);

type VerifyFn<R> = dyn Fn(NodeId, R) -> BoxFuture<'static, Result<R, Status>> + Send + Sync;

impl Extras {
    /// Adds a check that runs after those that were added before.
    pub(crate) fn add_verifier<R: Send + Sync + 'static>(
        &mut self,
        check: impl for<'a> Verify<'a, R>,
    ) {
        let earlier = self.verifier::<R>();
        let verify = move |node, mut reply| {
            let (earlier, check) = (earlier.clone(), check.clone());
            let verified = async move {
                if let Some(earlier) = earlier {
                    reply = earlier.0(node, reply).await?;
                }
                run(check, node, &reply).await?;
                Ok(reply)
            };
            verified.boxed()
        };
        self.verifier = Some(Arc::new(Verifier(Box::new(verify))));
    }

    pub(crate) fn verifier<R: 'static>(&self) -> Option<Arc<Verifier<R>>> {
        let verifier = self.verifier.clone()?.downcast();
        Some(verifier.expect("a call's setter fixes its reply type"))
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
