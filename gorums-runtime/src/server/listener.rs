//! TCP and Unix sockets to listen on.

use std::io;
use std::net::SocketAddr;

use tokio::net::TcpListener;

use super::accept::Incoming;
use super::error::ServerError;
use crate::rpc::Address;

/// A listening socket and its address.
#[derive(Debug)]
pub(crate) enum Listener {
    Tcp(TcpListener, SocketAddr),
    #[cfg(unix)]
    Unix(tokio::net::UnixListener, String),
}

impl Listener {
    /// Listens on `host:port` or `unix:PATH`.
    pub(crate) async fn bind(address: String) -> Result<Self, ServerError> {
        let bound = Self::try_bind(Address::trim(&address)).await;
        bound.map_err(|source| ServerError::Bind { address, source })
    }

    async fn try_bind(address: &str) -> io::Result<Self> {
        #[cfg(unix)]
        if let Some(path) = Address::unix_path(address)? {
            return Ok(Self::Unix(unix::bind(path).await?, address.to_owned()));
        }

        let address = &*Address::without_needless_brackets(address);
        Address::split(address)?;

        let listener = TcpListener::bind(address).await?;
        let local = listener.local_addr()?;
        Ok(Self::Tcp(listener, local))
    }

    /// Returns the IP address and port. A Unix socket has none.
    pub(crate) fn socket_address(&self) -> Option<SocketAddr> {
        match self {
            Self::Tcp(_, address) => Some(*address),
            #[cfg(unix)]
            Self::Unix(..) => None,
        }
    }

    /// Returns `ip:port` or `unix:PATH`.
    pub(super) fn address(&self) -> String {
        match self {
            Self::Tcp(_, address) => address.to_string(),
            #[cfg(unix)]
            Self::Unix(_, address) => address.clone(),
        }
    }

    pub(crate) fn into_incoming(self) -> Incoming {
        match self {
            Self::Tcp(listener, _) => Incoming::Tcp(listener),
            #[cfg(unix)]
            Self::Unix(listener, _) => Incoming::Connections(unix::connections(listener)),
        }
    }
}

#[cfg(unix)]
mod unix {
    use std::os::unix::fs::FileTypeExt;
    use std::{fs, io};

    use futures::stream::BoxStream;
    use futures::{StreamExt, TryStreamExt};
    use tokio::net::{UnixListener, UnixStream};
    use tokio_stream::wrappers::UnixListenerStream;

    use crate::net::io::BoxedConnection;

    /// Listens at `path`. Replaces a stale socket, but no other kind of file.
    pub(super) async fn bind(path: &str) -> io::Result<UnixListener> {
        let in_use = match UnixListener::bind(path) {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => error,
            bound => return bound,
        };

        // Connecting to a regular file is refused just like connecting to a stale socket.
        if !fs::symlink_metadata(path)?.file_type().is_socket() {
            let why = "the path exists and is not a socket";
            return Err(io::Error::new(io::ErrorKind::AlreadyExists, why));
        }

        match UnixStream::connect(path).await {
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                fs::remove_file(path)?;
                UnixListener::bind(path)
            }
            _ => Err(in_use),
        }
    }

    pub(super) fn connections(
        listener: UnixListener,
    ) -> BoxStream<'static, io::Result<BoxedConnection>> {
        let sockets = UnixListenerStream::new(listener);
        sockets.map_ok(|socket| Box::pin(socket) as _).boxed()
    }
}
