//! Hot-path internals for this repository's benchmarks. Not a stable API.

use bytes::Bytes;
use prost::Message;
use tonic::Status;

use crate::rpc::{MethodDescriptor, PREFIX_BYTES};
use crate::wire::{GrpcFrame, MessageHeader, MethodName, StreamMessage};

/// Encodes a request as a node stream message.
///
/// # Errors
///
/// Fails if the message exceeds gRPC's limit.
pub fn encode(
    call_id: u64,
    method: &MethodDescriptor,
    request: &impl Message,
) -> Result<Encoded, Status> {
    let header = MessageHeader {
        call_id,
        method: Some(MethodName::Descriptor(method)),
        ..MessageHeader::default()
    };
    header.encode(request).map(Encoded)
}

/// An encoded request.
#[derive(Clone, Debug)]
pub struct Encoded(GrpcFrame);

impl AsRef<[u8]> for Encoded {
    fn as_ref(&self) -> &[u8] {
        self.0.as_slice()
    }
}

/// Decodes the output of [`encode`] and returns its payload, or `None` if it is malformed.
pub fn decode(message: &Bytes) -> Option<Bytes> {
    let decoded = StreamMessage::decode(message.get(PREFIX_BYTES..)?, message).ok()?;
    Some(decoded.payload().share())
}

#[cfg(test)]
mod tests {
    use super::*;

    static READ: MethodDescriptor = MethodDescriptor::new("/p.S/M");

    #[test]
    fn encode_and_decode_round_trip() {
        let request = "request".to_string();
        let message = encode(1, &READ, &request).expect("it is small");
        let message = Bytes::copy_from_slice(message.as_ref());
        assert_eq!(decode(&message), Some(request.encode_to_vec().into()));
        assert_eq!(decode(&Bytes::from_static(b"less")), None);
    }
}
