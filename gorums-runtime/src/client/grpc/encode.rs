//! Encodes and compresses requests.
//!
//! tonic would compress a request once per node. This code does so once per call.

#[cfg(any(feature = "gzip", feature = "zstd"))]
use std::io;

use bytes::{BufMut, Bytes, BytesMut};
use prost::Message;
use tonic::Status;
#[cfg(any(feature = "gzip", feature = "zstd"))]
use tonic::codec::CompressionEncoding;

use crate::client::options::MessageOptions;
use crate::wire::{PREFIX_BYTES, encode_prefix};

/// Encodes a message with its prefix. Compresses it if `options` ask for that and it gets smaller.
pub(super) fn frame(message: &impl Message, options: &MessageOptions) -> Result<Bytes, Status> {
    let len = message.encoded_len();
    options.max_message_size.check("request", len)?;
    let mut frame = BytesMut::with_capacity(PREFIX_BYTES + len);
    frame.put_slice(&encode_prefix(false, len));
    message.encode_raw(&mut frame);
    #[cfg(any(feature = "gzip", feature = "zstd"))]
    if let Some(encoding) = options.send_compressed {
        let compressed = compress(encoding, &frame[PREFIX_BYTES..])?;
        if compressed.len() < len {
            frame.clear();
            frame.put_slice(&encode_prefix(true, compressed.len()));
            frame.extend_from_slice(&compressed);
        }
    }
    Ok(frame.freeze())
}

/// gzip's default level, a compromise between time and size.
#[cfg(any(feature = "gzip", feature = "zstd"))]
#[cfg(feature = "gzip")]
const GZIP_LEVEL: u32 = 6;

#[cfg(any(feature = "gzip", feature = "zstd"))]
fn compress(encoding: CompressionEncoding, message: &[u8]) -> Result<Vec<u8>, Status> {
    let compressed = match encoding {
        #[cfg(feature = "gzip")]
        CompressionEncoding::Gzip => gzip(message),
        #[cfg(feature = "zstd")]
        CompressionEncoding::Zstd => zstd::bulk::compress(message, zstd::DEFAULT_COMPRESSION_LEVEL),
        _ => Err(io::Error::new(
            io::ErrorKind::Unsupported,
            "choose gzip or zstd, and enable its feature",
        )),
    };
    compressed.map_err(|error| {
        Status::internal(format!(
            "the request cannot be compressed with {encoding}: {error}"
        ))
    })
}

#[cfg(any(feature = "gzip", feature = "zstd"))]
#[cfg(feature = "gzip")]
fn gzip(message: &[u8]) -> io::Result<Vec<u8>> {
    use std::io::Write;

    let mut encoder =
        flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::new(GZIP_LEVEL));
    encoder.write_all(message)?;
    encoder.finish()
}
