//! Gives a call that has reached its deadline the status that gRPC specifies.

use std::pin::Pin;
use std::task::{Context, Poll};

use http::Response;
use pin_project_lite::pin_project;
use tonic::Code;
use tonic::body::Body;

use crate::rpc::{Deadline, status};

pin_project! {
    /// A response that fails with `DeadlineExceeded` at the caller's deadline, where tonic 0.14 or
    /// the handler would send `Cancelled`.
    ///
    /// It needs no timer. tonic starts its own a little later, and polls the response first.
    pub(crate) struct UntilDeadline<F> {
        deadline: Deadline,
        #[pin]
        response: F,
    }
}

impl<F> UntilDeadline<F> {
    pub(super) fn new(deadline: Deadline, response: F) -> Self {
        Self { deadline, response }
    }
}

impl<F: Future<Output = Result<Response<Body>, E>>, E> Future for UntilDeadline<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let this = self.project();
        let polled = this.response.poll(cx);
        if !this.deadline.has_passed() {
            return polled;
        }

        match polled? {
            Poll::Ready(response) if !is_cancelled(&response) => Poll::Ready(Ok(response)),
            _ => Poll::Ready(Ok(Deadline::exceeded().into_http())),
        }
    }
}

fn is_cancelled(response: &Response<Body>) -> bool {
    status::failure(response.headers()).is_some_and(|status| status.code() == Code::Cancelled)
}
