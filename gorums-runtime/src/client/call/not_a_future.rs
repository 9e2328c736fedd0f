//! Helpful compiler errors for calls that are used as a `Future`.

use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};

/// A bound that improves the compiler error for a call builder that is used as a `Future`.
///
/// No type implements this trait. Call builders implement [`IntoFuture`] instead, so that they can
/// be configured before they start.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is a call that has not started, not a future",
    label = "this call has not started",
    note = "write `call.start()` to send it now and run it in the background",
    note = "write `call.into_future()` where a future is needed"
)]
pub trait Started {
    /// The output of the future.
    type Output;

    /// Polls the future.
    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output>;
}

/// Implements `Future` with an unsatisfiable bound, so that misuse reports the [`Started`] hint.
macro_rules! not_a_future {
    ($call:ty, $($parameters:tt)*) => {
        #[doc(hidden)]
        impl<$($parameters)*> Future for $call
        where
            Self: crate::client::call::Started,
        {
            type Output = <Self as crate::client::call::Started>::Output;

            fn poll(
                self: std::pin::Pin<&mut Self>,
                cx: &mut std::task::Context<'_>,
            ) -> std::task::Poll<Self::Output> {
                crate::client::call::Started::poll(self, cx)
            }
        }
    };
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

/// The subject of the bounds [`HasEnding`] and [`HasOneResult`]. With a bound on the call itself,
/// rustc would show its own message at an `.await`.
#[derive(Debug)]
pub struct WithoutEnding<Call>(PhantomData<Call>);

/// Implements `Future` with an unsatisfiable bound, so that an `.await` reports the hint of the
/// trait `$hint`.
macro_rules! not_awaitable {
    ($hint:ident for $call:ty, $($parameters:tt)*) => {
        #[doc(hidden)]
        impl<$($parameters)*> Future for $call
        where
            super::WithoutEnding<Self>: super::$hint,
        {
            type Output = <super::WithoutEnding<Self> as super::$hint>::Output;

            fn poll(
                self: std::pin::Pin<&mut Self>,
                _: &mut std::task::Context<'_>,
            ) -> std::task::Poll<Self::Output> {
                unreachable!("no type implements `{}`", stringify!($hint))
            }
        }
    };
}

pub(crate) use {not_a_future, not_awaitable};
