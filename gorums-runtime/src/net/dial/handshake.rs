//! The last step of a connection attempt, which shows that the server speaks the right protocol.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::coop::unconstrained;

use super::loss::LossGuard;
use crate::net::io::{BoxedConnection, Connection, PingSettings};
use crate::net::tls::TlsError;
use crate::util::Flag;

/// The first byte of a TLS alert.
const TLS_ALERT: u8 = 0x15;

/// A connection whose server has answered in one protocol: HTTP/2, or that of direct streams.
pub(crate) trait Dialled: Sized + Send + 'static {
    /// The protocol's addition to the message of a failed handshake.
    const HINT: &str = "";

    /// Sends the client's `opening`, and waits for the server's. Fails if the node closes the
    /// connection or uses another protocol.
    fn handshake(
        connection: BoxedConnection,
        opening: &[u8],
        keep_alive: Option<PingSettings>,
    ) -> impl Future<Output = io::Result<Self>> + Send;

    /// Returns the signal that aborts the connection.
    fn abort_signal(&self) -> &Arc<Flag>;

    /// Returns whether a connection that has been unattended is still open. Does not wait.
    fn is_usable(&mut self) -> bool {
        !self.abort_signal().is_set()
    }

    /// Fails the connection, and sets `has_failed`, once the node has been silent for three
    /// intervals. Does nothing if the protocol leaves that to its stream.
    fn detect_silence(&mut self, _interval: Duration, _has_failed: Arc<Flag>) {}

    /// Holds `guard` until the connection ends. Drops it if the protocol leaves that to its stream.
    fn report_loss(&mut self, _guard: LossGuard) {}
}

/// Sends `opening`, and returns the first byte of the answer.
pub(super) async fn first_byte<D: Dialled>(
    connection: &mut impl Connection,
    opening: &[u8],
) -> io::Result<u8> {
    let writing = async {
        connection.write_all(opening).await?;
        connection.flush().await
    };
    let written = writing.await;

    let mut first = [0; 1];
    let reading = connection.read(&mut first);
    let read = match written {
        Ok(()) => reading.await,
        // The node may have sent a TLS alert before closing.
        Err(error) => match unconstrained(reading).now_or_never() {
            Some(Ok(1)) => Ok(1),
            Some(Err(alert)) if TlsError::is_in(&alert) => Err(alert),
            _ => Err(error),
        },
    };

    match (read.map_err(explain::<D>)?, first) {
        (0, _) => Err(closed::<D>()),
        (_, [TLS_ALERT]) => Err(refused(TlsError::Required)),
        (_, [first]) => Ok(first),
    }
}

pub(super) fn refused(cause: impl std::error::Error + Send + Sync + 'static) -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionRefused, cause)
}

/// The node closed the connection without sending anything.
#[derive(Debug, thiserror::Error)]
#[error(
    "the connection was closed before the node sent anything; check that a gRPC server listens at its address, and whether it uses TLS{hint}"
)]
struct Closed {
    hint: &'static str,
}

/// Replaces the errors of a connection that the node has closed.
pub(super) fn explain<D: Dialled>(error: io::Error) -> io::Error {
    use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
    match error.kind() {
        BrokenPipe | ConnectionReset | UnexpectedEof => closed::<D>(),
        _ => error,
    }
}

pub(super) fn closed<D: Dialled>() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionAborted, Closed { hint: D::HINT })
}

/// Returns the error of a connection whose abort signal is set.
pub(crate) fn aborted() -> io::Error {
    io::Error::new(
        io::ErrorKind::TimedOut,
        "the node does not answer on the connection",
    )
}
