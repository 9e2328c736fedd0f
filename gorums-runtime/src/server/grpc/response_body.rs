//! The bodies of plain gRPC responses, with the reply budget and the stall timeout.

use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures::FutureExt;
use futures::stream::{self, Empty, StreamExt};
use http_body::{Body as _, Frame};
use smallvec::SmallVec;
use tokio::task::coop::unconstrained;
use tonic::body::Body;
use tonic::codec::{CompressionEncoding, EncodeBody};
use tonic::{Response, Status};

use crate::rpc::{AnyCodec, AnyMessage};
use crate::server::handler::{ReplyStream, ServerShared};
use crate::server::limits::{ChunkedBody, PolledFrame, QuotaGuard, ResponseSource, trailers};
use crate::server::request::encoding_of;
use crate::util::Reservation;
use crate::wire::MAX_SMALL_REPLY_BYTES;

/// With 4096 concurrent calls, HTTP/2 holds at most 128 MiB for a connection whose window is
/// closed.
const MAX_CHUNK_BYTES: usize = 32 * 1024;

/// The size below which a batch is copied out of tonic's buffer of 8 KiB.
const MIN_UNCOPIED_BYTES: usize = 4096;

/// A response whose replies bypass tonic 0.14, which would keep a buffer of the largest one for as
/// long as the call lasts. [`limit_response`] makes them its body.
pub(super) type Detached = Response<Empty<Result<AnyMessage, Status>>>;

pub(super) fn detach(replies: ReplyStream) -> Detached {
    let mut response = Response::new(stream::empty());
    response.extensions_mut().insert(Arc::new(replies));
    response
}

/// Charges `response` to the client's reply budget, and aborts it if the client stalls.
pub(crate) fn limit_response(
    shared: &ServerShared,
    peer: Option<SocketAddr>,
    response: http::Response<Body>,
) -> http::Response<Body> {
    let (mut head, body) = response.into_parts();
    let stall_timeout = shared.limits.stall_timeout;

    let replies: Option<Arc<ReplyStream>> = head.extensions.remove();
    if let Some(replies) = replies.and_then(Arc::into_inner) {
        let reservation = replies.charge();
        let source = Streamed {
            replies: Some(replies),
            codec: AnyCodec::for_requests(shared.max_message_size),
            encoding: head.headers.get("grpc-encoding").and_then(encoding_of),
            status: None,
        };
        let body = ChunkedBody::new(source, reservation, stall_timeout);
        return http::Response::from_parts(head, Body::new(body));
    }

    let frames = Frames::of(body);
    let bytes = frames.data_len();
    if bytes <= MAX_SMALL_REPLY_BYTES {
        return http::Response::from_parts(head, Body::new(frames));
    }

    let quota = shared.quotas.quota(peer, &shared.limits);
    let reservation = quota.replies.charge(0);
    let source = Unary {
        frames,
        reservation: Some(quota.replies.charge(bytes)),
        _quota: quota,
    };
    let body = ChunkedBody::new(source, reservation, stall_timeout);
    http::Response::from_parts(head, Body::new(body))
}

/// A reply and the trailers.
const MAX_FRAMES: usize = 2;

/// The frames of a response that is complete.
struct Frames(SmallVec<Result<Frame<Bytes>, Status>, MAX_FRAMES>);

impl Frames {
    fn of(mut body: Body) -> Self {
        let mut frames = SmallVec::new();
        while frames.len() < MAX_FRAMES {
            // The body is ready, unless the handler has used up the task's budget.
            let next = unconstrained(poll_fn(|cx| Pin::new(&mut body).poll_frame(cx)));
            let Some(Some(frame)) = next.now_or_never() else {
                break;
            };
            frames.push(frame);
        }
        Self(frames)
    }

    fn data_len(&self) -> usize {
        let data = self.0.iter().flatten().filter_map(Frame::data_ref);
        data.map(Bytes::len).sum()
    }

    fn pop(&mut self) -> PolledFrame {
        if self.0.is_empty() {
            return Poll::Ready(None);
        }
        Poll::Ready(Some(self.0.remove(0)))
    }
}

impl http_body::Body for Frames {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> PolledFrame {
        self.pop()
    }

    fn is_end_stream(&self) -> bool {
        self.0.is_empty()
    }
}

/// A response with one large reply.
struct Unary {
    frames: Frames,
    /// Charges the reply until the body takes it over.
    reservation: Option<Reservation>,
    _quota: QuotaGuard,
}

impl ResponseSource for Unary {
    const MAX_CHUNK_BYTES: usize = MAX_CHUNK_BYTES;
    const IS_STREAM: bool = false;

    fn poll_frame(&mut self, _: &mut Context<'_>) -> PolledFrame {
        self.reservation = None;
        self.frames.pop()
    }

    fn abort(&mut self, _: &Status) {
        self.frames.0.clear();
        self.reservation = None;
    }
}

/// A response with a stream of replies.
struct Streamed {
    /// `None` once the client has stalled.
    replies: Option<ReplyStream>,
    codec: AnyCodec,
    encoding: Option<CompressionEncoding>,
    /// The error that follows the last reply.
    status: Option<Status>,
}

impl ResponseSource for Streamed {
    const MAX_CHUNK_BYTES: usize = MAX_CHUNK_BYTES;

    fn poll_frame(&mut self, cx: &mut Context<'_>) -> PolledFrame {
        let Some(replies) = &mut self.replies else {
            return Poll::Ready(None);
        };

        // The encoder lasts for one batch, so it must not be left with an error to report.
        let until_error = stream::poll_fn(|cx| {
            if self.status.is_some() {
                return Poll::Ready(None);
            }
            match ready!(replies.poll_next_unpin(cx)) {
                Some(Err(status)) => {
                    self.status = Some(status);
                    Poll::Ready(None)
                }
                reply => Poll::Ready(reply),
            }
        });
        let batch = EncodeBody::new_server(
            self.codec,
            until_error,
            self.encoding,
            Default::default(),
            None,
        );
        let polled = pin!(batch).poll_frame(cx);

        let frame = match (ready!(polled?).map(Frame::into_data), &self.status) {
            (Some(Ok(data)), _) if data.len() < MIN_UNCOPIED_BYTES => {
                Frame::data(data.to_vec().into())
            }
            (Some(Ok(data)), _) => Frame::data(data),
            (_, Some(status)) => trailers(status),
            (Some(Err(encoder_trailers)), None) => encoder_trailers,
            (None, None) => return Poll::Ready(None),
        };
        Poll::Ready(Some(Ok(frame)))
    }

    fn abort(&mut self, _: &Status) {
        self.replies = None;
    }
}
