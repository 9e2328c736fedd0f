//! Encodes and compresses requests.
//!
//! tonic would compress a request once per node. This code does so once per call.

use std::io;

use bytes::{BufMut, Bytes, BytesMut};
use prost::Message;
use tonic::Status;
use tonic::codec::CompressionEncoding;

use crate::client::options::ManagerOptions;
use crate::rpc::{MethodDescriptor, PREFIX_BYTES, encode_prefix};
use crate::wire::Algorithm;

/// Encodes a message with its prefix. Compresses it if `options` ask for that and it gets smaller.
pub(super) fn frame(
    method: &MethodDescriptor,
    message: &impl Message,
    options: &ManagerOptions,
) -> Result<Bytes, Status> {
    let len = message.encoded_len();
    let limit = options.max_message_size.for_requests(method);
    limit.check("request", len)?;
    let mut frame = BytesMut::with_capacity(PREFIX_BYTES + len);
    frame.put_slice(&encode_prefix(false, len));
    message.encode_raw(&mut frame);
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

fn compress(encoding: CompressionEncoding, message: &[u8]) -> Result<Vec<u8>, Status> {
    let algorithm = Algorithm::matching(|it| it == encoding).next();
    algorithm
        .ok_or_else(|| io::Error::other("choose gzip or zstd, and enable its feature"))
        .and_then(|algorithm| (algorithm.compress)(message))
        .map_err(|error| {
            Status::internal(format!(
                "the request cannot be compressed with {encoding}: {error}"
            ))
        })
}
