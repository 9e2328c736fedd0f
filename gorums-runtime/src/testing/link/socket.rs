//! The I/O interface of a simulated connection.

use std::fmt;
use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Buf;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tonic::transport::server::{Connected, TcpConnectInfo};

use super::connection::{Connection, Shared};
use crate::util::Mutex;

/// A random split is at most 2 to this power in bytes: 64 KiB.
const MAX_SPLIT_MAGNITUDE: u32 = 16;

/// One end of a connection over a [`Link`](crate::testing::Link).
///
/// Dropping a socket closes it as Linux does. Buffered data is still sent, unless the socket has
/// unread data or receives more: then it discards its send buffer and resets the connection. After
/// a reset, the peer's writes fail, and its reads fail once they have returned the data that had
/// arrived.
pub struct Socket {
    connection: Arc<Mutex<Connection>>,
    link: Arc<Shared>,
    host: usize,
    splits: Option<fastrand::Rng>,
    peer_address: Option<SocketAddr>,
}

impl Socket {
    pub(super) fn new(
        connection: Arc<Mutex<Connection>>,
        link: Arc<Shared>,
        host: usize,
        splits: Option<fastrand::Rng>,
    ) -> Self {
        Self {
            connection,
            link,
            host,
            splits,
            peer_address: None,
        }
    }

    /// Sets the client address that a server sees, and to which it applies its per-address limits.
    #[must_use]
    pub fn with_peer_address(mut self, address: SocketAddr) -> Self {
        self.peer_address = Some(address);
        self
    }

    /// Returns the max length of the next read or write. Each order of magnitude is equally likely
    /// for a split.
    fn next_split(&mut self) -> usize {
        let Some(rng) = &mut self.splits else {
            return usize::MAX;
        };
        let is_split = rng.bool();
        if !is_split {
            return usize::MAX;
        }

        let magnitude = rng.u32(..=MAX_SPLIT_MAGNITUDE);
        rng.usize(1..=1 << magnitude)
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let mut capacity = self.next_split().min(buf.remaining());
        let mut connection = self.connection.lock();
        let end = &mut connection.ends[self.host];

        if end.receive_buffer.is_empty() && !end.received_fin {
            if end.is_reset {
                return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
            }
            end.reader = Some(cx.waker().clone());
            return Poll::Pending;
        }

        while capacity > 0
            && let Some(segment) = end.receive_buffer.front_mut()
        {
            let len = segment.len().min(capacity);
            buf.put_slice(&segment[..len]);
            segment.advance(len);
            if segment.is_empty() {
                end.receive_buffer.pop_front();
            }
            end.window_used -= len;
            capacity -= len;
        }

        // The peer may be waiting for the window to open.
        let peer = &connection.ends[1 - self.host];
        if !peer.send_buffer.is_empty() {
            connection.wake_driver();
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(buf)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let split = self.next_split();
        let buffer_bytes = self.link.paths.lock()[self.host].buffer_bytes;
        let mut connection = self.connection.lock();
        let end = &mut connection.ends[self.host];

        if end.is_reset {
            return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
        }
        if end.is_shut_down {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }

        let capacity = buffer_bytes
            .saturating_sub(end.send_buffer.len())
            .min(split);
        if capacity == 0 {
            end.writer = Some(cx.waker().clone());
            return Poll::Pending;
        }

        let mut written = 0;
        for buf in bufs {
            let len = buf.len().min(capacity - written);
            end.send_buffer.extend_from_slice(&buf[..len]);
            written += len;
        }
        connection.wake_driver();
        Poll::Ready(Ok(written))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut connection = self.connection.lock();
        connection.ends[self.host].shut_down();
        connection.wake_driver();
        Poll::Ready(Ok(()))
    }
}

impl Connected for Socket {
    type ConnectInfo = TcpConnectInfo;

    fn connect_info(&self) -> TcpConnectInfo {
        TcpConnectInfo {
            local_addr: None,
            remote_addr: self.peer_address,
        }
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        let mut connection = self.connection.lock();
        connection.ends[self.host].close();
        connection.wake_driver();
    }
}

impl fmt::Debug for Socket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Socket")
            .field("peer_address", &self.peer_address)
            .finish_non_exhaustive()
    }
}
