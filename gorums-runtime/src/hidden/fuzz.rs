//! The network parsers, for this repository's fuzz targets. Not a stable API.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tonic::{Code, Status};

use crate::net::direct::{Parser, Part};
use crate::net::flow::{Announced, Filter, Http2Io, InboundStreams};
use crate::net::io::Connection;
use crate::util::MemoryBudget;
use crate::wire::{Deframer, MessageHeader, MethodName, Received, RpcStatus, StreamMessage};

/// Wraps `socket` in the layer beneath h2. A server has the smallest memory budget.
pub fn beneath_h2(socket: impl Connection, is_server: bool) -> impl Connection {
    if is_server {
        let memory = Arc::new(MemoryBudget::new(0));
        let announced = Announced {
            window: 1 << 20,
            max_streams: None,
            offers_direct_streams: false,
        };
        let filter = Filter::server(&memory, InboundStreams::new(&memory), Some(announced));
        return Http2Io::new(Box::pin(socket), filter, None);
    }

    let mut io = Http2Io::new(Box::pin(socket), Filter::client(), None);
    io.detect_silence(Duration::from_secs(2), Arc::default());
    io
}

/// Finds the heads and ends among the bytes of a direct stream.
#[derive(Debug)]
pub struct DirectParser(Parser);

/// A piece of a direct stream.
#[derive(Clone, Debug, PartialEq)]
pub enum DirectPart {
    /// The bytes of messages.
    Data(Vec<u8>),
    /// A head or an end, encoded again.
    Fields(Bytes),
}

impl DirectParser {
    /// Creates a parser for heads and ends of up to `max_header_bytes`.
    pub fn new(max_header_bytes: usize) -> Self {
        Self(Parser::new(max_header_bytes))
    }

    /// Adds `bytes`. Returns the new parts, and whether an error follows them.
    pub fn push(&mut self, bytes: &[u8]) -> (Vec<DirectPart>, bool) {
        self.0.input.extend_from_slice(bytes);

        let mut parts = Vec::new();
        loop {
            parts.push(match self.0.next() {
                Ok(Some(Part::Data(data))) => DirectPart::Data(data.to_vec()),
                Ok(Some(Part::Fields(fields))) => DirectPart::Fields(fields.encode()),
                Ok(None) => return (parts, false),
                Err(_) => return (parts, true),
            });
        }
    }

    /// Returns the number of bytes that are held back.
    pub fn buffered_bytes(&self) -> usize {
        self.0.input.len()
    }
}

/// Splits bytes into messages as both ends of a node stream do.
#[derive(Debug)]
pub struct Deframing(Deframer);

/// An item produced by the deframer.
#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    /// A message.
    Message(Message),
    /// A message that does not decode.
    Malformed,
    /// A message that is too large.
    TooLarge {
        /// The call id, if it is near the start of the message.
        number: u64,
        /// The method name, if it is near the start of the message.
        method: Vec<u8>,
    },
}

/// An owned copy of a decoded message.
#[derive(Clone, Debug, PartialEq)]
pub struct Message {
    /// The call's id.
    pub number: u64,
    /// The method's name.
    pub method: Vec<u8>,
    /// The status code and message of a failure. `None` if `has_excess` is set.
    pub failure: Option<(Code, String)>,
    /// The metadata entries.
    pub entries: Vec<(String, String)>,
    /// Whether the metadata exceeds the limits.
    pub has_excess: bool,
    /// Whether the metadata is within the limits, but has an invalid value.
    pub has_invalid_value: bool,
    /// The application's message.
    pub payload: Vec<u8>,
}

impl Deframing {
    /// Creates a deframer for messages of up to `max_bytes`.
    pub fn new(max_bytes: usize) -> Self {
        Self(Deframer::new(max_bytes))
    }

    /// Adds bytes. Call it only after [`next`](Self::next) has returned `None`.
    pub fn push(&mut self, bytes: Bytes) {
        self.0.push(bytes);
    }

    /// Returns the next message, if all of it has arrived.
    ///
    /// # Errors
    ///
    /// Fails on a framing error, which ends the stream.
    #[expect(clippy::should_implement_trait, reason = "not an iterator")]
    pub fn next(&mut self) -> Result<Option<Event>, Status> {
        let received = self.0.next()?;
        Ok(received.map(|received| match received.decode() {
            Received::Message(message) => Event::Message(Message::of(message)),
            Received::Malformed(_) => Event::Malformed,
            Received::TooLarge(message, _) => Event::TooLarge {
                number: message.call_id(),
                method: message.method().to_vec(),
            },
        }))
    }

    /// Returns whether the input so far ends at a message boundary.
    pub fn is_between_messages(&self) -> bool {
        self.0.is_between_messages()
    }

    /// Returns the number of buffered bytes.
    pub fn memory(&self) -> usize {
        self.0.memory()
    }
}

impl Message {
    /// Decodes a message without its length prefix. Returns `None` if it is malformed.
    pub fn decode(bytes: &Bytes) -> Option<Self> {
        StreamMessage::decode(bytes, bytes).ok().map(Self::of)
    }

    fn of(message: StreamMessage<'_>) -> Self {
        let metadata_code = message.metadata_error().map(|error| error.code());
        let has_excess = metadata_code == Some(Code::ResourceExhausted);
        let failure = message.failure().filter(|_| !has_excess);
        Self {
            number: message.call_id(),
            method: message.method().to_vec(),
            failure: failure.map(|status| (status.code(), status.message().to_string())),
            entries: message
                .entries()
                .map(|(key, value)| (key.to_string(), value.to_string()))
                .collect(),
            has_excess,
            has_invalid_value: metadata_code == Some(Code::InvalidArgument),
            payload: message.payload().bytes().to_vec(),
        }
    }

    /// Encodes the message with its length prefix, its first metadata entry and no payload. Returns
    /// `None` if it exceeds gRPC's limit.
    pub fn encode(&self) -> Option<Vec<u8>> {
        let failure = self.failure.as_ref();
        let status =
            failure.map(|(code, text)| RpcStatus::from_status(&Status::new(*code, text.as_str())));
        let entry = self.entries.first();
        let header = MessageHeader {
            call_id: self.number,
            method: Some(MethodName::Received(&self.method)),
            status: status.as_ref(),
            entry: entry.map(|(key, value)| (key.as_str(), value.as_bytes())),
            ..MessageHeader::default()
        };

        let frame = header.encode_empty().ok()?;
        Some(frame.as_slice().to_vec())
    }
}
