//! Measures how long handlers take.

use std::pin::Pin;
use std::task::{Context, Poll};

use pin_project_lite::pin_project;
use tokio::time::Instant;
use tonic::{Code, Status};

use crate::client::nested::Scoped;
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
            let (began, code) = match *this.state {
                State::Idle(began) => (began, Code::Cancelled),
                // The handler panicked.
                State::Polling(began) => (began, Code::Internal),
                State::Ended => return,
            };
            if let (Some(began), Some(timer)) = (began, this.handler.timer()) {
                timer.end(began, code);
            }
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

fn code<T>(outcome: &Result<T, Status>) -> Code {
    outcome.as_ref().err().map_or(Code::Ok, Status::code)
}

impl<F> Timed<F> {
    #[inline(always)]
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
        let State::Idle(began) = *this.state else {
            return this.handler.poll(cx);
        };
        *this.state = State::Polling(began);
        let polled = this.handler.as_mut().poll(cx);
        *this.state = match &polled {
            // Only handlers that finish in their first poll may skip timing.
            Poll::Pending => State::Idle(began.map(|began| match began {
                Began::Untimed => Began::At(Instant::now()),
                timed => timed,
            })),
            Poll::Ready(outcome) => {
                if let Some(began) = began
                    && let Some(timer) = this.handler.timer()
                {
                    timer.end(began, code(outcome));
                }
                State::Ended
            }
        };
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
