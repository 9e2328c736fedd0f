//! A helpful compiler error for a call builder that is used as a `Future`.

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

pub(crate) use not_a_future;
