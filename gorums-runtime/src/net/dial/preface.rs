//! A connection that has completed the HTTP/2 preface, and the signal that aborts it.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Waker};

use futures::FutureExt;
use futures::task::AtomicWaker;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::sync::watch;
use tokio::task::coop::unconstrained;

use crate::net::io::{BoxedConnection, Frames, LargeTransfer, Turns};
use crate::net::tls::TlsError;

/// What a client says first in HTTP/2. Servers answer it with their settings.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// The first byte of a server in HTTP/2: that of the length of a frame, which is 0 in all frames that may be the first one.
const HTTP2: u8 = 0;

/// The first byte of an alert of TLS.
const TLS_ALERT: u8 = 0x15;

/// More than the settings and pings that a server sends on an unused connection.
const MAX_READ_AHEAD_BYTES: usize = 4096;

/// A connection on which the client has sent its preface, and the node has answered in HTTP/2. HTTP/2 itself still writes
/// the preface and reads the answer.
pub(crate) struct Begun {
    connection: BoxedConnection,
    /// How many bytes of the preface HTTP/2 has not written yet.
    unwritten: usize,
    /// The bytes that were received before HTTP/2 took the connection over.
    unread: Vec<u8>,
    given_up: Arc<GivenUp>,
    turns: Turns,
    /// Of a connection that carries nothing else, for as long as it lasts.
    large: Option<LargeTransfer>,
    frames: Frames,
    /// Who is told when the node retires the connection. `None` once that is done.
    retirements: Option<watch::Sender<()>>,
}

impl Begun {
    /// Begins HTTP/2 on `connection`, and waits for the node to do so.
    ///
    /// # Errors
    ///
    /// If the node closes the connection, or answers in another protocol.
    pub(super) async fn begin(mut connection: BoxedConnection) -> io::Result<Self> {
        let written = async {
            connection.write_all(PREFACE).await?;
            connection.flush().await
        };
        let written = written.await;
        let mut first = [0; 1];
        let reading = connection.read(&mut first);
        let read = match written {
            Ok(()) => reading.await,
            // The node may have said why before it closed the connection.
            Err(error) => match reading.now_or_never() {
                Some(Ok(1)) => Ok(1),
                Some(Err(said)) if TlsError::is_in(&said) => Err(said),
                _ => Err(error),
            },
        };
        match (read, first) {
            (Ok(0), _) => Err(closed()),
            (Ok(_), [HTTP2]) => Ok(Self {
                connection,
                unwritten: PREFACE.len(),
                unread: vec![HTTP2],
                given_up: Arc::default(),
                turns: Turns::default(),
                large: None,
                frames: Frames::default(),
                retirements: None,
            }),
            (Ok(_), [TLS_ALERT]) => Err(refused(TlsError::Required)),
            (Ok(_), _) => Err(refused(Foreign)),
            (Err(error), _) => Err(match error.kind() {
                io::ErrorKind::BrokenPipe
                | io::ErrorKind::ConnectionReset
                | io::ErrorKind::UnexpectedEof => closed(),
                _ => error,
            }),
        }
    }

    /// Reads ahead to find out whether the node has closed the connection or sent a GOAWAY. Does not wait.
    pub(super) fn is_usable(&mut self) -> bool {
        while self.unread.len() < MAX_READ_AHEAD_BYTES {
            match unconstrained(self.connection.read_buf(&mut self.unread)).now_or_never() {
                Some(Ok(1..)) => {}
                Some(_) => return false,
                None => break,
            }
        }
        self.given_up.check().is_ok() && !Frames::default().pass(&self.unread)
    }

    /// The connection, for large transfers.
    pub(crate) fn for_large(mut self) -> Self {
        self.large = Some(self.turns.begin_large());
        self
    }

    /// The connection, which tells `retirements` when the node retires it.
    pub(crate) fn watched(mut self, retirements: watch::Sender<()>) -> Self {
        self.retirements = Some(retirements);
        self
    }

    /// Notes what the node has sent.
    fn note_read(&mut self, bytes: &[u8]) {
        if self.retirements.is_some()
            && self.frames.pass(bytes)
            && let Some(retirements) = self.retirements.take()
        {
            retirements.send_replace(());
        }
    }

    /// By which the connection can be given up.
    pub(super) fn given_up(&self) -> &Arc<GivenUp> {
        &self.given_up
    }

    /// Takes what HTTP/2 writes of the preface, which is sent already. Returns how many bytes these are.
    fn skip(&mut self, bytes: &[u8]) -> usize {
        let skipped = bytes.len().min(self.unwritten);
        self.unwritten -= skipped;
        skipped
    }
}

impl AsyncRead for Begun {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.given_up.check()?;
        if !self.unread.is_empty() {
            let mut unread = std::mem::take(&mut self.unread);
            self.unread = unread.split_off(unread.len().min(buffer.remaining()));
            buffer.put_slice(&unread);
            self.note_read(&unread);
            return Poll::Ready(Ok(()));
        }
        let before = buffer.filled().len();
        let read = self.connection.as_mut().poll_read(cx, buffer);
        let bytes = &buffer.filled()[before..];
        self.turns.count_moved(cx, bytes.len());
        self.note_read(bytes);
        if read.is_pending() {
            self.given_up.register(cx.waker())?;
        }
        read
    }
}

impl AsyncWrite for Begun {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.unwritten > 0 {
            return Poll::Ready(Ok(self.skip(bytes)));
        }
        let written = self.connection.as_mut().poll_write(cx, bytes);
        self.turns.count_written(cx, written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if self.unwritten > 0 {
            let skipped = bytes.iter().map(|slice| self.skip(slice)).sum();
            return Poll::Ready(Ok(skipped));
        }
        let written = self.connection.as_mut().poll_write_vectored(cx, bytes);
        self.turns.count_written(cx, written)
    }

    fn is_write_vectored(&self) -> bool {
        self.connection.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.connection.as_mut().poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.connection.as_mut().poll_shutdown(cx)
    }
}

/// What answers at the node's address speaks another protocol.
#[derive(Debug, thiserror::Error)]
#[error("the node does not answer in HTTP/2; check that a gRPC server listens at its address")]
struct Foreign;

fn refused(why: impl std::error::Error + Send + Sync + 'static) -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionRefused, why)
}

/// The node has closed a connection without a reason.
#[derive(Debug, thiserror::Error)]
#[error(
    "the connection was closed before the node sent anything; check that a gRPC server listens at its address, and whether it uses TLS"
)]
struct Closed;

fn closed() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionAborted, Closed)
}

/// Whether a connection is given up: it has not failed, but the node does not answer on it.
#[derive(Debug, Default)]
pub(super) struct GivenUp {
    is_set: AtomicBool,
    reader: AtomicWaker,
}

impl GivenUp {
    pub(super) fn set(&self) {
        self.is_set.store(true, Ordering::Release);
        self.reader.wake();
    }

    /// Fails once the connection is given up.
    pub(super) fn check(&self) -> io::Result<()> {
        match self.is_set.load(Ordering::Acquire) {
            true => Err(io::Error::new(
                io::ErrorKind::TimedOut,
                "the node does not answer on the connection",
            )),
            false => Ok(()),
        }
    }

    /// Like [`check`](Self::check), and wakes `reader` when the connection is given up.
    fn register(&self, reader: &Waker) -> io::Result<()> {
        self.reader.register(reader);
        self.check()
    }
}
