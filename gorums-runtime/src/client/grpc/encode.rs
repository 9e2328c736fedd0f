//! Encodes and compresses requests.
//!
//! tonic would compress a request once per node. This code does so once per call.

use std::io;

use bytes::Bytes;
use tonic::Status;
use tonic::codec::CompressionEncoding;

use crate::client::options::ManagerOptions;
use crate::rpc::{Encode, MethodDescriptor, PREFIX_BYTES, encode_prefix};
use crate::wire::Algorithm;

/// Encodes a message with its prefix. Compresses it if `options` ask for that and it gets smaller.
pub(super) fn frame(
    method: &MethodDescriptor,
    message: &dyn Encode,
    options: &ManagerOptions,
) -> Result<Bytes, Status> {
    let len = message.encoded_len();
    let limit = options.max_message_size.for_requests(method);
    limit.check("request", len)?;

    let mut frame = Vec::with_capacity(PREFIX_BYTES + len);
    frame.extend_from_slice(&encode_prefix(false, len));
    message.append_to(&mut frame);

    if let Some(encoding) = options.send_compressed {
        let compressed = compress(encoding, &frame[PREFIX_BYTES..])?;
        if compressed.len() < len {
            frame.clear();
            frame.extend_from_slice(&encode_prefix(true, compressed.len()));
            frame.extend_from_slice(&compressed);
        }
    }
    Ok(frame.into())
}

fn compress(encoding: CompressionEncoding, message: &[u8]) -> Result<Vec<u8>, Status> {
    let compressed = match Algorithm::matching(|supported| supported == encoding).next() {
        Some(algorithm) => (algorithm.compress)(message),
        None => Err(io::Error::other(
            "choose gzip or zstd, and enable its feature",
        )),
    };

    compressed.map_err(|error| {
        Status::internal(format!(
            "the request cannot be compressed with {encoding}: {error}"
        ))
    })
}
