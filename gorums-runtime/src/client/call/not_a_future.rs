//! Helpful compiler errors for call builders that are used as a `Future`.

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

/// The subject of the [`HasEnding`] bound. With the bound on the call itself, rustc would show its
/// own message at an `.await`.
#[derive(Debug)]
pub struct WithoutEnding<Call>(PhantomData<Call>);

/// Implements `Future` with an unsatisfiable bound, so that misuse reports the [`HasEnding`] hint.
macro_rules! needs_ending {
    ($call:ty, $($parameters:tt)*) => {
        #[doc(hidden)]
        impl<$($parameters)*> Future for $call
        where
            super::WithoutEnding<Self>: super::HasEnding,
        {
            type Output = <super::WithoutEnding<Self> as super::HasEnding>::Output;

            fn poll(
                self: std::pin::Pin<&mut Self>,
                _: &mut std::task::Context<'_>,
            ) -> std::task::Poll<Self::Output> {
                unreachable!("no type implements `HasEnding`")
            }
        }
    };
}

pub(crate) use {needs_ending, not_a_future};
