//! Encoding and decoding of node stream messages.

use bytes::Bytes;
use gorums_runtime::MethodDescriptor;
use gorums_runtime::bench::{Encoded, decode, encode};

use super::payload;
use super::proto::Payload;

pub(super) static METHOD: MethodDescriptor = MethodDescriptor::new("/bench.Bench/Echo");

/// Creates a request of `bytes` bytes.
pub(crate) fn request(bytes: usize) -> Payload {
    payload(bytes)
}

/// Encodes a request.
pub(crate) fn encoded(request: &Payload) -> Encoded {
    encode(12_345, &METHOD, request).expect("it is small")
}

/// Returns the wire form of a request of `bytes` bytes.
pub(crate) fn received(bytes: usize) -> Bytes {
    Bytes::copy_from_slice(encoded(&request(bytes)).as_ref())
}

/// Decodes a message and returns its payload.
pub(crate) fn decoded(message: Bytes) -> Bytes {
    decode(&message).expect("it is a message")
}
