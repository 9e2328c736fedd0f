//! The response body of a plain gRPC call with a stream of replies.

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures::stream::{self, Empty, StreamExt};
use http_body::Frame;
use tonic::body::Body;
use tonic::codec::{CompressionEncoding, EncodeBody};
use tonic::{Response, Status};

use crate::rpc::{AnyCodec, AnyMessage};
use crate::server::handler::ReplyStream;
use crate::server::limits::{PolledFrame, trailers};
use crate::server::request::encoding_of;

/// A response whose replies bypass tonic 0.14, which would keep a buffer of the largest one for as
/// long as the call lasts. [`attach`] makes them its body.
pub(super) type Detached = Response<Empty<Result<AnyMessage, Status>>>;

pub(super) fn detach(replies: ReplyStream) -> Detached {
    let mut response = Response::new(stream::empty());
    response.extensions_mut().insert(Arc::new(replies));
    response
}

pub(super) fn attach(codec: AnyCodec, mut response: http::Response<Body>) -> http::Response<Body> {
    let replies: Option<Arc<ReplyStream>> = response.extensions_mut().remove();
    if let Some(replies) = replies.and_then(Arc::into_inner) {
        let encoding = response.headers().get("grpc-encoding");
        *response.body_mut() = Body::new(ReplyBody {
            replies: Some(replies),
            codec,
            encoding: encoding.and_then(encoding_of),
            status: None,
        });
    }
    response
}

struct ReplyBody {
    /// `None` after the trailers.
    replies: Option<ReplyStream>,
    codec: AnyCodec,
    encoding: Option<CompressionEncoding>,
    /// The error that follows the last reply.
    status: Option<Status>,
}

impl http_body::Body for ReplyBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> PolledFrame {
        let this = self.get_mut();
        let Some(replies) = &mut this.replies else {
            return Poll::Ready(None);
        };
        // The encoder lasts for one batch, so it must not be left with an error to report.
        let ready = stream::poll_fn(|cx| {
            if this.status.is_none()
                && let Some(reply) = ready!(replies.poll_next_unpin(cx))
            {
                return Poll::Ready(reply.map_err(|it| this.status = Some(it)).ok().map(Ok));
            }
            Poll::Ready(None)
        });
        let batch = EncodeBody::new_server(this.codec, ready, this.encoding, <_>::default(), None);
        let frame: Option<Frame<Bytes>> = ready!({ pin!(batch).poll_frame(cx) }?);
        if frame.as_ref().is_some_and(Frame::is_data) {
            return Poll::Ready(frame.map(Ok));
        }
        this.replies = None;
        Poll::Ready(this.status.as_ref().map(trailers).or(frame).map(Ok))
    }
}
