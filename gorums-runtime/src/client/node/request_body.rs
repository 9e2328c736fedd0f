//! The request body of a call on a node's channel, which ends normally only if it is complete.

use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use h2::Reason;
use http_body::{Frame, SizeHint};
use tokio_util::sync::{CancellationToken, DropGuard, WaitForCancellationFutureOwned};
use tonic::body::Body;
use tonic::{Code, Status};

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
    failure: Arc<OnceLock<Status>>,
}

/// A guard that cancels a [`RequestBody`]. hyper 1 would keep sending the body after its response
/// has been dropped.
pub(super) struct RequestGuard {
    failure: Arc<OnceLock<Status>>,
    _cancel: DropGuard,
}

impl RequestBody {
    pub(super) fn new(source: Body, node_closed: CancellationToken) -> (Self, RequestGuard) {
        let call = STARTED_CALL
            .try_with(CancellationToken::child_token)
            .unwrap_or_default();
        let guard = RequestGuard {
            failure: Arc::default(),
            _cancel: call.clone().drop_guard(),
        };

        let body = Self {
            source,
            cancelled: Box::pin(call.clone().cancelled_owned()),
            call,
            node_closed,
            failure: Arc::clone(&guard.failure),
        };
        (body, guard)
    }
}

impl RequestGuard {
    /// Replaces the error of a reset stream with its cause, if the source has failed.
    pub(super) fn explain(&self, status: Status) -> Status {
        self.failure.get().cloned().unwrap_or(status)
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
            Err(Panicked(_)) => {
                let status = Status::internal("the request stream panicked");
                self.failure.get_or_init(|| status);
                return reset();
            }
        };

        // A caller that gives up also closes its source, perhaps after the check above.
        if self.call.is_cancelled() || self.node_closed.is_cancelled() {
            return reset();
        }

        // tonic rejects an oversized message with this code. Other errors stem from a forwarded
        // body, and count as a broken stream.
        if let Some(Err(status)) = &frame
            && status.code() == Code::OutOfRange
        {
            self.failure.get_or_init(|| status.clone());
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
