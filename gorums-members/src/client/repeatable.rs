//! The calls that a client may repeat in a newer view.

use gorums_runtime::QuorumCall;
use gorums_runtime::calls::{Decide, Decided, Idempotent, WithNodeIds};
use gorums_runtime::errors::QuorumCallError;
use gorums_runtime::members::{CountsNodes, ErrorsSoFar};

/// One [`QuorumCall`] of an idempotent method that has not started, with or without
/// [`with_node_ids`](QuorumCall::with_node_ids). It yields nothing before its result.
///
/// ```
/// # use gorums_members::Views;
/// # use gorums_runtime::AggregateCall;
/// # use gorums_runtime::calls::Idempotent;
/// fn read<M: Idempotent>(views: &Views<()>, query: fn(&()) -> AggregateCall<M>) {
///     let read = views.call(|all| query(all).majority());
/// }
/// ```
///
/// The method needs `option idempotency_level = IDEMPOTENT` or `NO_SIDE_EFFECTS` in its proto,
/// because a member may handle the request in both views:
///
/// ```compile_fail,E0277
/// # use gorums_members::Views;
/// # use gorums_runtime::{AggregateCall, Method};
/// fn count<M: Method>(views: &Views<()>, increment: fn(&()) -> AggregateCall<M>) {
///     let count = views.call(|all| increment(all).majority());
/// }
/// ```
///
/// The call must not end with `first`, whose reply can be stale. `cargo build` reports that, but
/// `cargo check` does not:
///
/// ```compile_fail,E0080
/// # mod proto { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/members/register/generated/register.rs")); }
/// # use gorums_members::Views;
/// # use proto::Slot;
/// # use proto::acceptors_gorums::AcceptorsConfiguration;
/// # fn example(acceptors: &Views<AcceptorsConfiguration>) {
/// let read = acceptors.call(|all| all.prepare(Slot::default()).first());
/// # let _ = futures::FutureExt::now_or_never(read);
/// # }
/// # std::hint::black_box(example as fn(&_));
/// ```
///
/// An `async` block is not repeatable: repeating both phases of a write could apply it twice.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not one quorum call of an idempotent method",
    label = "`Views::call` cannot repeat this",
    note = "return a call with its ending, as in `|register| register.write(state.clone()).majority()`, \
            and make one `Views::call` for each phase; for other calls, use `Views::current`",
    note = "the method needs `option idempotency_level = IDEMPOTENT;` or `NO_SIDE_EFFECTS` in its proto"
)]
pub trait Repeatable:
    IntoFuture<
        Output = Result<Self::Value, QuorumCallError>,
        IntoFuture: CountsNodes + ErrorsSoFar + Unpin,
    >
{
    /// The result of a successful call.
    type Value;

    /// Whether the call ends with `first`.
    #[doc(hidden)]
    const TAKES_ONE_REPLY: bool;
}

impl<M: Decide<Q> + Idempotent, Q: Send + Sync + 'static> Repeatable for QuorumCall<M, Q> {
    type Value = M::Output;

    const TAKES_ONE_REPLY: bool = M::TAKES_ONE_REPLY;
}

impl<M: Decide<Q> + Idempotent, Q: Send + Sync + 'static> Repeatable for WithNodeIds<M, Q> {
    type Value = Decided<M::Output>;

    const TAKES_ONE_REPLY: bool = M::TAKES_ONE_REPLY;
}
