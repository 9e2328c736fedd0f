//! The first bytes of a client's connection, which the dialer sends.

use std::io;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use tokio::io::{AsyncReadExt, DuplexStream, duplex};

use crate::net::io::{
    DIRECT_OFFER, HEADER_BYTES, PREFACE, UNPROXIED_MARKER, frame_len, prepend_settings,
};
use crate::util::debug_fields;

/// More than h2 writes before it hears from the server.
const PIPE_BYTES: usize = 1024;

/// The preface and SETTINGS frame of an HTTP/2 client, to which we add parameters of our own.
///
/// A connection can have only one such frame in flight, because Go's net/http may answer two with
/// one acknowledgement. tonic 0.14 does not expose an endpoint's settings, so they are recorded
/// from a handshake in memory.
#[derive(Clone)]
pub(crate) struct Opening {
    /// The SETTINGS frame of h2.
    settings: Shared<BoxFuture<'static, Option<Bytes>>>,
    offers_direct_streams: bool,
}

/// The bytes of an [`Opening`].
pub(super) struct OpeningBytes {
    pub(super) bytes: Vec<u8>,
    /// The size of the preface and SETTINGS frame that h2 will write.
    pub(super) h2_bytes: usize,
    pub(super) offers_direct_streams: bool,
}

debug_fields!(Opening, |opening| (opening.offers_direct_streams));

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
        Self {
            settings: recording.boxed().shared(),
            offers_direct_streams: false,
        }
    }

    /// Adds the offer of direct streams.
    pub(crate) fn with_offer(mut self) -> Self {
        self.offers_direct_streams = true;
        self
    }

    pub(super) async fn bytes(self) -> io::Result<OpeningBytes> {
        let Some(settings) = self.settings.await else {
            let message = "the endpoint does not start an HTTP/2 handshake";
            return Err(io::Error::other(message));
        };

        let mut added = UNPROXIED_MARKER.to_vec();
        if self.offers_direct_streams {
            added.extend_from_slice(DIRECT_OFFER);
        }

        Ok(OpeningBytes {
            bytes: [PREFACE, &prepend_settings(&settings, &added)].concat(),
            h2_bytes: PREFACE.len() + settings.len(),
            offers_direct_streams: self.offers_direct_streams,
        })
    }
}

/// Reads a client's preface, and returns its first frame.
async fn record(mut pipe: DuplexStream) -> Option<Bytes> {
    let mut head = [0; PREFACE.len() + HEADER_BYTES];
    pipe.read_exact(&mut head).await.ok()?;

    let mut frame = head.strip_prefix(PREFACE)?.to_vec();
    frame.resize(frame_len(&frame)?, 0);
    pipe.read_exact(&mut frame[HEADER_BYTES..]).await.ok()?;
    Some(frame.into())
}
