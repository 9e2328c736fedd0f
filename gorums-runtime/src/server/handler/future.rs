//! The type-erased future of a handler.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures::future::BoxFuture;
use pin_project_lite::pin_project;
use prost::Message;
use tonic::Status;

use crate::rpc::AnyMessage;

/// The future of any handler. Its message is `()` if the method has no reply, or streams them.
pub(crate) type HandlerFuture = BoxFuture<'static, Result<AnyMessage, Status>>;

/// Returns the future of a call that fails before its handler starts.
pub(crate) fn failed(status: Status) -> HandlerFuture {
    Box::pin(std::future::ready(Err(status)))
}

/// Boxes a handler's future and its output.
pub(crate) fn erase<T: Message + 'static>(
    future: impl Future<Output = Result<T, Status>> + Send + 'static,
) -> HandlerFuture {
    Box::pin(Erased { future })
}

pin_project! {
    // An async block would store the future twice, and `map_ok` adds more generic code.
    struct Erased<F> {
        #[pin]
        future: F,
    }
}

impl<T: Message + 'static, F: Future<Output = Result<T, Status>>> Future for Erased<F> {
    type Output = Result<AnyMessage, Status>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let output = ready!(self.project().future.poll(cx))?;
        Poll::Ready(Ok(AnyMessage::new(output)))
    }
}
