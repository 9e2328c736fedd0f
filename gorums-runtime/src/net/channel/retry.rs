//! Sends requests again that the node has not processed.
//!
//! A server that retires a connection says which of its requests it still answers. The others never reached it, so the
//! rule that no request is sent twice to a node holds.

use std::error::Error;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http_body::Frame;
use tokio::sync::oneshot;
use tonic::Status;
use tonic::body::Body;
use tonic::transport::Channel;
use tower::{Service, ServiceExt};

use crate::rpc::status::{self, Fate};

/// How many bytes of a request are kept until the node answers, in order to send them again. One frame may be larger.
const KEPT: usize = 256 * 1024;

/// How often a request may find that its connection has ended before it was sent.
const UNSENT: usize = 3;

/// Sends `request` over `channel`, which is ready, and once more if the node has refused to process it.
pub(crate) async fn send(
    mut channel: Channel,
    request: http::Request<Body>,
) -> Result<http::Response<Body>, Status> {
    let (head, body) = request.into_parts();
    let mut kept = Kept {
        body,
        ..Kept::default()
    };
    let mut resending = Resending::default();
    loop {
        let (home, returned) = oneshot::channel();
        let sending = Sending {
            kept,
            next: 0,
            home: Some(home),
        };
        let request = http::Request::from_parts(head.clone(), Body::new(sending));
        let error = match channel.call(request).await {
            Ok(response) => return Ok(response),
            Err(error) => error,
        };
        if !resending.is_due(&error) {
            return Err(with_delivery(Status::from_error(error.into())));
        }
        // The connection drops what it does not send. Fails if that was too much to keep.
        let whole = returned.await;
        kept = whole.map_err(|_| with_delivery(Status::from_error(error.into())))?;
        let ready = channel.ready().await;
        ready.map_err(|error| status::unavailable(error.into()))?;
    }
}

/// Records whether a request was delivered. `status` must be the failure of that request's last attempt, before any response.
pub(super) fn with_delivery(status: Status) -> Status {
    if status::fate(&status) == Fate::Unknown && !status::could_not_connect(&status) {
        status
    } else {
        status::never_sent(&status)
    }
}

/// How often one request could not be sent, or was refused.
#[derive(Default)]
pub(super) struct Resending {
    unsent: usize,
    refused: usize,
}

impl Resending {
    /// Whether the request that failed with `error` is to be sent again: the node has not processed it, for the first time.
    pub(super) fn is_due(&mut self, error: &(dyn Error + 'static)) -> bool {
        match status::fate(error) {
            Fate::Unsent => self.unsent += 1,
            Fate::Refused => self.refused += 1,
            Fate::Unknown => return false,
        }
        self.unsent <= UNSENT && self.refused <= 1
    }
}

/// The body of a request, and what it has given so far.
#[derive(Default)]
struct Kept {
    body: Body,
    given: Vec<Bytes>,
    bytes: usize,
}

/// One sending of a request.
struct Sending {
    kept: Kept,
    /// How many of the frames that were kept it has given.
    next: usize,
    /// Where the body goes when the sending ends. `None` once the request will not be sent again.
    home: Option<oneshot::Sender<Kept>>,
}

impl http_body::Body for Sending {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let Self { kept, next, home } = &mut *self;
        if let Some(data) = kept.given.get(*next) {
            *next += 1;
            return Poll::Ready(Some(Ok(Frame::data(data.clone()))));
        }
        let frame = ready!(Pin::new(&mut kept.body).poll_frame(cx));
        if let Some(awaited) = home
            && let Some(frame) = &frame
        {
            // Nobody waits for the body once the node has answered.
            let has_room = |data: &&Bytes| {
                let is_little = kept.given.is_empty() || kept.bytes + data.len() <= KEPT;
                is_little && !awaited.is_closed()
            };
            let data = frame.as_ref().ok().and_then(Frame::data_ref);
            if let Some(data) = data.filter(has_room) {
                kept.bytes += data.len();
                kept.given.push(data.clone());
                *next += 1;
            } else {
                *home = None;
                *next = 0;
                kept.given = Vec::new();
            }
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.next == self.kept.given.len() && self.kept.body.is_end_stream()
    }
}

impl Drop for Sending {
    fn drop(&mut self) {
        if let Some(home) = self.home.take() {
            // Fails if nobody waits for it.
            let _ = home.send(std::mem::take(&mut self.kept));
        }
    }
}
