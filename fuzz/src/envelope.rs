//! prost definitions of the node stream messages, used as a reference codec.

use bytes::{BufMut, Bytes, BytesMut};
use http::{HeaderMap, HeaderName, HeaderValue};
use prost::Message as _;
use tonic::metadata::MetadataMap;

/// `stream.Message`. The method may be any bytes: it is only compared with known names.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Envelope {
    #[prost(uint64, tag = "1")]
    pub(crate) number: u64,
    #[prost(bytes = "vec", tag = "2")]
    pub(crate) method: Vec<u8>,
    #[prost(message, optional, tag = "3")]
    pub(crate) status: Option<RpcStatus>,
    /// Encoded [`MetadataEntry`] messages.
    #[prost(bytes = "vec", repeated, tag = "4")]
    pub(crate) entries: Vec<Vec<u8>>,
    #[prost(bytes = "vec", tag = "5")]
    pub(crate) payload: Vec<u8>,
}

/// `stream.MetadataEntry`
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(crate) struct MetadataEntry {
    #[prost(string, tag = "1")]
    pub(crate) key: String,
    #[prost(bytes = "vec", tag = "2")]
    pub(crate) value: Vec<u8>,
}

impl MetadataEntry {
    /// Returns the key and the value, if a handler can read that value.
    pub(crate) fn into_valid(self) -> Option<(String, String)> {
        let header = HeaderValue::from_bytes(&self.value).ok()?;
        if self.key.to_ascii_lowercase().ends_with("-bin") {
            let name = HeaderName::from_static("value-bin");
            let metadata = MetadataMap::from_headers(HeaderMap::from_iter([(name, header)]));
            metadata.get_bin("value-bin")?.to_bytes().ok()?;
        }
        Some((self.key, String::from_utf8(self.value).ok()?))
    }
}

/// `google.rpc.Status`
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(crate) struct RpcStatus {
    #[prost(int32, tag = "1")]
    pub(crate) code: i32,
    /// Declared as bytes so that invalid UTF-8 does not fail the whole message.
    #[prost(bytes = "vec", tag = "2")]
    pub(crate) message: Vec<u8>,
    #[prost(bytes = "vec", repeated, tag = "3")]
    pub(crate) details: Vec<Vec<u8>>,
}

impl Envelope {
    /// Appends a metadata entry.
    pub(crate) fn with_entry(mut self, key: &str, value: &str) -> Self {
        let key = key.to_string();
        let value = value.into();
        self.entries
            .push(MetadataEntry { key, value }.encode_to_vec());
        self
    }

    /// Returns whether a metadata entry has this key.
    pub(crate) fn has(&self, key: &str) -> bool {
        let entries = self.entries.iter();
        let mut entries = entries.filter_map(|entry| MetadataEntry::decode(&entry[..]).ok());
        entries.any(|entry| entry.key == key)
    }

    /// Encodes the message with its gRPC length prefix.
    pub(crate) fn framed(&self) -> Bytes {
        framed(&self.encode_to_vec())
    }
}

/// Adds the gRPC length prefix to `message`.
pub(crate) fn framed(message: &[u8]) -> Bytes {
    let mut frame = BytesMut::new();
    frame.put_u8(0);
    frame.put_u32(u32::try_from(message.len()).expect("inputs are small"));
    frame.put(message);
    frame.freeze()
}

/// Splits `bytes` into complete length-prefixed messages and the remainder.
pub(crate) fn unframed(mut bytes: &[u8]) -> (Vec<&[u8]>, &[u8]) {
    let mut messages = Vec::new();
    while let [0, a, b, c, d, rest @ ..] = bytes {
        let len = u32::from_be_bytes([*a, *b, *c, *d]) as usize;
        let Some((message, rest)) = rest.split_at_checked(len) else {
            break;
        };
        messages.push(message);
        bytes = rest;
    }
    (messages, bytes)
}
