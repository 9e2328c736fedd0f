//! The server's end of a direct stream.

use std::future::{pending, poll_fn};
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http::{Request, Response, Uri};
use http_body::Frame;
use http_body_util::BodyExt;
use tokio::io::{AsyncReadExt, copy, sink};
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};
use tokio_util::task::TaskTracker;
use tonic::Status;
use tonic::body::Body;
use tonic::service::Routes;
use tower::ServiceExt;

use super::admit::{Admit, ConnectionInfo};
use super::limit::Ticket;
use super::offer::Offer;
use super::policy::{ClosePolicy, DEFAULT_MAX_HEADER_BYTES, Handshake};
use crate::net::direct::{self, Fields, Writer};
use crate::net::flow::LinkInfo;
use crate::net::io::{BoxedConnection, StallTimer};
use crate::rpc::refusal;
use crate::server::node_stream::monitor_silence;
use crate::server::peer::Hop;
use crate::util::{delayable, until};
use crate::wire::{LANE_PATH, PATH, PROXIED, Support};

/// The state that the direct streams of a server share.
pub(crate) struct DirectStreams {
    pub(crate) service: Admit<Routes>,
    /// The server's window for a stream, which bounds its credit.
    pub(crate) window: usize,
    pub(crate) max_connection_age: Duration,
    /// The tasks of the connections, which a shutdown waits for.
    pub(crate) connections: TaskTracker,
}

/// An accepted connection that has switched to a direct stream.
pub(super) struct DirectConnection {
    pub(super) streams: Arc<DirectStreams>,
    pub(super) info: ConnectionInfo,
    pub(super) policy: ClosePolicy,
    /// Counts against the server's connection limit. `None` for in-process connections.
    pub(super) ticket: Option<Arc<Ticket>>,
}

/// A stream that the server has accepted.
struct Accepted {
    writer: Writer,
    response: Response<Body>,
    /// Receives the request body when the session has finished with it.
    returned: oneshot::Receiver<Body>,
}

impl DirectConnection {
    /// Serves `connection` in a new task. The `handshake` lasts until the stream is accepted.
    pub(super) fn spawn(self, connection: BoxedConnection, offer: Offer, handshake: Handshake) {
        let connections = self.streams.connections.clone();
        connections.spawn(delayable(async move {
            let closed = self.policy.closed(self.ticket.as_deref());
            until(closed, self.serve(connection, offer, handshake)).await;
        }));
    }

    async fn serve(&self, connection: BoxedConnection, offer: Offer, mut handshake: Handshake) {
        let aborted = poll_fn(|cx| handshake.poll_aborted(cx));
        let Some(Some(accepted)) = until(aborted, self.open(connection, offer)).await else {
            return;
        };

        let responding = respond(accepted.writer, accepted.response);
        let exchange = self.close_after(responding, until_disconnect(accepted.returned));
        until(self.retire(), exchange).await;
    }

    /// Reads the client's head, and starts its session. After a refusal, returns `None` once the
    /// client has closed the connection.
    async fn open(&self, mut connection: BoxedConnection, offer: Offer) -> Option<Accepted> {
        let mut settings = (&mut connection).take(offer.unread_bytes as u64);
        copy(&mut settings, &mut sink()).await.ok()?;

        let (mut reader, mut writer) = direct::split(connection, DEFAULT_MAX_HEADER_BYTES as usize);
        let head = reader.read_head().await;
        let round_trip = offer.answered_at.elapsed();

        let hop = &self.info.hop;
        let stall = StallTimer::new(self.policy.stall_timeout, Arc::clone(&hop.progress));
        writer.limit_stalls(stall);

        let request = match head.and_then(|head| self.request(head, round_trip)) {
            Ok(request) => request,
            Err(status) => {
                let refusing = respond(writer, refusal::response(status));
                self.close_after(refusing, reader.discard()).await;
                return None;
            }
        };

        let (return_to, returned) = oneshot::channel();
        let body = RequestBody {
            body: monitor_silence(Body::new(reader), hop.silence_timeout),
            return_to: Some(return_to),
        };
        let service = self.streams.service.clone();
        let Ok(response) = service.oneshot(request.map(|()| Body::new(body))).await;

        if response.headers().contains_key(Status::GRPC_STATUS) {
            let refusing = respond(writer, response);
            self.close_after(refusing, until_disconnect(returned)).await;
            return None;
        }
        Some(Accepted {
            writer,
            response,
            returned,
        })
    }

    /// Creates the request of `head`, if that opens a node stream with keepalives. No other request
    /// could learn of a GOAWAY, or show that its client is alive.
    fn request(&self, head: Fields, round_trip: Duration) -> Result<Request<()>, Status> {
        let is_node_stream = matches!(&*head.path, PATH | LANE_PATH);
        let is_extended = Support::of(&head.headers).is_extended();
        if !is_node_stream || !is_extended || !head.headers.contains_key(PROXIED) {
            return Err(Status::unimplemented(
                "a direct stream must be a node stream with the headers gorums-ext and gorums-proxied",
            ));
        }

        let uri = Uri::builder()
            .scheme("http")
            .authority(head.authority)
            .path_and_query(head.path)
            .build()
            .map_err(|_| Status::invalid_argument("the direct stream has no valid authority"))?;

        let mut info = self.info.clone();
        info.hop.direct_link = Some(LinkInfo {
            window: self.streams.window,
            round_trip: Some(round_trip),
        });

        let mut request = Request::new(());
        *request.method_mut() = http::Method::POST;
        *request.uri_mut() = uri;
        *request.headers_mut() = head.headers;
        request.extensions_mut().insert(info);
        Ok(request)
    }

    /// Runs `responding` unless the client disconnects, and then lingers until it does.
    async fn close_after(
        &self,
        responding: impl Future<Output = io::Result<()>>,
        disconnected: impl Future<Output = ()>,
    ) {
        let mut disconnected = pin!(disconnected);
        if let Some(Ok(())) = until(disconnected.as_mut(), responding).await {
            let _ = timeout(self.policy.linger_time(), disconnected).await;
        }
    }

    /// Raises the GOAWAY notice when the connection has aged, or the server shuts down.
    async fn retire(&self) -> ! {
        let Hop {
            accepted,
            goaway,
            drain_expired,
            ..
        } = &self.info.hop;

        let age = accepted.map_or(Duration::ZERO, |accepted| accepted.elapsed());
        let aged = sleep(self.streams.max_connection_age.saturating_sub(age));
        self.policy.stopping.run_until_cancelled(aged).await;
        goaway.cancel();

        sleep(self.policy.grace).await;
        drain_expired.cancel();
        pending().await
    }
}

/// Sends `response`, and closes the sending direction.
async fn respond(mut writer: Writer, response: Response<Body>) -> io::Result<()> {
    let (head, body) = response.into_parts();
    writer.send_fields(Fields::from(head.headers)).await?;
    writer.send_body(body).await?;
    writer.shutdown().await
}

/// Waits until the connection ends or goes silent. Once the session has `returned` the request
/// body, this reads and discards the input.
async fn until_disconnect(returned: oneshot::Receiver<Body>) {
    if let Ok(mut body) = returned.await {
        while let Some(Ok(_)) = body.frame().await {}
    }
}

/// The session's request body, which ends at the client's half-close.
struct RequestBody {
    body: Body,
    /// Receives the body when the session has finished with it. Dropped if a read fails.
    return_to: Option<oneshot::Sender<Body>>,
}

impl RequestBody {
    fn give_back(&mut self) {
        if let Some(return_to) = self.return_to.take() {
            // Fails if the connection's task has ended.
            let _ = return_to.send(std::mem::take(&mut self.body));
        }
    }
}

impl http_body::Body for RequestBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(cx));
        match &frame {
            Some(Ok(frame)) if frame.is_trailers() => {
                self.give_back();
                return Poll::Ready(None);
            }
            Some(Err(_)) => self.return_to = None,
            _ => {}
        }
        Poll::Ready(frame)
    }
}

impl Drop for RequestBody {
    fn drop(&mut self) {
        self.give_back();
    }
}
