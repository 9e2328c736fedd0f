//! The response body of a node stream.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http::HeaderMap;
use http_body::Frame;
use tokio_util::sync::DropGuard;
use tokio_util::task::task_tracker::TaskTrackerToken;
use tonic::Status;

use super::keepalive::KeepAlive;
use crate::net::io::MAX_FRAME;
use crate::server::limits::{Counted, Progress, Visit, next_piece};
use crate::util::Mutex;
use crate::wire::{Account, CarryingBody, MessageSource, Queue, WholeMessages};

/// The most bytes that HTTP/2 gets at once. It keeps them until the client's window lets them through.
const PIECE: usize = MAX_FRAME as usize;

/// The most bytes of replies that HTTP/2 gets whole. Of more, the last byte follows by itself, so that a client that does not
/// take them is [noticed](Progress).
const SHORT: usize = 16 * 1024;

/// The messages that a session sends: its replies, and the server's own calls to the client.
#[derive(Debug)]
pub(super) struct Outgoing {
    pub(super) messages: CarryingBody<Queue>,
    /// Aborts the session when the transport drops this value, as it does when the client disconnects.
    pub(super) _abort: DropGuard,
    /// Counts the stream for as long as the transport holds this value.
    pub(super) _counted: (Visit, TaskTrackerToken),
}

impl MessageSource for Outgoing {
    fn poll_messages(&mut self, cx: &mut Context<'_>) -> Poll<Option<WholeMessages>> {
        self.messages.poll_messages(cx)
    }
}

/// The HTTP response body of a stream: its messages in chunks, and then its status.
#[derive(Debug)]
pub(super) struct ReplyBody {
    outgoing: Outgoing,
    /// Present if the client asks for it.
    keep_alive: Option<KeepAlive>,
    outlet: Arc<Outlet>,
    /// Whether the outlet holds the rest of long replies.
    has_rest: bool,
    has_ended: bool,
}

/// Where the replies leave for HTTP/2, and how they end.
#[derive(Debug)]
pub(super) struct Outlet {
    pub(super) progress: Progress,
    /// The rest of a large reply that HTTP/2 has not got yet, which counts among the peer's unread replies.
    rest: Mutex<(Bytes, Counted)>,
    /// The status that the stream ends with, once it is known.
    end: OnceLock<Status>,
}

impl Outlet {
    pub(super) fn new(unread: &Arc<Account>) -> Self {
        Self {
            progress: Progress::default(),
            rest: Mutex::new((Bytes::new(), Counted::new(unread, 0))),
            end: OnceLock::new(),
        }
    }

    /// Drops the rest of a large reply.
    pub(super) fn clear(&self) {
        self.set(Bytes::new());
    }

    /// Keeps the rest of a large reply, and returns its beginning.
    fn keep(&self, mut reply: Bytes) -> Bytes {
        let piece = match reply.len() > PIECE {
            true => next_piece(&mut reply, PIECE),
            // HTTP/2 may keep the memory of all of it.
            false => reply.split_to(reply.len() - 1),
        };
        self.set(reply);
        piece
    }

    fn set(&self, reply: Bytes) {
        let (rest, counted) = &mut *self.rest.lock();
        counted.set(reply.len());
        *rest = reply;
    }

    /// Returns the next piece of a large reply, and whether it is the last. `None` if the rest was dropped.
    fn next(&self) -> Option<(Bytes, bool)> {
        let (rest, counted) = &mut *self.rest.lock();
        let piece = next_piece(rest, PIECE);
        counted.set(rest.len());
        (!piece.is_empty()).then(|| (piece, rest.is_empty()))
    }

    /// Sets the status that the stream ends with, unless it has one.
    pub(super) fn end(&self, status: Status) {
        let _ = self.end.set(status);
    }

    fn trailers(&self) -> HeaderMap {
        let status = self.end.get_or_init(|| Status::ok(""));
        let mut trailers = HeaderMap::new();
        if status.add_header(&mut trailers).is_err() {
            trailers.insert(Status::GRPC_STATUS, http::HeaderValue::from_static("13"));
        }
        trailers
    }
}

impl ReplyBody {
    pub(super) fn new(
        outgoing: Outgoing,
        keep_alive: Option<KeepAlive>,
        outlet: Arc<Outlet>,
    ) -> Self {
        Self {
            outgoing,
            keep_alive,
            outlet,
            has_rest: false,
            has_ended: false,
        }
    }

    /// Returns the next bytes, of one or several replies; `None` at the end.
    fn poll_bytes(&mut self, cx: &mut Context<'_>) -> Poll<Option<Bytes>> {
        if self.has_rest {
            let next = self.outlet.next();
            self.has_rest = next.as_ref().is_some_and(|(_, is_last)| !is_last);
            // If the rest was dropped, the stream ends: it cannot go on in the middle of a reply.
            return Poll::Ready(next.map(|(piece, _)| piece));
        }
        let messages = match (self.outgoing.poll_messages(cx), &mut self.keep_alive) {
            (Poll::Pending, Some(keep_alive)) => {
                // Only between replies, never within one.
                return keep_alive.poll_message(cx).map(Some);
            }
            (messages, _) => ready!(messages),
        };
        let bytes = messages.map(WholeMessages::into_bytes);
        Poll::Ready(bytes.map(|bytes| match bytes.len() > SHORT {
            true => {
                self.has_rest = true;
                self.outlet.keep(bytes)
            }
            false => bytes,
        }))
    }
}

impl http_body::Body for ReplyBody {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        if self.has_ended {
            return Poll::Ready(None);
        }
        let bytes = self.poll_bytes(cx);
        self.outlet.progress.asked(bytes.is_ready());
        if let Some(bytes) = ready!(bytes) {
            if let Some(keep_alive) = &mut self.keep_alive {
                keep_alive.note_sent();
            }
            return Poll::Ready(Some(Ok(Frame::data(bytes))));
        }
        self.has_ended = true;
        Poll::Ready(Some(Ok(Frame::trailers(self.outlet.trailers()))))
    }

    fn is_end_stream(&self) -> bool {
        self.has_ended
    }
}
