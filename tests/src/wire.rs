//! The messages of a node stream, for tests that write or read one by hand.

use prost::Message;

/// A message of a node stream, with the fields that the tests need.
#[derive(Clone, PartialEq, Message)]
pub struct StreamMessage {
    /// The number of the call.
    #[prost(uint64, tag = "1")]
    pub number: u64,
    /// The method's full name, with dots.
    #[prost(string, tag = "2")]
    pub method: String,
    /// The status of a reply.
    #[prost(message, tag = "3")]
    pub status: Option<RpcStatus>,
    /// The metadata.
    #[prost(message, repeated, tag = "4")]
    pub entries: Vec<Entry>,
    /// The encoded request or reply.
    #[prost(bytes = "vec", tag = "5")]
    pub payload: Vec<u8>,
}

/// A status without its message.
#[derive(Clone, PartialEq, Message)]
pub struct RpcStatus {
    /// The gRPC status code.
    #[prost(int32, tag = "1")]
    pub code: i32,
}

/// A metadata entry without a value.
#[derive(Clone, PartialEq, Message)]
pub struct Entry {
    /// The entry's name.
    #[prost(string, tag = "1")]
    pub key: String,
}

impl StreamMessage {
    /// Creates a call to `method`.
    pub fn call(number: u64, method: &str, request: &impl Message) -> Self {
        Self {
            number,
            method: method.into(),
            payload: request.encode_to_vec(),
            ..Self::default()
        }
    }
}
