//! The request body of a call on a node's channel, which ends normally only if it is complete.

use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use h2::Reason;
use http_body::{Frame, SizeHint};
use tokio_util::sync::{CancellationToken, DropGuard, WaitForCancellationFutureOwned};
use tonic::Status;
use tonic::body::Body;

use crate::util::{Panicked, catch_panic};

tokio::task_local! {
    /// The token that cancels the request bodies of the started call that is being polled.
    pub(crate) static STARTED_CALL: CancellationToken;
}

/// A request body that resets its stream if its call is cancelled, or if its source panics.
pub(super) struct RequestBody {
    source: Body,
    call: CancellationToken,
    cancelled: Pin<Box<WaitForCancellationFutureOwned>>,
    node_closed: CancellationToken,
    panic: Arc<OnceLock<Panicked>>,
}

/// A guard that cancels a [`RequestBody`]. hyper 1 would keep sending the body after its response
/// has been dropped.
pub(super) struct RequestGuard {
    panic: Arc<OnceLock<Panicked>>,
    _cancel: DropGuard,
}

impl RequestBody {
    pub(super) fn new(source: Body, node_closed: CancellationToken) -> (Self, RequestGuard) {
        let call = STARTED_CALL
            .try_with(CancellationToken::child_token)
            .unwrap_or_default();
        let guard = RequestGuard {
            panic: Arc::default(),
            _cancel: call.clone().drop_guard(),
        };

        let body = Self {
            source,
            cancelled: Box::pin(call.clone().cancelled_owned()),
            call,
            node_closed,
            panic: Arc::clone(&guard.panic),
        };
        (body, guard)
    }
}

impl RequestGuard {
    /// Replaces the error of a reset stream with its cause, if the source has panicked.
    pub(super) fn explain(&self, status: Status) -> Status {
        match self.panic.get() {
            Some(Panicked(message)) => {
                Status::internal(format!("the request stream panicked: {message}"))
            }
            None => status,
        }
    }
}

impl http_body::Body for RequestBody {
    type Data = Bytes;
    type Error = Box<dyn std::error::Error + Send + Sync>;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        let reset = || Poll::Ready(Some(Err(h2::Error::from(Reason::CANCEL).into())));
        if self.cancelled.as_mut().poll(cx).is_ready() {
            return reset();
        }

        // This runs in a task of hyper, whose panic would reach neither end of the call.
        let frame = match catch_panic(|| Pin::new(&mut self.source).poll_frame(cx)) {
            Ok(polled) => ready!(polled),
            Err(panic) => {
                self.panic.get_or_init(|| panic);
                return reset();
            }
        };

        // A caller that gives up also closes its source, perhaps after the check above.
        if self.call.is_cancelled() || self.node_closed.is_cancelled() {
            return reset();
        }
        Poll::Ready(frame).map_err(Into::into)
    }

    fn is_end_stream(&self) -> bool {
        self.source.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.source.size_hint()
    }
}
