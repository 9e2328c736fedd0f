//! The last step of a connection attempt, which shows that the server speaks the right protocol.

use std::io;

use futures::FutureExt;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::task::coop::unconstrained;

use crate::net::io::Connection;
use crate::net::tls::TlsError;

/// The first byte of a TLS alert.
const TLS_ALERT: u8 = 0x15;

/// Sends `opening`, and returns the first byte of the answer.
pub(super) async fn first_byte(connection: &mut impl Connection, opening: &[u8]) -> io::Result<u8> {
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

    match (read.map_err(explain)?, first) {
        (0, _) => Err(closed()),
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
    "the connection was closed before the node sent anything; check that a gRPC server listens at its address, and whether it uses TLS"
)]
struct Closed;

/// Replaces the errors of a connection that the node has closed.
pub(super) fn explain(error: io::Error) -> io::Error {
    use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
    match error.kind() {
        BrokenPipe | ConnectionReset | UnexpectedEof => closed(),
        _ => error,
    }
}

pub(super) fn closed() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionAborted, Closed)
}

/// Returns the error of a connection whose abort signal is set.
pub(crate) fn aborted() -> io::Error {
    io::Error::new(
        io::ErrorKind::TimedOut,
        "the node does not answer on the connection",
    )
}
