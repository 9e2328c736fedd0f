//! Bounds how long, and how many, responses to plain gRPC calls wait for their clients.

use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures::task::noop_waker_ref;
use http::HeaderMap;
use http_body::{Body as _, Frame};
use smallvec::{SmallVec, smallvec};
use tonic::Status;
use tonic::body::Body;

use crate::server::handler::{Terms, no_room};
use crate::server::limits::{Counted, Progress, Visit, next_piece};
use crate::util::{AbortOnDrop, Mutex};

/// Responses of up to this many bytes are not counted, because the number of calls in flight bounds them.
const SMALL: usize = 16 * 1024;

/// The most bytes that HTTP/2 gets at once. It keeps them until the client's window lets them through, even if the
/// response was dropped: 128 MiB for all calls that a connection may have in flight.
const PIECE: usize = 32 * 1024;

/// Wraps the response to a plain gRPC call so that it ends if its client does not take it, and counts its unread bytes.
pub(crate) fn pace(
    terms: &Terms,
    peer: Option<SocketAddr>,
    response: http::Response<Body>,
) -> http::Response<Body> {
    if response.body().is_end_stream() {
        return response;
    }
    let (head, mut body) = response.into_parts();
    // Most responses are small and ready. They are encoded here, before HTTP/2 asks for them; the others are polled
    // again.
    let mut cx = Context::from_waker(noop_waker_ref());
    let mut ahead = Ahead::new();
    while ahead.len() < 2
        && let Poll::Ready(Some(frame)) = Pin::new(&mut body).poll_frame(&mut cx)
    {
        ahead.push(frame);
    }
    let bytes = ahead.iter().map(data_len).sum();
    let is_whole = ahead
        .iter()
        .any(|frame| !matches!(frame, Ok(it) if it.is_data()));
    if is_whole && bytes <= SMALL {
        return http::Response::from_parts(head, Body::new(Whole(ahead)));
    }
    let visit = terms.peers.visit(peer, &terms.limits);
    if !visit.unread.has_room(bytes, false) {
        return no_room().into_http();
    }
    let shared = Arc::new(Shared {
        progress: Progress::default(),
        state: Mutex::new(PacedState {
            body,
            ahead,
            rest: Bytes::new(),
            counted: Counted::new(&visit.unread, bytes),
            _visit: visit,
        }),
    });
    shared.progress.asked(true);
    let (stalling, timeout) = (Arc::clone(&shared), terms.limits.stall_timeout);
    let stalled = tokio::spawn(async move {
        stalling.progress.stalled(timeout).await;
        let status = Status::resource_exhausted(format!(
            "the client has not read the response for {timeout:?}"
        ));
        stalling.state.lock().fail(&status);
    });
    let body = Paced {
        shared,
        _stalled: AbortOnDrop(stalled.abort_handle()),
    };
    http::Response::from_parts(head, Body::new(body))
}

/// The frames that a body returned when it was first polled: its beginning, and perhaps its end.
type Ahead = SmallVec<[Result<Frame<Bytes>, Status>; 2]>;

fn pop(ahead: &mut Ahead) -> Option<Result<Frame<Bytes>, Status>> {
    (!ahead.is_empty()).then(|| ahead.remove(0))
}

fn data_len(frame: &Result<Frame<Bytes>, Status>) -> usize {
    match frame {
        Ok(frame) => frame.data_ref().map_or(0, Bytes::len),
        Err(_) => 0,
    }
}

/// A small response that is complete.
struct Whole(Ahead);

impl http_body::Body for Whole {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        Poll::Ready(pop(&mut self.0))
    }

    fn is_end_stream(&self) -> bool {
        self.0.is_empty()
    }
}

/// A response that is large or incomplete.
struct Paced {
    shared: Arc<Shared>,
    /// Waits until the client does not take it.
    _stalled: AbortOnDrop,
}

struct Shared {
    progress: Progress,
    state: Mutex<PacedState>,
}

struct PacedState {
    body: Body,
    /// The frames that come before the rest of the body.
    ahead: Ahead,
    /// The rest of a large frame that HTTP/2 has not got yet.
    rest: Bytes,
    /// What is left here of the frames.
    counted: Counted,
    _visit: Visit,
}

impl PacedState {
    /// Drops the rest of the response, and ends it with `status`.
    fn fail(&mut self, status: &Status) {
        self.body = Body::empty();
        self.rest = Bytes::new();
        self.counted.set(0);
        let mut trailers = HeaderMap::new();
        let added = status.add_header(&mut trailers);
        self.ahead = smallvec![added.map(|()| Frame::trailers(trailers))];
    }

    fn poll_frame(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if self.rest.is_empty() {
            let next = match pop(&mut self.ahead) {
                Some(frame) => Some(frame),
                None => ready!(Pin::new(&mut self.body).poll_frame(cx)),
            };
            match next {
                Some(Ok(frame)) => match frame.into_data() {
                    Ok(data) if data.len() <= SMALL => return self.give(data),
                    Ok(data) => self.rest = data,
                    Err(frame) => return Poll::Ready(Some(Ok(frame))),
                },
                end => return Poll::Ready(end),
            }
        }
        let piece = next_piece(&mut self.rest, PIECE);
        self.give(piece)
    }

    /// Returns `piece` to HTTP/2, if the peer's account has room for the bytes left here.
    fn give(&mut self, piece: Bytes) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let left = self.rest.len() + self.ahead.iter().map(data_len).sum::<usize>();
        if !self.counted.may_be(left) {
            self.fail(&no_room());
            return Poll::Ready(pop(&mut self.ahead));
        }
        self.counted.set(left);
        Poll::Ready(Some(Ok(Frame::data(piece))))
    }
}

impl http_body::Body for Paced {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let frame = self.shared.state.lock().poll_frame(cx);
        self.shared.progress.asked(frame.is_ready());
        frame
    }
}
