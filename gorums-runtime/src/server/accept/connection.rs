//! Connections that the server can close.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures::FutureExt;
use http::Extensions;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::OwnedSemaphorePermit;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};
use tonic::body::Body;
use tonic::transport::server::Connected;

use super::{AcceptedConnection, Origin};
use crate::net::io::{BoxedConnection, Connection, Frames, Turns};
use crate::observe::telemetry;
use crate::rpc::{Alarm, Deadline};
use crate::server::limits::RefusedStreams;
use crate::server::peer::{Retired, address};
use crate::util::Seldom;
use crate::wire::PATH;

/// Length of the HTTP/2 client preface. Once it has arrived, pings detect a client that goes silent.
const PREFACE: usize = 24;

/// The first byte of a TLS handshake. The preface of HTTP/2 begins with a letter.
const TLS_HANDSHAKE: u8 = 0x16;

/// A connection that fails once the server closes it. Otherwise tonic keeps a connection open as long as its calls
/// last.
pub(crate) struct Closable {
    connection: BoxedConnection,
    info: ConnectionInfo,
    closing: Closing,
    /// Ready when all connections have to close.
    closed: Seldom<Cancelled>,
    /// What closes the connection, unless the client completes the handshakes of TLS, if the server uses it, and of HTTP/2: the end
    /// of its time, and a shutdown. `None` once it has.
    handshake: Option<(Alarm, Cancelled)>,
    /// How many bytes of HTTP/2 were read until then.
    read: usize,
    /// What HTTP/2 has written, until it retires the connection, as it does when that has reached its greatest age.
    written: Option<Frames>,
    /// Ends the node streams that are still there a while after that.
    retirement: Option<Alarm>,
    /// Goes off when the client has taken nothing for too long. `None` while nothing waits to be written.
    stalled: Option<Alarm>,
    /// Bounds the lingering close. `None` until the write half is shut down.
    linger: Option<Alarm>,
    /// The connection's share of the server's connection limit. `None` for those of the process to itself.
    _place: Option<OwnedSemaphorePermit>,
}

type Cancelled = Pin<Box<WaitForCancellationFutureOwned>>;

/// Tells connections when to close.
#[derive(Clone, Debug)]
pub(crate) struct Closing {
    /// Cancelled when all connections have to close.
    pub(crate) close: CancellationToken,
    /// Cancelled when the server shuts down, which closes connections whose handshakes are incomplete.
    pub(crate) stopping: CancellationToken,
    /// How long the handshakes may take.
    pub(crate) handshake_timeout: Duration,
    /// How long clients may take nothing of what is written.
    pub(crate) stall_timeout: Duration,
    /// How long clients may stay on a connection after its GOAWAY, and how long a close lingers.
    pub(crate) grace: Duration,
}

impl Closable {
    /// Wraps `accepted`, which fails once `closing` tells it to close.
    pub(crate) fn new(
        accepted: AcceptedConnection,
        place: Option<OwnedSemaphorePermit>,
        closing: Closing,
    ) -> Self {
        let cancelled = |token: &CancellationToken| Box::pin(token.clone().cancelled_owned());
        let stopping = cancelled(&closing.stopping);
        Self {
            connection: accepted.connection,
            info: ConnectionInfo {
                origin: accepted.origin,
                turns: Turns::default(),
                retired: Retired::default(),
                refused: RefusedStreams::default(),
            },
            closed: Seldom::new(cancelled(&closing.close)),
            handshake: Some((after(closing.handshake_timeout), stopping)),
            read: 0,
            written: Some(Frames::default()),
            retirement: None,
            stalled: None,
            linger: None,
            closing,
            _place: place,
        }
    }

    /// Does what is due. Fails once the connection has to close.
    fn poll_open(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        let retirement = &mut self.retirement;
        if retirement
            .take_if(|it| it.poll_unpin(cx).is_ready())
            .is_some()
        {
            self.info.retired.0.cancel();
        }
        let is_shut_out = self.handshake.as_mut().is_some_and(|(late, stopping)| {
            late.poll_unpin(cx).is_ready() || stopping.poll_unpin(cx).is_ready()
        });
        match is_shut_out || self.closed.poll_unpin(cx).is_ready() {
            true => Err(io::ErrorKind::ConnectionAborted.into()),
            false => Ok(()),
        }
    }

    /// Performs an `operation` that writes. It fails once the client has taken nothing for too long: HTTP/2 could not even write
    /// that it gives the connection up, and would wait for ever.
    fn poll_out<T>(
        &mut self,
        cx: &mut Context<'_>,
        operation: impl FnOnce(Pin<&mut dyn Connection>, &mut Context<'_>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        let outcome = operation(self.connection.as_mut(), cx);
        if outcome.is_ready() {
            self.stalled = None;
            return outcome;
        }
        self.poll_open(cx)?;
        if self.handshake.is_some() {
            return Poll::Pending;
        }
        let stalled = &mut self.stalled;
        let stalled = stalled.get_or_insert_with(|| after(self.closing.stall_timeout));
        ready!(stalled.poll_unpin(cx));
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }

    /// Discards input until the client closes its end, or the linger time is over.
    ///
    /// TCP resets a closed socket that receives data, such as a WINDOW_UPDATE. The reset destroys replies that the client
    /// has not read yet.
    fn poll_linger(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let is_over = self
            .linger
            .as_mut()
            .is_none_or(|it| it.poll_unpin(cx).is_ready());
        if is_over || self.poll_open(cx).is_err() {
            return Poll::Ready(());
        }
        let mut discarded = [0; 4096];
        let mut discarded = ReadBuf::new(&mut discarded);
        match ready!(self.connection.as_mut().poll_read(cx, &mut discarded)) {
            Ok(()) if !discarded.filled().is_empty() => {
                // One read per poll, so that a client that floods the connection cannot occupy the thread.
                cx.waker().wake_by_ref();
                Poll::Pending
            }
            _ => Poll::Ready(()),
        }
    }

    /// Notes that `bytes` were read.
    fn note_read(&mut self, bytes: &[u8]) {
        if self.handshake.is_none() {
            return;
        }
        if self.read == 0 && bytes.first() == Some(&TLS_HANDSHAKE) {
            let why = "the client connects by TLS, and this server does not use it; give the server credentials";
            let mut extensions = Extensions::new();
            (self.info.origin)(&mut extensions);
            telemetry::handshake_failed(why, address(&extensions));
        }
        self.read += bytes.len();
        if self.read >= PREFACE {
            self.handshake = None;
        }
    }

    /// Notes that `bytes` were written.
    fn note_written(&mut self, bytes: &[u8]) {
        let written = &mut self.written;
        if written.as_mut().is_some_and(|frames| frames.pass(bytes)) {
            *written = None;
            self.retirement = Some(after(self.closing.grace));
        }
    }
}

fn after(time: Duration) -> Alarm {
    Deadline::after(Some(time)).alarm()
}

impl Connected for Closable {
    type ConnectInfo = ConnectionInfo;

    fn connect_info(&self) -> ConnectionInfo {
        self.info.clone()
    }
}

/// What the requests of a connection have among their extensions until it is revealed to the services.
#[derive(Clone)]
pub(crate) struct ConnectionInfo {
    origin: Origin,
    turns: Turns,
    retired: Retired,
    refused: RefusedStreams,
}

impl ConnectionInfo {
    /// Replaces itself among the extensions of a `request` by its parts, of which only node streams need all.
    pub(crate) fn reveal(mut request: http::Request<Body>) -> http::Request<Body> {
        let is_node_stream = request.uri().path() == PATH;
        let extensions = request.extensions_mut();
        if let Some(info) = extensions.remove::<Self>() {
            if is_node_stream {
                extensions.insert(info.retired);
                extensions.insert(info.refused);
            }
            (info.origin)(extensions);
            extensions.insert(info.turns);
        }
        request
    }
}

impl AsyncRead for Closable {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.poll_open(cx)?;
        let before = buffer.filled().len();
        let outcome = self.connection.as_mut().poll_read(cx, buffer);
        let read = &buffer.filled()[before..];
        self.info.turns.count_moved(cx, read.len());
        self.note_read(read);
        outcome
    }
}

impl AsyncWrite for Closable {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[io::IoSlice::new(bytes)])
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_out(cx, |connection, cx| connection.poll_flush(cx))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.linger.is_none() {
            ready!(self.poll_out(cx, |connection, cx| connection.poll_shutdown(cx)))?;
            // Before the handshake is complete, there are no replies to protect.
            self.linger = self.handshake.is_none().then(|| after(self.closing.grace));
        }
        self.poll_linger(cx).map(Ok)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = self.poll_out(cx, |connection, cx| {
            connection.poll_write_vectored(cx, bytes)
        });
        if let Poll::Ready(Ok(mut written)) = written {
            for bytes in bytes {
                let passed = written.min(bytes.len());
                self.note_written(&bytes[..passed]);
                written -= passed;
            }
        }
        self.info.turns.count_written(cx, written)
    }

    fn is_write_vectored(&self) -> bool {
        self.connection.is_write_vectored()
    }
}
