//! Measures how long handlers take.

use std::pin::Pin;
use std::task::{Context, Poll};

use pin_project_lite::pin_project;
use tokio::time::Instant;
use tonic::{Code, Status};

use crate::client::nested::{ParentCall, Scoped};
use crate::observe::metrics::Began;

pin_project! {
    /// A handler future that records its duration and status code, if metrics are enabled.
    pub(crate) struct Timed<F> {
        #[pin]
        handler: Scoped<F>,
        state: State,
    }

    impl<F> PinnedDrop for Timed<F> {
        fn drop(this: Pin<&mut Self>) {
            let this = this.project();
            // The state is `Polling` only if the handler panicked.
            let code = match this.state {
                State::Polling(_) => Code::Internal,
                _ => Code::Cancelled,
            };
            this.state.end(this.handler.parent(), code);
        }
    }
}

/// The state of a handler, with its start time if metrics are enabled.
#[derive(Clone, Copy)]
enum State {
    Idle(Option<Began>),
    Polling(Option<Began>),
    Ended,
}

impl State {
    fn suspend(&mut self) {
        *self = match *self {
            // Only handlers that finish in their first poll may skip timing.
            Self::Polling(Some(Began::Untimed)) => Self::Idle(Some(Began::At(Instant::now()))),
            Self::Polling(began) => Self::Idle(began),
            other => other,
        };
    }

    #[inline]
    fn end(&mut self, call: Option<&dyn ParentCall>, code: Code) {
        if let Self::Idle(Some(began)) | Self::Polling(Some(began)) = *self
            && let Some(timer) = call.and_then(ParentCall::timer)
        {
            timer.end(began, code);
        }
        *self = Self::Ended;
    }
}

fn code<T>(outcome: &Result<T, Status>) -> Code {
    outcome.as_ref().err().map_or(Code::Ok, Status::code)
}

impl<F> Timed<F> {
    #[inline]
    pub(super) fn new(handler: Scoped<F>, began: Option<Began>) -> Self {
        Self {
            handler,
            state: State::Idle(began),
        }
    }
}

impl<T, F: Future<Output = Result<T, Status>>> Future for Timed<F> {
    type Output = F::Output;

    #[inline(always)]
    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let mut this = self.project();
        if let State::Idle(began) = *this.state {
            *this.state = State::Polling(began);
        }

        let polled = this.handler.as_mut().poll(cx);
        match &polled {
            Poll::Pending => this.state.suspend(),
            Poll::Ready(outcome) => this.state.end(this.handler.parent(), code(outcome)),
        }
        polled
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_matches_handler_result() {
        assert_eq!(code::<u8>(&Ok(1)), Code::Ok);
        assert_eq!(code::<u8>(&Err(Status::aborted(""))), Code::Aborted);
    }
}
