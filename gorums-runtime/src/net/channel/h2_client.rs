//! An HTTP/2 client that uses h2 directly, bypassing tonic's channel.
//!
//! With tonic 0.14, sending a call wakes three tasks (the channel's buffer, hyper's dispatcher and
//! the connection), and a fourth waits for the response. Here the caller hands its request to h2,
//! and the connection task wakes it. A call then costs the client 152,000 instructions in user
//! space, instead of 245,000 (commit 73e1716e).

use std::error::Error;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use bytes::Bytes;
use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use h2::client::{ResponseFuture, SendRequest};
use h2::{Reason, RecvStream, SendStream};
use http::header::USER_AGENT;
use http::{HeaderValue, Uri};
use http_body::Frame;
use tokio::task::JoinSet;
use tonic::{ConnectError, Status};

use super::unsent::{Unsent, WaitingStream};
use crate::net::dial::{Opening, Reconnector};
use crate::net::io::{HeaderLimit, Outflow, Window};
use crate::rpc::status::{self, ConnectionClosed};
use crate::rpc::{Deadline, Recipient, SendNotifier};
use crate::util::{Mutex, Tasks, debug_fields, delayable};

/// The number of reset streams that a connection remembers, so that it can ignore their late
/// replies.
///
/// h2 0.4 answers each frame on a forgotten stream with another reset.
pub(super) const MAX_RESET_STREAMS: usize = 16_384;

/// The limit on concurrent streams until the server announces its own, as RFC 9113 recommends.
const INITIAL_MAX_STREAMS: usize = 100;

/// The limit on a stream's send buffer, which is hyper's default.
const MAX_SEND_BUFFER_BYTES: usize = 1024 * 1024;

/// An HTTP/2 client that connects and reconnects on demand. Clones share the connection.
#[derive(Clone)]
pub(crate) struct H2Client(Arc<Inner>);

/// The address and options of an [`H2Client`].
#[derive(Clone)]
pub(super) struct H2Settings {
    pub(super) origin: Uri,
    pub(super) recipient: Recipient,
    pub(super) user_agent: HeaderValue,
    pub(super) window: Window,
    pub(super) header_limit: HeaderLimit,
    pub(super) attempts: Reconnector,
    pub(super) tasks: Tasks,
}

struct Inner {
    settings: H2Settings,
    outflow: Arc<Outflow>,
    state: Mutex<ConnectionState>,
    /// The strong count tracks the calls that await response headers.
    in_flight: Arc<()>,
}

enum ConnectionState {
    Idle,
    Connecting(Shared<BoxFuture<'static, Connected>>),
    Connected(Connection),
}

/// A handle to an HTTP/2 connection.
#[derive(Clone)]
pub(super) struct Connection {
    requests: SendRequest<Bytes>,
    unsent: Arc<Unsent>,
}

/// The result of a connection attempt, shared by all waiting calls.
type Connected = Result<Connection, Status>;

impl H2Client {
    /// Creates a client without connecting. It reports its writes to `outflow`.
    pub(super) fn new(settings: H2Settings, outflow: Arc<Outflow>) -> Self {
        Self(Arc::new(Inner {
            settings,
            outflow,
            state: Mutex::new(ConnectionState::Idle),
            in_flight: Arc::default(),
        }))
    }

    /// Returns a client with the same settings and a connection of its own.
    pub(super) fn fork(&self, outflow: Arc<Outflow>) -> Self {
        Self::new(self.0.settings.clone(), outflow)
    }

    /// Returns the status for a call that timed out. It mentions the server's stream limit if that
    /// was reached.
    pub(crate) fn deadline_status(&self) -> Status {
        let exceeded = Deadline::exceeded();
        let max_streams = match &*self.0.state.lock() {
            ConnectionState::Connected(connection) => {
                connection.requests.current_max_send_streams()
            }
            _ => return exceeded,
        };

        // One of the references is the client's own.
        let in_flight = Arc::strong_count(&self.0.in_flight) - 1;
        if in_flight <= max_streams {
            return exceeded;
        }

        Status::deadline_exceeded(format!(
            "{}: {max_streams} other calls were in flight, which is the node's limit per connection; make fewer concurrent calls, or use node streams",
            exceeded.message()
        ))
    }

    /// Sends a request with the body `frame` and waits for the response headers. Completes
    /// `notifier` once h2 has accepted the request.
    pub(crate) async fn send_once(
        &self,
        request: http::Request<()>,
        frame: Bytes,
        notifier: Option<SendNotifier>,
    ) -> Result<http::Response<ResponseBody>, Status> {
        let congested = match self.connected() {
            Some(connection) if !connection.unsent.is_congested() => {
                return self.send(connection, request, frame, notifier).await;
            }
            congested => congested,
        };

        // Spawn a task, so that the request is sent after its wait even if the caller stops
        // polling.
        let client = self.clone();
        let mut sending = JoinSet::new();
        let send = async move {
            let connection = match congested {
                Some(connection) => connection,
                None => match client.ready().await? {
                    connection if connection.unsent.is_congested() => connection,
                    connection => return client.send(connection, request, frame, notifier).await,
                },
            };
            let sending = client.send_in_turn(connection, request, frame, notifier);
            sending.await
        };
        sending.spawn_on(delayable(send), self.0.settings.tasks.runtime());

        match sending.join_next().await {
            Some(Ok(outcome)) => outcome,
            _ => Err(Status::unavailable("the manager's runtime has ended")),
        }
    }

    async fn send(
        &self,
        mut connection: Connection,
        request: http::Request<()>,
        frame: Bytes,
        notifier: Option<SendNotifier>,
    ) -> Result<http::Response<ResponseBody>, Status> {
        let _in_flight = Arc::clone(&self.0.in_flight);

        let (response, mut body) = self.open(&mut connection, request)?;
        if let Some(notifier) = notifier {
            connection.notify_when_open(notifier).await?;
        }

        let frame = connection.unsent.count(frame);
        drop(connection);
        let sent = body.send_data(frame, true);
        receive(response, sent).await
    }

    /// Like [`send`](Self::send), but keeps `frame` until h2 can send it.
    async fn send_in_turn(
        &self,
        mut connection: Connection,
        request: http::Request<()>,
        frame: Bytes,
        notifier: Option<SendNotifier>,
    ) -> Result<http::Response<ResponseBody>, Status> {
        let _in_flight = Arc::clone(&self.0.in_flight);

        // A frozen node must not delay the sender of a one-way call below its `one_way_limit`.
        let permit = match notifier {
            Some(_) => None,
            None => connection.unsent.admit_stream().await,
        };

        // The request fails with its connection, like those inside h2. A retry could redial an
        // address that the node has left.
        if let Some(error) = connection.error()
            && !error.is_go_away()
        {
            return Err(failed(error));
        }

        let (response, body) = self.open(&mut connection, request)?;
        let mut stream = WaitingStream::new(body, permit);
        if let Some(notifier) = notifier {
            connection.notify_when_open(notifier).await?;
        }
        stream.until_writable(frame.len()).await;

        let frame = connection.unsent.count(frame);
        drop(connection);
        let sent = stream.send(frame);
        let outcome = receive(response, sent).await;
        stream.finish();
        outcome
    }

    /// Gives h2 the headers of a request.
    #[inline]
    fn open(
        &self,
        connection: &mut Connection,
        mut request: http::Request<()>,
    ) -> Result<(ResponseFuture, SendStream<Bytes>), Status> {
        let mut uri = self.0.settings.origin.clone().into_parts();
        uri.path_and_query = request.uri().path_and_query().cloned();
        *request.uri_mut() =
            Uri::from_parts(uri).map_err(|error| Status::internal(error.to_string()))?;
        request
            .headers_mut()
            .entry(USER_AGENT)
            .or_insert_with(|| self.0.settings.user_agent.clone());
        self.0.settings.recipient.add_to(request.headers_mut());

        let opened = connection.requests.send_request(request, false);
        opened.map_err(|error| Status::from_error(Box::new(ConnectionClosed(error))))
    }

    /// Returns the connection, if there is one.
    fn connected(&self) -> Option<Connection> {
        let mut state = self.0.state.lock();
        let ConnectionState::Connected(connection) = &*state else {
            return None;
        };

        let mut connection = connection.clone();
        if connection.error().is_some() {
            *state = ConnectionState::Idle;
            return None;
        }
        Some(connection)
    }

    /// Returns the connection, connecting first if necessary.
    pub(super) async fn ready(&self) -> Connected {
        if let Some(connection) = self.connected() {
            return Ok(connection);
        }

        let attempt = {
            let mut state = self.0.state.lock();
            match &*state {
                // Another call has just connected.
                ConnectionState::Connected(connection) => return Ok(connection.clone()),
                ConnectionState::Connecting(attempt) => attempt.clone(),
                ConnectionState::Idle => {
                    let attempt = connect(self.0.settings.clone(), Arc::clone(&self.0.outflow));
                    let attempt = attempt.boxed().shared();
                    *state = ConnectionState::Connecting(attempt.clone());
                    attempt
                }
            }
        };
        let outcome = attempt.clone().await;

        // Another waiting call may have recorded the outcome, and a later attempt may have begun.
        let mut state = self.0.state.lock();
        if matches!(&*state, ConnectionState::Connecting(current) if current.ptr_eq(&attempt)) {
            *state = match &outcome {
                Ok(connection) => ConnectionState::Connected(connection.clone()),
                Err(_) => ConnectionState::Idle,
            };
        }
        outcome
    }
}

debug_fields!(H2Client, |client| (client.0.settings.origin));

impl Connection {
    /// Returns the reason for which the connection takes no more requests, if any.
    #[inline]
    fn error(&mut self) -> Option<h2::Error> {
        let mut cx = Context::from_waker(Waker::noop());
        match self.requests.poll_ready(&mut cx) {
            Poll::Ready(Err(error)) => Some(error),
            _ => None,
        }
    }

    /// Completes `notifier` once the node's stream limit admits this handle's latest request.
    async fn notify_when_open(&mut self, notifier: SendNotifier) -> Result<(), Status> {
        let opened = poll_fn(|cx| self.requests.poll_ready(cx)).await;
        opened.map_err(failed)?;
        notifier.complete(Ok(()));
        Ok(())
    }
}

/// Waits for the response headers of a request. `sent` is the outcome of sending its body.
async fn receive(
    response: ResponseFuture,
    sent: Result<(), h2::Error>,
) -> Result<http::Response<ResponseBody>, Status> {
    let response = match sent {
        Ok(()) => response.await,
        // The node has already answered or reset the stream, which explains the error.
        Err(error) => response.now_or_never().unwrap_or(Err(error)),
    };
    let response = response.map_err(failed)?;
    Ok(response.map(ResponseBody))
}

/// Connects with the same settings as a tonic channel, and spawns the connection task.
async fn connect(settings: H2Settings, outflow: Arc<Outflow>) -> Connected {
    let H2Settings {
        window,
        header_limit,
        attempts,
        tasks,
        ..
    } = settings;

    let mut builder = h2::client::Builder::new();
    builder
        .initial_window_size(window.stream())
        .initial_connection_window_size(window.connection())
        .max_frame_size(header_limit.max_frame_bytes())
        .max_header_list_size(header_limit.bytes())
        .max_send_buffer_size(MAX_SEND_BUFFER_BYTES)
        .initial_max_send_streams(INITIAL_MAX_STREAMS)
        .max_concurrent_reset_streams(MAX_RESET_STREAMS)
        .max_local_error_reset_streams(None)
        .enable_push(false);

    let recorded = builder.clone();
    let opening = Opening::of(move |pipe| async move {
        let (_requests, connection) = recorded.handshake::<_, Bytes>(pipe).await?;
        connection.await
    });

    let mut io = attempts.connect(&opening).await.map_err(connect_error)?;
    // Deadlines end the unary calls.
    io.tolerate_silence();
    io.report_writes(outflow);
    let (requests, connection) = builder.handshake(io).await.map_err(connect_error)?;

    // Connection errors surface through the calls.
    tasks.spawn(async move { drop(connection.await) });
    let unsent = Arc::new(Unsent::new());
    Ok(Connection { requests, unsent })
}

/// Converts a connection error into a status.
pub(super) fn connect_error(error: impl Error + Send + Sync + 'static) -> Status {
    status::unavailable(Box::new(ConnectError(Box::new(error))))
}

fn failed(error: h2::Error) -> Status {
    Status::from_error(Box::new(error))
}

/// The body of a response.
pub(crate) struct ResponseBody(RecvStream);

impl http_body::Body for ResponseBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        match ready!(self.0.poll_data(cx)) {
            Some(Ok(data)) => {
                // Fails only if the stream has ended and has no window left.
                let _ = self.0.flow_control().release_capacity(data.len());
                return Poll::Ready(Some(Ok(Frame::data(data))));
            }
            // The response is complete, and the server does not need the rest of the request.
            Some(Err(error)) if error.reason() == Some(Reason::NO_ERROR) => {
                return Poll::Ready(None);
            }
            Some(Err(error)) => return Poll::Ready(Some(Err(failed(error)))),
            None => {}
        }

        Poll::Ready(match ready!(self.0.poll_trailers(cx)) {
            Ok(Some(trailers)) => Some(Ok(Frame::trailers(trailers))),
            Ok(None) => None,
            Err(error) => Some(Err(failed(error))),
        })
    }
}
