//! The first bytes of a client's connection, which the dialer sends.

use std::future::ready;
use std::io;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use tokio::io::{AsyncReadExt, DuplexStream, duplex};

use crate::net::direct;
use crate::net::io::{HEADER_BYTES, PREFACE, UNPROXIED_MARKER, frame_len};

/// More than h2 writes before it hears from the server.
const PIPE_BYTES: usize = 1024;

/// The preface and SETTINGS frame of an HTTP/2 client, with [`UNPROXIED_MARKER`] as the first
/// parameter.
///
/// A connection can have only one such frame in flight, because Go's net/http may answer two with
/// one acknowledgement. tonic 0.14 does not expose an endpoint's settings, so they are recorded
/// from a handshake in memory.
#[derive(Clone)]
pub(crate) struct Opening(Shared<BoxFuture<'static, Option<Bytes>>>);

impl Opening {
    /// Creates the opening of the client that `run` starts on a pipe. The future is polled on first
    /// use, and must keep the client alive.
    pub(crate) fn of<F>(run: impl FnOnce(DuplexStream) -> F + Send + 'static) -> Self
    where
        F: Future<Output: Send> + Send,
    {
        let recording = async {
            let (near, far) = duplex(PIPE_BYTES);
            tokio::select! {
                biased;
                _ = run(near) => None,
                bytes = record(far) => bytes,
            }
        };
        Self(recording.boxed().shared())
    }

    /// Returns the opening of a direct stream, which is only its preface.
    pub(crate) fn direct() -> Self {
        let preface = Bytes::from_static(direct::PREFACE);
        Self(ready(Some(preface)).boxed().shared())
    }

    pub(super) async fn bytes(self) -> io::Result<Bytes> {
        let bytes = self.0.await;
        bytes.ok_or_else(|| io::Error::other("the endpoint does not start an HTTP/2 handshake"))
    }
}

/// Reads a client's preface and first frame, and adds the marker.
async fn record(mut pipe: DuplexStream) -> Option<Bytes> {
    let mut head = [0; PREFACE.len() + HEADER_BYTES];
    pipe.read_exact(&mut head).await.ok()?;
    let header = head.strip_prefix(PREFACE)?;

    let mut settings = vec![0; frame_len(header)? - HEADER_BYTES];
    pipe.read_exact(&mut settings).await.ok()?;

    // The marker changes the frame's length, which is the first three bytes of its header.
    let len = u32::try_from(UNPROXIED_MARKER.len() + settings.len()).ok()?;
    let len_field = &len.to_be_bytes()[1..];
    let other_fields = &header[len_field.len()..];

    let parts = [
        PREFACE,
        len_field,
        other_fields,
        UNPROXIED_MARKER,
        &settings,
    ];
    Some(parts.concat().into())
}
