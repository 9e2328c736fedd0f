//! Byte streams of any kind, and wrappers around them.
//!
//! Seven types, here and in higher layers, find out whether the other end is alive:
//!
//! | Type | Level | Sends | Times out |
//! |---|---|---|---|
//! | [`Watchdog`] | connection, either end | nothing; hyper sends the pings | the peer, if a ping or a write waits and nothing arrives |
//! | [`Heartbeat`] | connection, the end that receives | an ignored frame while data keeps arriving | never; it feeds the sender's `Watchdog` |
//! | [`Probe`] | connection, client | an empty SETTINGS frame after two silent intervals | the server, after the third |
//! | `KeepAlive` in `server/node_stream` | node stream, server | a keepalive after an idle interval | never; it feeds the next |
//! | `KeepaliveMonitor` | node stream, client | nothing | the server, after three silent intervals |
//! | `KeepaliveSender` | node stream behind a proxy, client | a keepalive at each interval | never; it feeds the next |
//! | `MonitoredBody` | node stream behind a proxy, server | nothing | the client, after three silent intervals |
//!
//! A proxy answers pings and SETTINGS itself, so only the last four reach through it. A direct
//! stream has the same four. The three types that count intervals share [`SilenceTimer`].
//!
//! By default, both ends of a node stream notice a dead host after 15 s. A client has a `Watchdog`
//! only with `ManagerBuilder::keep_alive`, and probes the connections that carry plain gRPC only
//! under a [`TransferWatch`].

mod coop;
mod frames;
mod inserted;
mod keepalive;
mod outflow;
mod settings;
mod silence;
mod stall;
mod transfers;

pub(crate) use coop::{BulkTransfer, IoBudget, ReadShare, mark_bulk};
pub(crate) use frames::{
    DEFAULT_WINDOW_BYTES, DIRECT_OFFER, FrameHeader, FrameKind, HEADER_BYTES, PREFACE, Setting,
    UNPROXIED_MARKER, frame_len, has_direct_offer, prepend_settings,
};
pub(crate) use inserted::Inserted;
pub(crate) use keepalive::{Heartbeat, PingSettings, Watchdog};
pub(crate) use outflow::{Outflow, Ticket};
pub(crate) use settings::{HeaderLimit, MAX_FRAME_BYTES, Window};
pub(crate) use silence::{MAX_SILENT_INTERVALS, Probe, SilenceTimer};
pub(crate) use stall::StallTimer;
pub(crate) use transfers::{TransferWatch, WatchedCall, WatchedCalls, WatchedHost};

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A bidirectional byte stream. Implemented for every type that has the supertraits.
pub trait Connection: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> Connection for T {}

pub(crate) type BoxedConnection = Pin<Box<dyn Connection>>;

/// Keeps the messages for a slow peer in the send queue, where they can be cancelled, instead of in
/// a socket buffer of several megabytes. This does not limit the bytes in flight.
/// A lower limit costs concurrent calls of 64 KiB some 3 % of their throughput.
#[cfg(target_os = "linux")]
pub(crate) fn limit_unsent_bytes(socket: &tokio::net::TcpStream) {
    const MAX_UNSENT_BYTES: u32 = 256 * 1024;
    // The connection also works without this option.
    let _ = socket2::SockRef::from(socket).set_tcp_notsent_lowat(MAX_UNSENT_BYTES);
}

/// A request extension that marks requests from a process to itself.
#[derive(Clone, Copy, Debug)]
pub(crate) struct InProcess;

/// Middleware around every I/O operation of a connection. [`Wrapped`] turns it into a connection.
pub(crate) trait Wrapper: Send + Unpin + 'static {
    /// Performs `operation` on the inner connection.
    fn poll<T>(
        &mut self,
        cx: &mut Context<'_>,
        operation: impl FnOnce(Pin<&mut dyn Connection>, &mut Context<'_>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>>;

    /// Returns whether the inner connection is established. Until then, flush and shutdown do
    /// nothing.
    fn is_open(&self) -> bool {
        true
    }

    fn is_write_vectored(&self) -> bool;
}

/// An adapter that implements `AsyncRead` and `AsyncWrite` for a [`Wrapper`].
pub(crate) struct Wrapped<W>(pub(crate) W);

impl<W: Wrapper> AsyncRead for Wrapped<W> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.0.poll(cx, |inner, cx| inner.poll_read(cx, buffer))
    }
}

impl<W: Wrapper> AsyncWrite for Wrapped<W> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.0.poll(cx, |inner, cx| inner.poll_write(cx, bytes))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.0
            .poll(cx, |inner, cx| inner.poll_write_vectored(cx, bytes))
    }

    fn is_write_vectored(&self) -> bool {
        self.0.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.0.is_open() {
            self.0.poll(cx, |inner, cx| inner.poll_flush(cx))
        } else {
            Poll::Ready(Ok(()))
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.0.is_open() {
            self.0.poll(cx, |inner, cx| inner.poll_shutdown(cx))
        } else {
            Poll::Ready(Ok(()))
        }
    }
}
