//! What the compiler says where a call is taken for a future.

use std::pin::Pin;
use std::task::{Context, Poll};

/// A call that has started, and is therefore a future.
///
/// No type implements it: calls are turned into futures when they are awaited, so that they can be set up before.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is a call that has not started, and no future yet",
    label = "this call has not started",
    note = "write `call.start()` to send it now and go on: it needs no task of yours",
    note = "write `call.into_future()` where a future is needed"
)]
pub trait Started {
    /// What the future returns.
    type Output;

    /// Polls the future.
    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output>;
}

/// Makes the compiler say of a call why it is no future.
macro_rules! no_future {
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

pub(crate) use no_future;
