//! Opens a byte stream to a node, with the built-in connector or the user's.

use std::io;
use std::net::SocketAddr;
#[cfg(unix)]
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::net::TcpStream;
#[cfg(unix)]
use tokio::net::UnixStream;

use crate::net::io::{BoxedConnection, Connection, Wrapped, Wrapper};
use crate::util::{Panicked, catch_panic, catch_panic_async, debug_fields};

type ConnectFn =
    dyn Fn(SocketAddr) -> BoxFuture<'static, io::Result<BoxedConnection>> + Send + Sync;

/// A function that opens connections: TCP by default, or supplied by the user.
#[derive(Clone)]
pub(crate) struct Connector(Arc<ConnectFn>);

impl Connector {
    pub(crate) fn tcp() -> Self {
        Self(Arc::new(|address| {
            async move {
                let stream = TcpStream::connect(address).await?;
                // Nagle's algorithm would delay small messages by a round trip.
                stream.set_nodelay(true)?;
                #[cfg(target_os = "linux")]
                crate::net::io::limit_unsent_bytes(&stream);
                Ok(Box::pin(stream) as _)
            }
            .boxed()
        }))
    }

    /// Connects to the Unix socket at `path`.
    #[cfg(unix)]
    pub(super) fn unix(path: Arc<Path>) -> Self {
        Self(Arc::new(move |_| {
            let path = Arc::clone(&path);
            async move { Ok(Box::pin(UnixStream::connect(path).await?) as _) }.boxed()
        }))
    }

    /// Returns a connector that always fails with `reason`.
    pub(crate) fn none(reason: &'static str) -> Self {
        Self(Arc::new(move |_| {
            let error = io::Error::new(io::ErrorKind::Unsupported, reason);
            std::future::ready(Err(error)).boxed()
        }))
    }

    /// Wraps the user's `dial` function. Panics in it or in its connections become I/O errors.
    pub(crate) fn new<F, Fut, C>(dial: F) -> Self
    where
        F: Fn(SocketAddr) -> Fut + Send + Sync + 'static,
        Fut: Future<Output = io::Result<C>> + Send + 'static,
        C: Connection,
    {
        let dial = Arc::new(dial);
        Self(Arc::new(move |address| {
            let dial = Arc::clone(&dial);
            let connecting = catch_panic_async(async move { dial(address).await });
            async move {
                let connection = connecting.await.unwrap_or_else(|Panicked(_)| {
                    let error = format!("the connector panicked for {address}");
                    Err(io::Error::other(error))
                })?;
                Ok(Box::pin(Wrapped(CatchPanicIo(Some(connection)))) as _)
            }
            .boxed()
        }))
    }

    pub(crate) fn connect(
        &self,
        address: SocketAddr,
    ) -> BoxFuture<'static, io::Result<BoxedConnection>> {
        (self.0)(address)
    }
}

debug_fields!(Connector, |_| {});

/// A connection that turns panics into I/O errors, and is `None` afterwards. h2 0.4 writes while
/// holding a lock, which a panic would poison for all calls.
pub(crate) struct CatchPanicIo<C>(pub(crate) Option<C>);

impl<C: Connection> Wrapper for CatchPanicIo<C> {
    fn poll<T>(
        &mut self,
        cx: &mut Context<'_>,
        operation: impl FnOnce(Pin<&mut dyn Connection>, &mut Context<'_>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        let Some(connection) = &mut self.0 else {
            let error = "the connection has already panicked";
            return Poll::Ready(Err(io::Error::other(error)));
        };

        match catch_panic(|| operation(Pin::new(connection), cx)) {
            Ok(outcome) => outcome,
            Err(Panicked(_)) => {
                self.0 = None;
                Poll::Ready(Err(io::Error::other("the connection panicked")))
            }
        }
    }

    fn is_write_vectored(&self) -> bool {
        match &self.0 {
            Some(connection) => catch_panic(|| connection.is_write_vectored()).unwrap_or(false),
            None => false,
        }
    }
}
