//! Finds out whether a client offers direct streams, before h2 reads its first bytes.

use std::io;
use std::task::{Context, Poll, ready};

use tokio::io::ReadBuf;
use tokio::time::Instant;

use crate::net::io::{
    BoxedConnection, DIRECT_OFFER, FrameHeader, HEADER_BYTES, PREFACE, UNPROXIED_MARKER,
};

/// The size of the parameters that an offering client puts first.
const PARAMETERS_BYTES: usize = UNPROXIED_MARKER.len() + DIRECT_OFFER.len();

/// The size of a client's first bytes, up to the end of its offer.
const OPENING_BYTES: usize = PREFACE.len() + HEADER_BYTES + PARAMETERS_BYTES;

/// A reader of a client's first bytes.
#[derive(Default)]
pub(super) struct OfferReader {
    bytes: Vec<u8>,
    /// The time of the first read. h2 0.4 has flushed the server's SETTINGS by then.
    started_at: Option<Instant>,
}

/// The carrier that a client's first bytes select.
pub(super) enum Opening {
    Direct(Offer),
    /// The bytes that h2 has yet to read.
    Http2(Vec<u8>),
}

/// A client's offer of direct streams.
pub(super) struct Offer {
    /// The rest of the client's SETTINGS frame, which precedes its head.
    pub(super) unread_bytes: usize,
    /// When the server sent its own offer.
    pub(super) answered_at: Instant,
}

impl OfferReader {
    /// Reads no further than the answer requires, because a client may wait for the server after a
    /// shorter SETTINGS frame.
    pub(super) fn poll(
        &mut self,
        connection: &mut BoxedConnection,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<Opening>> {
        let answered_at = *self.started_at.get_or_insert_with(Instant::now);

        while may_be_offer(&self.bytes) {
            if let Some(header) = settings_header(&self.bytes)
                && self.bytes.len() == OPENING_BYTES
            {
                return Poll::Ready(Ok(Opening::Direct(Offer {
                    unread_bytes: header.len - PARAMETERS_BYTES,
                    answered_at,
                })));
            }

            let mut buffer = [0; OPENING_BYTES];
            let mut buffer = ReadBuf::new(&mut buffer[self.bytes.len()..]);
            ready!(connection.as_mut().poll_read(cx, &mut buffer))?;
            if buffer.filled().is_empty() {
                return Poll::Ready(Err(io::ErrorKind::UnexpectedEof.into()));
            }
            self.bytes.extend_from_slice(buffer.filled());
        }

        Poll::Ready(Ok(Opening::Http2(std::mem::take(&mut self.bytes))))
    }
}

/// Returns whether a client that starts with `bytes` may be offering direct streams.
fn may_be_offer(bytes: &[u8]) -> bool {
    let len = settings_header(bytes).map(|header| header.len);
    let expected = match len {
        None => PREFACE.to_vec(),
        Some(..PARAMETERS_BYTES) => return false,
        Some(len) => {
            let header = FrameHeader::settings(len).encode();
            [PREFACE, &header, UNPROXIED_MARKER, DIRECT_OFFER].concat()
        }
    };
    bytes.starts_with(&expected) || expected.starts_with(bytes)
}

/// Returns the header behind the preface, if it is complete.
fn settings_header(bytes: &[u8]) -> Option<FrameHeader> {
    FrameHeader::parse(bytes.get(PREFACE.len()..)?)
}
