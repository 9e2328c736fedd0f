//! Encodes node stream messages.

use prost::Message;
use prost::encoding::{encode_varint, encoded_len_varint};
use tonic::Status;
use tonic::metadata::{KeyAndValueRef, MetadataMap};

use super::buffer::GrpcFrame;
use super::decode::{RpcStatus, too_much_metadata};
use super::fields::{
    MAX_METADATA_BYTES, MAX_METADATA_ENTRIES, entry_len, field_len, key, message_len, write_entry,
};
use super::ids::CallNumber;
use super::prefix::{PREFIX_BYTES, encode_prefix};
use crate::rpc::{Envelope, MessageSize, MethodDescriptor};

/// The metadata key that ends a reply stream.
pub(crate) const END: &str = "gorums-end";
/// The metadata key that cancels a call.
pub(crate) const CANCEL: &str = "gorums-cancel";

/// All fields of an outgoing message except its payload.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct MessageHeader<'a> {
    pub(crate) number: u64,
    /// `None` in control messages.
    pub(crate) method: Option<MethodName<'a>>,
    /// The error, in the reply to a failed call.
    pub(crate) status: Option<&'a RpcStatus>,
    pub(crate) metadata: Option<&'a MetadataMap>,
    /// An additional metadata entry defined by the protocol, such as the timeout.
    pub(crate) entry: Option<(&'a str, &'a str)>,
}

/// A method's full name, encoded as `package.Service.Method`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum MethodName<'a> {
    Descriptor(&'a MethodDescriptor),
    /// The name from a request, already encoded.
    Received(&'a [u8]),
}

impl<'a> MessageHeader<'a> {
    /// Creates the header of a request.
    pub(crate) fn for_request(number: CallNumber, envelope: &'a Envelope) -> Self {
        Self {
            number: number.get(),
            method: Some(MethodName::Descriptor(envelope.method)),
            metadata: envelope.metadata(),
            entry: envelope.timeout(),
            ..Self::default()
        }
    }

    /// Encodes the message with `request` as its payload. Fails if that exceeds `limit`.
    pub(crate) fn encode_request(
        &self,
        request: &impl Message,
        limit: MessageSize,
    ) -> Result<GrpcFrame, Status> {
        limit.check("request", request.encoded_len())?;
        self.encode(request)
    }

    /// Encodes the message without a payload.
    pub(crate) fn encode_empty(&self) -> Result<GrpcFrame, Status> {
        self.encode(&())
    }

    /// Encodes the message with `payload`.
    pub(crate) fn encode(&self, payload: &impl Message) -> Result<GrpcFrame, Status> {
        let mut frame = GrpcFrame::spare();
        self.write(payload, &mut frame)?;
        Ok(frame)
    }

    /// Encodes the message with `payload` into `frame`.
    #[inline]
    pub(crate) fn write(
        &self,
        payload: &impl Message,
        frame: &mut GrpcFrame,
    ) -> Result<(), Status> {
        let payload_len = payload.encoded_len();
        let number = match self.number {
            0 => 0,
            number => 1 + encoded_len_varint(number),
        };
        let name = self.method.map_or(0, |method| method.len());
        let mut len = number + field_len(name) + field_len(payload_len);
        let has_extras = self.status.is_some() || self.metadata.is_some() || self.entry.is_some();
        if has_extras {
            len += self.extras_len()?;
        }
        let prefix = u32::try_from(len).map_err(|_| {
            Status::resource_exhausted(format!(
                "the message has {len} bytes, and the limit of gRPC is 4 GiB"
            ))
        })?;
        frame.write(PREFIX_BYTES + len, |frame| {
            let mut start = StackBuffer::default();
            start.put_prefix(prefix);
            if self.number != 0 {
                start.put(key::NUMBER, self.number);
            }
            match self.method {
                Some(method) if name > 0 => {
                    start.put(key::METHOD, name as u64);
                    start.write(frame);
                    method.write(frame);
                }
                _ => start.write(frame),
            }
            if has_extras {
                self.write_extras(frame);
            }
            if payload_len > 0 {
                let mut field = StackBuffer::default();
                field.put(key::PAYLOAD, payload_len as u64);
                field.write(frame);
                payload.encode_raw(frame);
            }
        });
        Ok(())
    }

    /// Validates the metadata, and returns the encoded size of the status and metadata.
    fn extras_len(&self) -> Result<usize, Status> {
        let status = self.status;
        let mut len = status.map_or(0, |status| message_len(status.encoded_len()));
        let (mut entries, mut entry_bytes) = (0, 0);
        for (key, value) in self.metadata_entries() {
            let value = std::str::from_utf8(value).map_err(|_| {
                Status::invalid_argument(format!(
                    "the value of the metadata {key:?} is not UTF-8, which node streams require; use a key that ends in -bin"
                ))
            })?;
            let entry = entry_len(key, value.as_bytes());
            entries += 1;
            entry_bytes += entry;
            len += message_len(entry);
        }
        if let Some((key, value)) = self.entry {
            let entry = entry_len(key, value.as_bytes());
            entries += 1;
            entry_bytes += entry;
            len += message_len(entry);
        }
        if entries > MAX_METADATA_ENTRIES || entry_bytes > MAX_METADATA_BYTES {
            return Err(too_much_metadata());
        }
        Ok(len)
    }

    fn write_extras(&self, frame: &mut Vec<u8>) {
        if let Some(status) = self.status {
            frame.push(key::STATUS);
            encode_varint(status.encoded_len() as u64, frame);
            status.encode_raw(frame);
        }
        for (key, value) in self.metadata_entries() {
            write_entry(key, value, frame);
        }
        if let Some((key, value)) = self.entry {
            write_entry(key, value.as_bytes(), frame);
        }
    }

    /// Iterates over the metadata. Binary values are in base64, as in HTTP headers.
    fn metadata_entries(&self) -> impl Iterator<Item = (&str, &[u8])> {
        let entries = self.metadata.into_iter().flat_map(MetadataMap::iter);
        entries.map(|entry| match entry {
            KeyAndValueRef::Ascii(key, value) => (key.as_str(), value.as_bytes()),
            KeyAndValueRef::Binary(key, value) => (key.as_str(), value.as_encoded_bytes()),
        })
    }
}

impl MethodName<'_> {
    #[inline]
    fn len(&self) -> usize {
        match self {
            Self::Descriptor(method) => method.full_name().len(),
            Self::Received(name) => name.len(),
        }
    }

    #[inline]
    fn write(&self, frame: &mut Vec<u8>) {
        match self {
            Self::Descriptor(method) => {
                // Replace the slash in `package.Service/Method`.
                let dot = frame.len() + method.service().len();
                frame.extend_from_slice(method.full_name().as_bytes());
                frame[dot] = b'.';
            }
            Self::Received(name) => frame.extend_from_slice(name),
        }
    }
}

/// A small buffer for the length prefix, field keys and varints.
///
/// Appending these to a `Vec` byte by byte takes several times as many instructions.
#[derive(Default)]
struct StackBuffer {
    /// Large enough for the prefix, a call number and a 32-bit length.
    bytes: [u8; 24],
    len: usize,
}

impl StackBuffer {
    #[inline]
    fn put_prefix(&mut self, len: u32) {
        self.bytes[..PREFIX_BYTES].copy_from_slice(&encode_prefix(false, len as usize));
        self.len = PREFIX_BYTES;
    }

    #[inline]
    fn put(&mut self, key: u8, mut value: u64) {
        self.put_byte(key);
        while value >= 0x80 {
            self.put_byte(value as u8 | 0x80);
            value >>= 7;
        }
        self.put_byte(value as u8);
    }

    #[inline]
    fn put_byte(&mut self, byte: u8) {
        self.bytes[self.len] = byte;
        self.len += 1;
    }

    #[inline]
    fn write(&self, frame: &mut Vec<u8>) {
        let end = frame.len() + self.len;
        // A fixed-size copy and a truncation are faster than a variable-size copy.
        frame.extend_from_slice(&self.bytes);
        frame.truncate(end);
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::wire::decode::{self, MetadataEntry, StreamMessage};

    const READ: MethodDescriptor = MethodDescriptor::new("/proto.Storage/ReadQC");

    /// Checks the length prefix and returns the message after it.
    fn message(frame: &GrpcFrame) -> &[u8] {
        let (prefix, message) = frame.as_slice().split_at(PREFIX_BYTES);
        assert_eq!(prefix[0], 0);
        assert_eq!(prefix[1..], (message.len() as u32).to_be_bytes());
        message
    }

    #[test]
    fn request_encoding_matches_go() {
        let header = MessageHeader {
            number: 1,
            method: Some(MethodName::Descriptor(&READ)),
            ..MessageHeader::default()
        };
        let key = MetadataEntry {
            key: "k".to_string(),
            ..MetadataEntry::default()
        };
        let frame = header.encode(&key).expect("it is small");
        let recorded = b"\x08\x01\x12\x14proto.Storage.ReadQC\x2a\x03\x0a\x01k";
        assert_eq!(message(&frame), recorded);
        let empty = header.encode_empty().expect("it is small");
        assert_eq!(message(&empty), &recorded[..24]);
    }

    #[test]
    fn message_round_trips() {
        let mut metadata = MetadataMap::new();
        metadata.insert("trace", "abc".parse().expect("ASCII"));
        metadata.insert_bin(
            "raw-bin",
            tonic::metadata::MetadataValue::from_bytes(&[0, 255]),
        );
        let status = RpcStatus::from_status(&Status::aborted("no"));
        let header = MessageHeader {
            number: 1 << 63 | 5,
            method: Some(MethodName::Descriptor(&READ)),
            status: Some(&status),
            metadata: Some(&metadata),
            entry: Some((END, "")),
        };
        let payload = MetadataEntry {
            key: "k".repeat(300),
            value: String::new(),
        };
        let frame = header.encode(&payload).expect("it is small");
        let bytes = Bytes::copy_from_slice(message(&frame));
        let read = StreamMessage::decode(&bytes, &bytes).expect("it is well-formed");
        assert_eq!(read.number(), header.number);
        assert_eq!(read.method(), b"proto.Storage.ReadQC");
        assert_eq!(
            read.failure().map(|status| status.code()),
            Some(tonic::Code::Aborted)
        );
        assert!(read.has(END) && read.has("trace") && !read.has(CANCEL));
        let mut back = MetadataMap::new();
        decode::replace_entries(&mut back, read.entries());
        assert_eq!(MetadataEntry::decode(read.payload().bytes()), Ok(payload));
        assert_eq!(back.get("trace"), metadata.get("trace"));
        assert_eq!(back.get_bin("raw-bin"), metadata.get_bin("raw-bin"));
    }

    #[test]
    fn protocol_entry_counts_towards_metadata_limit() {
        let mut metadata = MetadataMap::new();
        for _ in 0..MAX_METADATA_ENTRIES {
            metadata.append("k", "v".parse().expect("ASCII"));
        }
        let header = MessageHeader {
            metadata: Some(&metadata),
            ..MessageHeader::default()
        };
        header.encode_empty().expect("as many as may be");
        let entry = Some(("grpc-timeout", "1S"));
        let refused = MessageHeader { entry, ..header }
            .encode_empty()
            .expect_err("one more");
        assert_eq!(refused.code(), tonic::Code::ResourceExhausted);
    }

    #[test]
    fn call_number_zero_is_omitted() {
        assert!(
            message(
                &MessageHeader::default()
                    .encode_empty()
                    .expect("it is small")
            )
            .is_empty()
        );
    }

    #[test]
    fn length_prefix_is_correct_for_empty_fields() {
        let status = RpcStatus::from_status(&Status::ok(""));
        let header = MessageHeader {
            method: Some(MethodName::Received(b"")),
            status: Some(&status),
            entry: Some(("", "")),
            ..MessageHeader::default()
        };
        let frame = header.encode_empty().expect("it is small");
        assert_eq!(message(&frame), b"\x1a\x00\x22\x00");
    }
}
