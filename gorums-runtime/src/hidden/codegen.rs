//! Support for generated code. It changes with the generator; do not use it directly.

use std::future::Ready;

pub use futures::Stream;
pub use tonic_prost::ProstCodec;

pub use crate::client::call::{
    Caller, Correct, CorrectableCall, CountsReplies, HasEnding, HasOneResult, MulticastCall,
    NodeCaller, NotAFuture, Started,
};
pub use crate::client::decide::{AllowsGrace, Decider};
pub use crate::server::service::{Handlers, Serve};

/// A marker that generated code refers to, so that the compile error with an older runtime names
/// the required version.
pub const NEEDS_GORUMS_RUNTIME_0_3_0_OR_LATER: () = ();

/// The body of a function that a mock does not implement.
///
/// # Panics
///
/// Always, with the name of the function.
pub fn not_mocked<T>(function: &str) -> T {
    panic!("the mock does not implement `{function}`")
}

/// The body of a function that a mock does not implement, if it returns a future.
///
/// # Panics
///
/// Always, with the name of the function.
pub fn not_mocked_future<T>(function: &str) -> Ready<T> {
    not_mocked(function)
}
