//! Byte streams of any kind, and wrappers around them.

mod coop;
mod http2;

pub(crate) use coop::{LargeTransfer, Turns, begin_large};
pub(crate) use http2::{Frames, MAX_FRAME, unread};

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A connection: it reads and writes bytes. Every type that has the four supertraits implements it.
pub trait Connection: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> Connection for T {}

pub(crate) type BoxedConnection = Pin<Box<dyn Connection>>;

/// Marks the requests that the process itself has sent, over a connection that does not leave it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct InProcess;

/// What is around another connection, and takes part in all that happens on it. [`Wrapped`] makes a connection of it.
pub(crate) trait Wrapper: Send + Unpin + 'static {
    /// Performs `operation` on the connection within.
    fn poll<T>(
        &mut self,
        cx: &mut Context<'_>,
        operation: impl FnOnce(Pin<&mut dyn Connection>, &mut Context<'_>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>>;

    /// Whether the connection within can be written. Before, there is nothing to flush.
    fn is_open(&self) -> bool {
        true
    }

    fn is_write_vectored(&self) -> bool;
}

/// A connection with something around it.
pub(crate) struct Wrapped<W>(pub(crate) W);

impl<W: Wrapper> AsyncRead for Wrapped<W> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.0.poll(cx, |within, cx| within.poll_read(cx, buffer))
    }
}

impl<W: Wrapper> AsyncWrite for Wrapped<W> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.0.poll(cx, |within, cx| within.poll_write(cx, bytes))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.0
            .poll(cx, |within, cx| within.poll_write_vectored(cx, bytes))
    }

    fn is_write_vectored(&self) -> bool {
        self.0.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.0.is_open() {
            true => self.0.poll(cx, |within, cx| within.poll_flush(cx)),
            false => Poll::Ready(Ok(())),
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.0.is_open() {
            true => self.0.poll(cx, |within, cx| within.poll_shutdown(cx)),
            false => Poll::Ready(Ok(())),
        }
    }
}
