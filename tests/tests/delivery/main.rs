//! Regression tests of the client's delivery guarantees.

mod aliases;
mod error_text;
mod may_be_handled;
mod one_way;
mod one_way_handlers;
mod shutdown;

use futures::{FutureExt, StreamExt};
use gorums_runtime::errors::{NodeError, NodeErrors};

/// Takes the errors that have been reported so far.
fn reported(errors: &mut NodeErrors) -> Vec<NodeError> {
    std::iter::from_fn(|| errors.next().now_or_never().flatten()).collect()
}
