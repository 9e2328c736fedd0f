//! The tonic channel of the baseline clients.

use tonic::transport::{Channel, Endpoint};

use crate::error::Error;

const STREAM_WINDOW_BYTES: u32 = 20 << 20;
const MAX_FRAME_BYTES: u32 = 128 << 10;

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

/// Returns the [`endpoint`] of a server, with the window and frame sizes of a node stream.
pub(crate) fn tuned_endpoint(address: &str) -> Result<Endpoint, Error> {
    Ok(endpoint(address)?
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(24 * STREAM_WINDOW_BYTES)
        .max_frame_size(MAX_FRAME_BYTES))
}

/// Connects to the [`tuned_endpoint`] of a server.
pub(super) async fn channel(address: &str) -> Result<Channel, Error> {
    let channel = tuned_endpoint(address)?.connect().await;
    channel.map_err(|source| connect_error(address, source))
}

fn connect_error(address: &str, source: tonic::transport::Error) -> Error {
    Error::Connect {
        address: address.to_string(),
        source: source.into(),
    }
}
