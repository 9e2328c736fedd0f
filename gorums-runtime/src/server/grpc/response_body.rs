//! Applies the reply budget and the stall timeout to plain gRPC responses.

use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use http_body::{Body as _, Frame};
use smallvec::SmallVec;
use tonic::Status;
use tonic::body::Body;

use crate::server::handler::ServerShared;
use crate::server::limits::{ChunkedBody, PolledFrame, QuotaGuard, ResponseSource};
use crate::util::Reservation;
use crate::wire::MAX_SMALL_REPLY_BYTES;

/// Charges `response` to the client's reply budget, and aborts it if the client stalls.
pub(crate) fn limit_response(
    shared: &ServerShared,
    peer: Option<SocketAddr>,
    response: http::Response<Body>,
) -> http::Response<Body> {
    if response.body().is_end_stream() {
        return response;
    }
    let (head, mut body) = response.into_parts();
    let prefetched = Prefetched::from_body(&mut body);
    let bytes = prefetched.data_len();
    // Most responses are small and complete. The limit on concurrent calls bounds their memory.
    if prefetched.is_complete() && bytes <= MAX_SMALL_REPLY_BYTES {
        return http::Response::from_parts(head, Body::new(prefetched));
    }
    if prefetched.is_complete() {
        // tonic 0.14 keeps the buffer of a reply until its body is dropped.
        body = Body::empty();
    }
    let quota = shared.quotas.quota(peer, &shared.limits);
    let budget = quota.replies.clone();
    let source = GrpcResponse {
        is_unary: prefetched.is_complete(),
        prefetched,
        reservation: budget.charge(bytes),
        body,
        _quota: quota,
    };
    let body = ChunkedBody::new(source, &budget, shared.limits.stall_timeout);
    http::Response::from_parts(head, Body::new(body))
}

/// The first frames of a response, polled early to learn its size.
struct Prefetched(SmallVec<[Result<Frame<Bytes>, Status>; 2]>);

impl Prefetched {
    fn from_body(body: &mut Body) -> Self {
        // No wake-up is lost, because HTTP/2 polls a pending body again.
        let mut cx = Context::from_waker(Waker::noop());
        let mut frames = SmallVec::new();
        while frames.len() < frames.inline_size()
            && let Poll::Ready(Some(frame)) = Pin::new(&mut *body).poll_frame(&mut cx)
        {
            frames.push(frame);
        }
        Self(frames)
    }

    fn is_complete(&self) -> bool {
        !self
            .0
            .iter()
            .all(|frame| frame.as_ref().is_ok_and(Frame::is_data))
    }

    fn data_len(&self) -> usize {
        let data = self.0.iter().flatten().filter_map(Frame::data_ref);
        data.map(Bytes::len).sum()
    }

    fn pop(&mut self) -> Option<Result<Frame<Bytes>, Status>> {
        (!self.0.is_empty()).then(|| self.0.remove(0))
    }
}

impl http_body::Body for Prefetched {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> PolledFrame {
        Poll::Ready(self.pop())
    }

    fn is_end_stream(&self) -> bool {
        self.0.is_empty()
    }
}

/// A large or streaming response.
struct GrpcResponse {
    prefetched: Prefetched,
    is_unary: bool,
    /// Charges `prefetched` to the reply budget.
    reservation: Reservation,
    body: Body,
    _quota: QuotaGuard,
}

impl ResponseSource for GrpcResponse {
    /// With 4096 concurrent calls, HTTP/2 holds at most 128 MiB for a connection whose window is
    /// closed.
    const MAX_CHUNK_BYTES: usize = 32 * 1024;

    fn poll_frame(&mut self, cx: &mut Context<'_>) -> PolledFrame {
        if let Some(frame) = self.prefetched.pop() {
            self.reservation.set(self.prefetched.data_len());
            return Poll::Ready(Some(frame));
        }
        Pin::new(&mut self.body).poll_frame(cx)
    }

    fn is_unary(&self) -> bool {
        self.is_unary
    }

    fn abort(&mut self, _: &Status) {
        self.body = Body::empty();
        self.prefetched.0.clear();
        self.reservation.set(0);
    }
}
