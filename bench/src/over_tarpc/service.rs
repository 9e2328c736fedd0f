//! The service and the transport that both ends share.

use std::io;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tarpc::serde_transport::{self, Transport};
use tarpc::tokio_serde::formats::Bincode;
use tarpc::tokio_util::codec::LengthDelimitedCodec;
use tokio::net::TcpStream;

/// The payloads are `Bytes`, because serde would encode a `Vec<u8>` byte by byte.
#[tarpc::service]
pub(super) trait Bench {
    /// Returns `data`.
    async fn echo(data: Bytes) -> Bytes;

    /// Runs a job. tarpc has no metadata, so the job's two entries are arguments.
    async fn run_job(token: String, request_id: u32, data: Bytes) -> Result<Bytes, String>;
}

/// Wraps a connection. tarpc's own `tcp` module would leave Nagle's algorithm on.
pub(super) fn transport<In: DeserializeOwned, Out: Serialize>(
    connection: TcpStream,
) -> io::Result<Transport<TcpStream, In, Out, Bincode<In, Out>>> {
    connection.set_nodelay(true)?;
    let frames = LengthDelimitedCodec::builder()
        .max_frame_length(usize::MAX)
        .new_framed(connection);
    Ok(serde_transport::new(frames, Bincode::default()))
}
