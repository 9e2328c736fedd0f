//! Servers that have an address: bound, and running in the background.

use std::net::{Ipv4Addr, SocketAddr};

use tokio::task::JoinHandle;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::error::ServerError;
use super::listener::Listener;
use super::server::Server;

/// A server that listens on an address but does not serve yet. [`Server::bind`] creates it.
#[derive(Debug)]
#[must_use = "a server does nothing until it serves"]
pub struct BoundServer {
    server: Server,
    listener: Listener,
    listen_address: String,
}

impl BoundServer {
    pub(super) fn new(server: Server, listener: Listener) -> Self {
        Self {
            server,
            listen_address: listener.address(),
            listener,
        }
    }

    /// Returns the IP address and port that the server listens on, or `0.0.0.0:0` for a Unix socket.
    pub fn address(&self) -> SocketAddr {
        let address = self.listener.socket_address();
        address.unwrap_or((Ipv4Addr::UNSPECIFIED, 0).into())
    }

    /// Returns the address that the server listens on, as `ip:port` or `unix:PATH`.
    pub fn listen_address(&self) -> &str {
        &self.listen_address
    }

    /// Serves while the returned future is polled.
    ///
    /// # Errors
    ///
    /// When the server breaks.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future closes the server's connections at once.
    pub async fn serve(self) -> Result<(), ServerError> {
        self.serve_until(std::future::pending()).await
    }

    /// Serves until `stop` completes. Then the server accepts no more connections and calls, and the future ends once
    /// the calls in flight have ended. Calls that take longer than the server's [`grace`](Server::grace) lose their
    /// connections.
    ///
    /// # Errors
    ///
    /// When the server breaks.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future closes the server's connections at once.
    pub async fn serve_until(
        self,
        stop: impl Future<Output = ()> + Send,
    ) -> Result<(), ServerError> {
        let incoming = self.listener.into_incoming();
        self.server.run_accepting(incoming, stop).await
    }

    /// Serves in the background, on the current tokio runtime.
    ///
    /// # Panics
    ///
    /// Outside a tokio runtime.
    pub fn start(self) -> RunningServer {
        let stop = CancellationToken::new();
        let stopped = stop.clone().cancelled_owned();
        RunningServer {
            address: self.address(),
            listen_address: self.listen_address.clone(),
            task: tokio::spawn(self.serve_until(stopped)),
            stop: stop.drop_guard(),
        }
    }
}

/// A server that runs in the background. [`BoundServer::start`] starts it.
///
/// Dropping it shuts the server down like [`shutdown`](Self::shutdown), but does not wait.
#[derive(Debug)]
#[must_use = "dropping a running server shuts it down"]
pub struct RunningServer {
    address: SocketAddr,
    listen_address: String,
    task: JoinHandle<Result<(), ServerError>>,
    stop: DropGuard,
}

impl RunningServer {
    /// Returns the IP address and port that the server listens on, or `0.0.0.0:0` for a Unix socket.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the address that the server listens on, as `ip:port` or `unix:PATH`.
    pub fn listen_address(&self) -> &str {
        &self.listen_address
    }

    /// Shuts the server down and waits until it has ended: see [`BoundServer::serve_until`].
    ///
    /// # Errors
    ///
    /// If the server failed.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the server still shuts down.
    pub async fn shutdown(self) -> Result<(), ServerError> {
        drop(self.stop);
        ended(self.task).await
    }
}

/// Waits until the `task` of a server has ended.
pub(crate) async fn ended(task: JoinHandle<Result<(), ServerError>>) -> Result<(), ServerError> {
    match task.await {
        Ok(outcome) => outcome,
        Err(error) => match error.try_into_panic() {
            Ok(panic) => std::panic::resume_unwind(panic),
            // The runtime is shutting down, and the server with it.
            Err(_) => Ok(()),
        },
    }
}
