//! The tonic channel of the baseline clients.

use tonic::transport::{Channel, Endpoint};

use crate::error::Error;

/// Returns the endpoint of a server, for the clients that use tonic directly.
///
/// The HTTP/2 reset limits are raised: a hand-written call drops its remaining requests once it has
/// a quorum, and with the default limits the connection fails at a few thousand calls per second.
pub(crate) fn endpoint(address: &str) -> Result<Endpoint, Error> {
    Ok(Endpoint::from_shared(format!("http://{address}"))
        .map_err(|source| connect_error(address, source))?
        .tcp_nodelay(true)
        .http2_max_local_error_reset_streams(None)
        .http2_max_concurrent_reset_streams(16_384))
}

/// Connects to the [`endpoint`] of a server.
pub(super) async fn channel(address: &str) -> Result<Channel, Error> {
    let channel = endpoint(address)?.connect().await;
    channel.map_err(|source| connect_error(address, source))
}

fn connect_error(address: &str, source: tonic::transport::Error) -> Error {
    Error::Connect {
        address: address.to_string(),
        source: source.into(),
    }
}
