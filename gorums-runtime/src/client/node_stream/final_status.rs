//! Rejects a node stream that ends without a gRPC status.
//!
//! A proxy that stops may end the response itself. Only the server's OK proves that it has handled
//! the requests.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http::HeaderMap;
use http_body::Frame;
use tonic::Status;
use tonic::body::Body;

/// Makes the `body` of a response with these `headers` fail if it ends without a status.
pub(super) fn require_status(headers: &HeaderMap, body: Body) -> Body {
    let has_status = headers.contains_key(Status::GRPC_STATUS);
    Body::new(CheckedBody { body, has_status })
}

struct CheckedBody {
    body: Body,
    has_status: bool,
}

#[derive(Debug, thiserror::Error)]
#[error("the stream ended without a status; a proxy may have truncated it")]
struct MissingStatus;

impl http_body::Body for CheckedBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx)?);
        if let Some(trailers) = frame.as_ref().and_then(Frame::trailers_ref) {
            self.has_status |= trailers.contains_key(Status::GRPC_STATUS);
        }
        if frame.is_some() || self.has_status {
            return Poll::Ready(frame.map(Ok));
        }

        let mut status = Status::unavailable(MissingStatus.to_string());
        // The source marks the status as local.
        status.set_source(Arc::new(MissingStatus));
        Poll::Ready(Some(Err(status)))
    }
}
