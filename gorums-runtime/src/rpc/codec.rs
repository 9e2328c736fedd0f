//! Type-erased messages, and their encoding and decoding.

use std::any::{Any, TypeId};
use std::fmt;

use bytes::{Buf, Bytes};
use prost::{DecodeError, Message};
use tonic::Status;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};

use super::size_limit::MessageSize;
use crate::util::{Panicked, catch_panic, decode_error};

/// A dyn-compatible encoder, implemented for every message.
pub(crate) trait Encode: Message {
    fn append_to(&self, buffer: &mut Vec<u8>);
}

impl<T: Message> Encode for T {
    fn append_to(&self, buffer: &mut Vec<u8>) {
        self.encode_raw(buffer);
    }
}

impl dyn Encode + '_ {
    pub(crate) fn to_vec(&self) -> Vec<u8> {
        let mut buffer = Vec::with_capacity(self.encoded_len());
        self.append_to(&mut buffer);
        buffer
    }
}

/// A message that can be encoded and downcast without knowing its type.
pub(crate) trait DynMessage: Encode + Any {}

impl<T: Message + Any> DynMessage for T {}

/// A type-erased request or reply, for code such as interceptors that handles every method.
pub struct AnyMessage(Box<dyn Erased>);

/// The operations of an [`AnyMessage`]. They are separate, so that a client does not compile them.
trait Erased: DynMessage {
    fn write_to(&self, buffer: &mut EncodeBuf<'_>);

    fn type_name(&self) -> &'static str;
}

impl<T: Message + Any> Erased for T {
    fn write_to(&self, buffer: &mut EncodeBuf<'_>) {
        buffer.reserve(self.encoded_len());
        self.encode_raw(buffer);
    }

    fn type_name(&self) -> &'static str {
        std::any::type_name::<T>()
    }
}

impl AnyMessage {
    /// Wraps a message.
    pub fn new(message: impl Message + 'static) -> Self {
        Self(Box::new(message))
    }

    /// Returns a reference to the message if its type is `T`.
    pub fn downcast_ref<T: Message + 'static>(&self) -> Option<&T> {
        let message: &dyn Any = &*self.0;
        message.downcast_ref()
    }

    /// Returns a mutable reference to the message if its type is `T`.
    pub fn downcast_mut<T: Message + 'static>(&mut self) -> Option<&mut T> {
        let message: &mut dyn Any = &mut *self.0;
        message.downcast_mut()
    }

    /// Unwraps the message if its type is `T`.
    ///
    /// # Errors
    ///
    /// Returns `self` if the message has another type.
    pub fn downcast<T: Message + 'static>(self) -> Result<T, Self> {
        match self.check_type(TypeId::of::<T>())?.into_any().downcast() {
            Ok(message) => Ok(*message),
            Err(_) => unreachable!("its type was just checked"),
        }
    }

    /// Returns the message as an error unless it has the `expected` type.
    pub(crate) fn check_type(self, expected: TypeId) -> Result<Self, Self> {
        let message: &dyn Any = &*self.0;
        if message.type_id() == expected {
            Ok(self)
        } else {
            Err(self)
        }
    }

    fn into_any(self) -> Box<dyn Any> {
        self.0
    }

    pub(crate) fn as_encode(&self) -> &dyn Encode {
        &*self.0
    }

    /// Returns the encoded size of the message in bytes.
    pub fn encoded_len(&self) -> usize {
        self.0.encoded_len()
    }

    /// Encodes the message.
    pub fn encode_to_vec(&self) -> Vec<u8> {
        self.as_encode().to_vec()
    }

    /// Encodes the message for tonic.
    fn encode_to(&self, buffer: &mut EncodeBuf<'_>) {
        self.0.write_to(buffer);
    }
}

/// Shows the message's type and size, but not its contents.
impl fmt::Debug for AnyMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AnyMessage")
            .field("type", &self.0.type_name())
            .field("bytes", &self.encoded_len())
            .finish()
    }
}

/// A tonic codec that encodes any message, and returns received messages as raw bytes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AnyCodec {
    limit: MessageSize,
    kind: &'static str,
}

impl AnyCodec {
    /// Creates a codec that receives requests up to `limit`.
    pub(crate) fn for_requests(limit: MessageSize) -> Self {
        Self {
            limit,
            kind: "request",
        }
    }

    /// Creates a codec that receives replies up to `limit`.
    pub(crate) fn for_replies(limit: MessageSize) -> Self {
        Self {
            limit,
            kind: "reply",
        }
    }
}

impl Codec for AnyCodec {
    type Encode = AnyMessage;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        *self
    }

    fn decoder(&mut self) -> Self {
        *self
    }
}

impl Encoder for AnyCodec {
    type Item = AnyMessage;
    type Error = Status;

    fn encode(&mut self, message: AnyMessage, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        message.encode_to(buffer);
        Ok(())
    }
}

impl Decoder for AnyCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        self.limit.check(self.kind, buffer.remaining())?;
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}

/// Runs the decoder of a reply, and turns its error or panic into a status.
#[inline]
pub(crate) fn decode_reply<R>(
    decode: impl FnOnce() -> Result<R, DecodeError>,
) -> Result<R, Status> {
    // `Message::decode` may be user code.
    let decoded = catch_panic(decode)
        .map_err(|Panicked(_)| Status::internal("the reply decoder panicked"))?;

    decoded.map_err(|error| {
        let error = decode_error(&error);
        Status::internal(format!("the reply does not decode: {error}"))
    })
}

#[cfg(test)]
mod tests {
    use bytes::BufMut;
    use tonic::Code;

    use super::*;
    use crate::util::MAX_DECODE_ERROR_BYTES;

    #[test]
    fn downcast_requires_matching_type() {
        let mut message = AnyMessage::new("a".to_string());
        assert_eq!(
            message.downcast_ref::<String>().map(String::as_str),
            Some("a")
        );
        assert!(message.downcast_ref::<Vec<u8>>().is_none());
        assert!(message.downcast_mut::<u32>().is_none());

        message
            .downcast_mut::<String>()
            .expect("a string")
            .push('b');
        let shown = format!("{message:?}");
        assert_eq!(
            shown,
            "AnyMessage { type: \"alloc::string::String\", bytes: 4 }"
        );
        assert_eq!(message.encode_to_vec().len(), message.encoded_len());

        let message = message.downcast::<u32>().expect_err("a string");
        assert_eq!(message.downcast::<String>().expect("a string"), "ab");
    }

    #[derive(Clone, PartialEq, Message)]
    struct Nested {
        #[prost(message, optional, boxed, tag = "1")]
        inner: Option<Box<Nested>>,
    }

    #[test]
    fn decode_error_of_deeply_nested_reply_is_truncated() {
        let mut bytes = Vec::new();
        for _ in 0..200 {
            let mut outer = vec![1 << 3 | 2];
            prost::encoding::encode_varint(bytes.len() as u64, &mut outer);
            outer.append(&mut bytes);
            bytes = outer;
        }

        let status = decode_reply(|| Nested::decode(&*bytes)).expect_err("too deep");
        assert_eq!(status.code(), Code::Internal);
        let text = status.message();
        assert!(text.len() < MAX_DECODE_ERROR_BYTES + 100, "{text}");
        assert!(text.contains("Nested.inner: Nested.inner"), "{text}");
        assert!(text.contains(" bytes cut] "), "{text}");
        assert!(text.ends_with("recursion limit reached"), "{text}");
    }

    /// A message whose decoder panics.
    #[derive(Debug, Default)]
    struct Panicking;

    impl Message for Panicking {
        fn encode_raw(&self, _: &mut impl BufMut) {}

        fn merge_field(
            &mut self,
            _: u32,
            _: prost::encoding::WireType,
            _: &mut impl Buf,
            _: prost::encoding::DecodeContext,
        ) -> Result<(), prost::DecodeError> {
            panic!("as asked");
        }

        fn encoded_len(&self) -> usize {
            0
        }

        fn clear(&mut self) {}
    }

    #[test]
    fn decoder_panic_becomes_error() {
        let status = decode_reply(|| Panicking::decode(&[8, 1][..])).expect_err("it panics");
        assert_eq!(status.code(), Code::Internal);
        assert_eq!(status.message(), "the reply decoder panicked");
    }
}
