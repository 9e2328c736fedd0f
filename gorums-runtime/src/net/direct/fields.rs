//! The message that starts or ends one direction of a direct stream.

use bytes::{BufMut, Bytes, BytesMut};
use http::{HeaderMap, HeaderName, HeaderValue};
use prost::Message;

use crate::rpc::PREFIX_BYTES;
use crate::rpc::status::headers_size;

/// The flag in the prefix of a head or an end. gRPC-Web marks its trailers with the same.
pub(super) const FIELDS_FLAG: u8 = 0x80;

/// The content of a head or an end. Only a client's head has an authority and a path.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Fields {
    pub(crate) authority: String,
    pub(crate) path: String,
    pub(crate) headers: HeaderMap,
}

/// The reason why a head or an end was not accepted.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FieldsError {
    #[error(
        "the headers of the direct stream have {bytes} bytes, more than the receiver's limit of {max_bytes}; send less metadata"
    )]
    TooLarge { bytes: usize, max_bytes: usize },
    #[error("the headers of the direct stream are missing or malformed")]
    Malformed,
}

#[derive(Message)]
struct EncodedFields {
    #[prost(string, tag = "1")]
    authority: String,
    #[prost(string, tag = "2")]
    path: String,
    #[prost(message, repeated, tag = "3")]
    headers: Vec<EncodedHeader>,
}

#[derive(Message)]
struct EncodedHeader {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

impl From<HeaderMap> for Fields {
    fn from(headers: HeaderMap) -> Self {
        Self {
            headers,
            ..Self::default()
        }
    }
}

impl Fields {
    /// Returns the message with its prefix.
    pub(crate) fn encode(self) -> Bytes {
        let headers = self.headers.iter().map(|(name, value)| EncodedHeader {
            name: name.to_string(),
            value: value.as_bytes().to_vec(),
        });
        let fields = EncodedFields {
            authority: self.authority,
            path: self.path,
            headers: headers.collect(),
        };
        let encoded = fields.encode_to_vec();

        let mut message = BytesMut::with_capacity(PREFIX_BYTES + encoded.len());
        message.put_u8(FIELDS_FLAG);
        message.put_u32(encoded.len() as u32);
        message.put_slice(&encoded);
        message.freeze()
    }

    /// Decodes a message without its prefix. The headers count against `max_bytes` as in HTTP/2.
    pub(super) fn decode(message: &[u8], max_bytes: usize) -> Result<Self, FieldsError> {
        use FieldsError::{Malformed, TooLarge};

        let fields = EncodedFields::decode(message).map_err(|_| Malformed)?;
        let mut headers = HeaderMap::new();
        for EncodedHeader { name, value } in fields.headers {
            let name = HeaderName::from_lowercase(name.as_bytes()).map_err(|_| Malformed)?;
            let value = HeaderValue::try_from(value).map_err(|_| Malformed)?;
            headers.try_append(name, value).map_err(|_| Malformed)?;
        }

        let bytes = headers_size(&headers);
        if bytes > max_bytes {
            return Err(TooLarge { bytes, max_bytes });
        }

        Ok(Self {
            authority: fields.authority,
            path: fields.path,
            headers,
        })
    }
}
