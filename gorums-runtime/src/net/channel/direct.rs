//! The client's end of a direct stream.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http::header::USER_AGENT;
use http::{HeaderMap, HeaderValue, Response};
use http_body::Frame;
use tokio::time::{sleep, timeout};
use tokio_util::task::AbortOnDrop;
use tonic::Status;
use tonic::body::Body;

use super::h2_client::connect_error;
use super::handle::ConnectionHandle;
use crate::net::dial::{Opening, PrefacedIo, Reconnector, aborted};
use crate::net::direct::{self, Fields, Reader, Writer};
use crate::net::io::{HeaderLimit, Outflow};
use crate::rpc::{Recipient, status};
use crate::util::{Flag, Tasks};

/// The address and settings with which direct streams to one node are opened.
#[derive(Debug)]
pub(crate) struct DirectRoute {
    pub(super) attempts: Reconnector,
    /// The opening of the main channel, with the offer.
    pub(super) offer: Opening,
    pub(super) authority: String,
    pub(super) recipient: Recipient,
    pub(super) user_agent: Option<HeaderValue>,
    pub(super) header_limit: HeaderLimit,
    pub(super) connect_timeout: Duration,
    pub(super) tasks: Tasks,
}

/// A connection that has switched to a direct stream. The client has not sent its head yet.
pub(crate) struct DirectConnection {
    pub(super) route: Arc<DirectRoute>,
    pub(super) connection: PrefacedIo,
}

/// A direct stream whose head the server has answered. The client has sent no message yet.
pub(crate) struct AnsweredStream {
    reader: Reader,
    writer: Writer,
    abort: Arc<Flag>,
    tasks: Tasks,
}

impl DirectRoute {
    /// Dials a connection that offers direct streams.
    pub(super) async fn dial(&self) -> Result<PrefacedIo, Status> {
        let dialled = self.attempts.connect(&self.offer).await;
        dialled.map_err(connect_error)
    }
}

impl DirectConnection {
    /// Sends the head of a request, and waits for that of the response.
    pub(crate) async fn open(
        self,
        path: &str,
        mut headers: HeaderMap,
        outflow: Arc<Outflow>,
    ) -> Result<(Response<AnsweredStream>, ConnectionHandle), Status> {
        let Self { route, connection } = self;

        route.recipient.add_to(&mut headers);
        headers.extend(route.user_agent.clone().map(|value| (USER_AGENT, value)));
        let head = Fields {
            authority: route.authority.clone(),
            path: path.to_owned(),
            headers,
        };

        let abort = Arc::clone(connection.abort_signal());
        let handle = ConnectionHandle {
            attempts: route.attempts.clone(),
            abort: Arc::downgrade(&abort),
        };
        let max_header_bytes = route.header_limit.bytes() as usize;
        let (reader, mut writer) = direct::split(connection.into_direct(), max_header_bytes);
        writer.report_writes(outflow);
        let mut stream = AnsweredStream {
            reader,
            writer,
            abort,
            tasks: route.tasks.clone(),
        };

        let Ok(answer) = timeout(route.connect_timeout, stream.exchange_heads(head)).await else {
            handle.abort();
            return Err(Status::unavailable(format!(
                "the node did not open a stream within {:?}; if it is running, and something between reads HTTP/2, use without_direct_streams at either end",
                route.connect_timeout
            )));
        };

        let mut response = Response::new(stream);
        *response.headers_mut() = answer?.headers;
        Ok((response, handle))
    }
}

impl AnsweredStream {
    async fn exchange_heads(&mut self, head: Fields) -> Result<Fields, Status> {
        // After a failed write, the read finds the server's refusal or the cause.
        let _ = self.writer.send_fields(head).await;
        let answer = self.reader.read_head().await?;

        if self.abort.is_set() {
            return Err(status::unavailable(aborted().into()));
        }
        Ok(answer)
    }

    /// Starts to send `requests`, and returns the response body. Dropping that closes the
    /// connection. After the half-close, the client repeats its end at each `keepalive` interval.
    pub(crate) fn start(self, requests: Body, keepalive: Option<Duration>) -> Body {
        let write_failed = Arc::new(Flag::default());
        let writing = send(self.writer, requests, keepalive, Arc::clone(&write_failed));

        Body::new(ResponseBody {
            reader: Some(self.reader),
            abort: self.abort,
            write_failed,
            _writer: AbortOnDrop::new(self.tasks.start(writing)),
        })
    }
}

/// Sends the client's direction of a stream. Sets `failed` if a write fails.
async fn send(mut writer: Writer, requests: Body, keepalive: Option<Duration>, failed: Arc<Flag>) {
    let mut sent = writer.send_body(requests).await;
    while sent.is_ok() {
        let Some(interval) = keepalive else { return };
        sleep(interval).await;
        sent = writer.send_fields(Fields::default()).await;
    }
    failed.set();
}

struct ResponseBody {
    /// `None` after the trailers.
    reader: Option<Reader>,
    abort: Arc<Flag>,
    write_failed: Arc<Flag>,
    _writer: AbortOnDrop,
}

impl http_body::Body for ResponseBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let this = &mut *self;
        let Some(reader) = &mut this.reader else {
            return Poll::Ready(None);
        };

        if !this.abort.is_set()
            && let Poll::Ready(frame) = Pin::new(&mut *reader).poll_frame(cx)?
        {
            if frame.as_ref().is_some_and(Frame::is_trailers) {
                this.reader = None;
            }
            return Poll::Ready(frame.map(Ok));
        }

        // A failed write counts only after the replies that have arrived.
        if reader.is_drained() && this.write_failed.poll_set(cx).is_ready() {
            let error = std::io::Error::from(std::io::ErrorKind::BrokenPipe);
            return Poll::Ready(Some(Err(status::unavailable(error.into()))));
        }
        ready!(this.abort.poll_set(cx));
        Poll::Ready(Some(Err(status::unavailable(aborted().into()))))
    }
}
