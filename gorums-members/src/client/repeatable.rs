//! The calls that a client may repeat in a newer view.

use gorums_runtime::QuorumCall;
use gorums_runtime::calls::{Decide, Decided, WithNodeIds};
use gorums_runtime::errors::QuorumCallError;
use gorums_runtime::members::ErrorsSoFar;

/// One [`QuorumCall`] that has not started, with or without
/// [`with_node_ids`](QuorumCall::with_node_ids). It yields nothing before its result.
///
/// An `async` block is not repeatable: repeating both phases of a write could apply it twice.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not one quorum call",
    label = "`Views::call` cannot repeat this",
    note = "return a call with its ending, as in `|register| register.write(state.clone()).majority()`, \
            and make one `Views::call` for each phase; for other calls, use `Views::current`"
)]
pub trait Repeatable:
    IntoFuture<Output = Result<Self::Value, QuorumCallError>, IntoFuture: ErrorsSoFar + Unpin>
{
    /// The result of a successful call.
    type Value;
}

impl<M: Decide<Q>, Q: Send + Sync + 'static> Repeatable for QuorumCall<M, Q> {
    type Value = M::Output;
}

impl<M: Decide<Q>, Q: Send + Sync + 'static> Repeatable for WithNodeIds<M, Q> {
    type Value = Decided<M::Output>;
}
