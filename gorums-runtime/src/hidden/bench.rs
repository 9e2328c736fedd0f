//! Parts of the hot path, one by one, for this repository's benchmarks. Not a public interface: it changes with the
//! code that it measures.

use bytes::Bytes;
use prost::Message;
use tonic::Status;

use crate::rpc::MethodDescriptor;
use crate::wire::{Frame, Head, MethodName, StreamMessage};

/// The length of gRPC's prefix of a message.
const PREFIX: usize = 5;

/// Encodes a request as node streams carry it.
///
/// # Errors
///
/// If it is larger than gRPC's limit.
pub fn encode(
    number: u64,
    method: &MethodDescriptor,
    request: &impl Message,
) -> Result<Encoded, Status> {
    let head = Head {
        number,
        method: Some(MethodName::Of(method)),
        ..Head::default()
    };
    head.with(request).map(Encoded)
}

/// An encoded request.
#[derive(Clone, Debug)]
pub struct Encoded(Frame);

impl AsRef<[u8]> for Encoded {
    fn as_ref(&self) -> &[u8] {
        self.0.as_slice()
    }
}

/// Returns the payload of a message that [`encode`] made, as a receiver extracts it. `None` if it is not such a
/// message.
pub fn decode(message: &Bytes) -> Option<Bytes> {
    let message = StreamMessage::decode(message.get(PREFIX..)?, message);
    message.ok().map(|message| message.payload().share())
}

#[cfg(test)]
mod tests {
    use super::*;

    static READ: MethodDescriptor = MethodDescriptor::new("/p.S/M");

    #[test]
    fn what_is_measured_is_done() {
        let request = "request".to_string();
        let message = encode(1, &READ, &request).expect("it is small");
        let message = Bytes::copy_from_slice(message.as_ref());
        assert_eq!(decode(&message), Some(request.encode_to_vec().into()));
        assert_eq!(decode(&Bytes::from_static(b"less")), None);
    }
}
