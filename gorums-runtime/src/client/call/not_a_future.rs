//! Helpful compiler errors for calls that are used as a `Future`.

use std::marker::PhantomData;

/// A bound that improves the compiler error for a call builder that is used as a `Future`.
///
/// No type implements this trait. Call builders implement [`IntoFuture`] instead, so that they can
/// be configured before they start.
#[diagnostic::on_unimplemented(
    message = "this is a call that has not started, not a future",
    label = "this call has not started",
    note = "write `call.start()` to send it now and run it in the background",
    note = "write `call.into_future()` where a future is needed"
)]
pub trait Started {
    /// The output of the future.
    type Output;
}

/// A bound that improves the compiler error for a call that is awaited without an ending.
///
/// No type implements this trait.
#[diagnostic::on_unimplemented(
    message = "this call needs an ending before it can be awaited",
    label = "add an ending such as `.majority()` before this",
    note = "keep the `.await`, and choose the replies to wait for: `.majority()`, `.all()`, `.first()`, `.threshold(n)` or `.quorum(..)`"
)]
pub trait HasEnding {
    /// The output of the future.
    type Output;
}

/// A bound that improves the compiler error for a correctable that is awaited. rustc's own advice,
/// to remove the `.await`, would cancel the call.
///
/// No type implements this trait.
#[diagnostic::on_unimplemented(
    message = "a correctable has several results, so it cannot be awaited directly",
    label = "add `.done()` before this",
    note = "keep the `.await`, and choose the result to wait for: `.done()` for the final one, or `.reached(level)`",
    note = "dropping a correctable cancels its call"
)]
pub trait HasOneResult {
    /// The output of the future.
    type Output;
}

/// The subject of these bounds. With a bound on the call itself, rustc would show its own message.
#[derive(Debug)]
pub struct NotAFuture<Call>(PhantomData<Call>);

/// Implements `Future` with an unsatisfiable bound, so that misuse reports the hint of the trait
/// `$hint`.
macro_rules! not_a_future {
    ($hint:ident for $call:ty, $($parameters:tt)*) => {
        #[doc(hidden)]
        impl<$($parameters)*> Future for $call
        where
            crate::client::call::NotAFuture<Self>: crate::client::call::$hint,
        {
            type Output = <crate::client::call::NotAFuture<Self> as crate::client::call::$hint>::Output;

            fn poll(
                self: std::pin::Pin<&mut Self>,
                _: &mut std::task::Context<'_>,
            ) -> std::task::Poll<Self::Output> {
                unreachable!("no type implements `{}`", stringify!($hint))
            }
        }
    };
}

pub(crate) use not_a_future;
