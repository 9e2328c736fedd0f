//! Decodes node stream messages.

use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue};
use prost::encoding::{self, DecodeContext, WireType};
use prost::{DecodeError, Message};
use tonic::metadata::MetadataMap;
use tonic::{Code, Status};

use super::buffer::Payload;
use super::encode::END;
use super::fields::{
    EntryIter, MAX_METADATA_BYTES, MAX_METADATA_ENTRIES, RawMetadata, field, is_binary_key, key,
    split_field, split_varint, tag,
};
use crate::rpc::MethodDescriptor;
use crate::rpc::status::{bounded, is_base64, shortened};

/// Further details of a received status are dropped.
const MAX_STATUS_DETAILS: usize = 256;

/// An error quotes this much of a metadata key.
const MAX_QUOTED_KEY_BYTES: usize = 64;

/// A received request or reply: a `stream.Message`.
///
/// Most messages have only a call id, a method and a payload, which borrow from the receive buffer.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct StreamMessage<'a> {
    call_id: u64,
    method: &'a [u8],
    payload: Payload<'a>,
    /// The metadata, unless the slow path stored it in `extras`.
    entries: EntryIter<'a>,
    extras: Option<Box<Extras>>,
}

/// Rare fields, boxed to keep the message small.
#[derive(Clone, Debug, Default, PartialEq)]
struct Extras {
    /// The error, in the reply to a failed call.
    status: Option<RpcStatus>,
    /// Metadata decoded by the slow path.
    entries: RawMetadata,
    entry_count: usize,
    entry_bytes: usize,
    /// Whether the metadata exceeded the limits. The excess is dropped.
    has_excess: bool,
    /// The key of the first entry whose value is not valid. Such entries are dropped.
    invalid_key: Option<String>,
}

/// One entry of a message's metadata: `stream.MetadataEntry`.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(crate) struct MetadataEntry {
    #[prost(string, tag = "1")]
    pub(crate) key: String,
    /// Declared as bytes, because Go does not check that a value is UTF-8.
    #[prost(bytes = "vec", tag = "2")]
    pub(crate) value: Vec<u8>,
}

/// `google.rpc.Status`
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(crate) struct RpcStatus {
    #[prost(int32, tag = "1")]
    code: i32,
    #[prost(string, tag = "2")]
    message: String,
    /// Encoded `google.protobuf.Any` values.
    #[prost(bytes = "bytes", repeated, tag = "3")]
    details: Vec<Bytes>,
    /// An extension with the bytes of [`Status::details`], unless the other fields encode to them.
    #[prost(bytes = "bytes", tag = "2047")]
    exact_details: Bytes,
}

impl<'a> StreamMessage<'a> {
    /// Decodes `bytes`, which must be a subslice of `source`.
    #[cfg(any(test, feature = "_bench", feature = "_fuzz"))]
    pub(crate) fn decode(bytes: &'a [u8], source: &'a Bytes) -> Result<Self, DecodeError> {
        match Self::decode_fast(bytes, source) {
            Some(message) => Ok(message),
            None => Self::decode_slow(bytes, source),
        }
    }

    /// Decodes a message of any layout.
    pub(super) fn decode_slow(bytes: &'a [u8], source: &'a Bytes) -> Result<Self, DecodeError> {
        let mut message = Self::empty(source);
        message.read(bytes)?;
        Ok(message)
    }

    /// Decodes the common layout: call id, method name, metadata and payload, in that order.
    #[inline(always)]
    pub(super) fn decode_fast(bytes: &'a [u8], source: &'a Bytes) -> Option<Self> {
        let [key::CALL_ID, rest @ ..] = bytes else {
            return None;
        };
        let (call_id, rest) = split_varint(rest)?;
        let (method, rest) = split_field(key::METHOD, rest)?;
        let (entries, rest) = EntryIter::split(rest)?;
        let (payload, []) = split_field(key::PAYLOAD, rest)? else {
            return None;
        };

        Some(Self {
            call_id,
            method,
            payload: Payload::new(payload, source),
            entries,
            extras: None,
        })
    }

    /// Decodes the complete fields of a truncated message.
    pub(crate) fn decode_truncated(bytes: &'a Bytes) -> Self {
        let mut message = Self::empty(bytes);
        // The last field is expected to be incomplete.
        let _ = message.read(bytes);
        message
    }

    fn empty(source: &'a Bytes) -> Self {
        Self {
            call_id: 0,
            method: &[],
            payload: Payload::new(&[], source),
            entries: EntryIter::NONE,
            extras: None,
        }
    }

    /// Sets the message's status.
    pub(crate) fn failed(mut self, status: &Status) -> Self {
        self.extras().status = Some(RpcStatus::from_status(status));
        self
    }

    /// Returns the call id.
    pub(crate) fn call_id(&self) -> u64 {
        self.call_id
    }

    /// Returns the method name, as `package.Service.Method`.
    pub(crate) fn method(&self) -> &'a [u8] {
        self.method
    }

    /// Returns whether the message names `method`.
    #[inline]
    pub(crate) fn is_of(&self, method: &MethodDescriptor) -> bool {
        let service = method.service().as_bytes();
        let name = method.name().as_bytes();
        match self.method.strip_prefix(service) {
            Some([b'.', rest @ ..]) => rest == name,
            _ => false,
        }
    }

    pub(crate) fn payload(&self) -> Payload<'a> {
        self.payload
    }

    /// Returns the metadata.
    #[inline]
    pub(crate) fn entries(&self) -> EntryIter<'_> {
        match &self.extras {
            Some(extras) if self.entries.is_empty() => extras.entries.iter(),
            _ => self.entries,
        }
    }

    /// Returns the error for a request whose metadata exceeded the limits or has an invalid value.
    #[inline]
    pub(crate) fn metadata_error(&self) -> Option<Status> {
        self.extras.as_ref()?.metadata_error(Code::InvalidArgument)
    }

    /// Returns whether the metadata contains `key`.
    pub(crate) fn has(&self, key: &str) -> bool {
        self.entries().value_of(key).is_some()
    }

    /// Returns the error that a reply carries, or the error for its metadata.
    #[inline]
    pub(crate) fn failure(&self) -> Option<Status> {
        self.extras.as_ref()?.failure(self.entries())
    }

    /// Merges the fields in `rest`, up to the first error. If a scalar field repeats, the last
    /// value wins.
    fn read(&mut self, mut rest: &'a [u8]) -> Result<(), DecodeError> {
        while !rest.is_empty() {
            let (tag, wire_type) = encoding::decode_key(&mut rest)?;
            if tag == tag::CALL_ID {
                encoding::check_wire_type(WireType::Varint, wire_type)?;
                self.call_id = encoding::decode_varint(&mut rest)?;
                continue;
            }
            if tag > tag::PAYLOAD {
                encoding::skip_field(wire_type, tag, &mut rest, DecodeContext::default())?;
                continue;
            }

            encoding::check_wire_type(WireType::LengthDelimited, wire_type)?;
            let field = field(&mut rest)?;
            match tag {
                tag::METHOD => self.method = field,
                tag::STATUS => {
                    let status = &mut self.extras().status;
                    status.get_or_insert_default().read(field)?;
                }
                tag::ENTRY => self.extras().add_entry(field)?,
                // Only `tag::PAYLOAD` remains, because `decode_key` rejects the tag 0.
                _ => self.payload = self.payload.with_bytes(field),
            }
        }
        Ok(())
    }

    fn extras(&mut self) -> &mut Extras {
        self.extras.get_or_insert_default()
    }
}

/// Returns the error for excess metadata, on sending or receiving.
pub(super) fn too_much_metadata() -> Status {
    Status::resource_exhausted(format!(
        "the message has too much metadata: the limit is {MAX_METADATA_ENTRIES} entries and {MAX_METADATA_BYTES} bytes"
    ))
}

/// Returns a metadata value as text, if it is valid for `key`.
fn valid_value<'a>(key: &str, value: &'a [u8]) -> Option<&'a str> {
    let header = HeaderValue::from_bytes(value).ok()?;
    if is_binary_key(key.as_bytes()) && !is_base64(&header) {
        return None;
    }
    str::from_utf8(value).ok()
}

/// Describes an invalid value of `key`. The text omits the value, which may be a secret.
fn invalid_value_message(key: &str) -> String {
    let problem = if is_binary_key(key.as_bytes()) {
        "is not base64; encode it first, which Gorums for Go does not do itself"
    } else {
        "has control characters or is not UTF-8; use base64 and a key that ends in -bin"
    };
    let key = &key[..key.floor_char_boundary(MAX_QUOTED_KEY_BYTES)];
    format!("the value of the metadata {key:?} {problem}")
}

impl Extras {
    /// Returns the error for excess metadata, or one with `code` for an invalid value.
    #[cold]
    fn metadata_error(&self, code: Code) -> Option<Status> {
        if self.has_excess {
            return Some(too_much_metadata());
        }

        let key = self.invalid_key.as_ref()?;
        Some(Status::new(code, invalid_value_message(key)))
    }

    /// See [`StreamMessage::failure`].
    #[cold]
    fn failure(&self, entries: EntryIter<'_>) -> Option<Status> {
        if self.has_excess {
            return Some(too_much_metadata());
        }

        // An invalid value must not hide the code of a failure.
        let is_failure = |status: &&RpcStatus| Code::from_i32(status.code) != Code::Ok;
        let Some(status) = self.status.as_ref().filter(is_failure) else {
            return self.metadata_error(Code::Internal);
        };

        let code = Code::from_i32(status.code);
        let details = status.to_details();
        let mut failure = Status::with_details(code, status.message.clone(), details);

        let entries = entries.filter(|(key, _)| *key != END);
        replace_entries(failure.metadata_mut(), entries);
        Some(bounded(failure))
    }

    /// Adds an entry unless the limits are exceeded. The count is limited because even an empty
    /// entry costs memory.
    fn add_entry(&mut self, entry: &[u8]) -> Result<(), DecodeError> {
        self.entry_bytes += entry.len();
        self.has_excess |=
            self.entry_count >= MAX_METADATA_ENTRIES || self.entry_bytes > MAX_METADATA_BYTES;

        if self.has_excess {
            return Ok(());
        }

        let MetadataEntry { key, value } = MetadataEntry::decode(entry)?;
        if let Some(value) = valid_value(&key, &value) {
            self.entries.push(&key, value);
        } else {
            self.invalid_key.get_or_insert(key);
        }
        self.entry_count += 1;
        Ok(())
    }
}

impl RpcStatus {
    const MESSAGE_TAG: u32 = 2;
    const DETAILS_TAG: u32 = 3;

    /// Merges the fields in `rest`. Skips excess details, because even an empty one costs memory.
    fn read(&mut self, mut rest: &[u8]) -> Result<(), DecodeError> {
        while !rest.is_empty() {
            let (tag, wire_type) = encoding::decode_key(&mut rest)?;
            let context = DecodeContext::default();
            if tag == Self::DETAILS_TAG && self.details.len() >= MAX_STATUS_DETAILS {
                encoding::skip_field(wire_type, tag, &mut rest, context)?;
            } else if tag == Self::MESSAGE_TAG && wire_type == WireType::LengthDelimited {
                // Invalid UTF-8 in the message must not hide the code.
                self.message = String::from_utf8_lossy(field(&mut rest)?).into_owned();
            } else {
                self.merge_field(tag, wire_type, &mut rest, context)?;
            }
        }
        Ok(())
    }

    /// Decodes the code and message of an encoded status.
    pub(crate) fn decode_status(bytes: &[u8]) -> Result<Status, DecodeError> {
        let mut status = Self::default();
        status.read(bytes)?;

        let code = Code::from_i32(status.code);
        Ok(bounded(Status::new(code, status.message)))
    }

    /// Converts `status` for sending, truncated in the same way as over plain gRPC.
    pub(crate) fn from_status(status: &Status) -> Self {
        let shorter = shortened(status);
        let status = shorter.as_ref().unwrap_or(status);

        // By gRPC's convention a status' details are a `google.rpc.Status` with the same code.
        let details = Self::decode(status.details()).map(|status| status.details);
        Self {
            code: status.code().into(),
            message: status.message().to_string(),
            details: details.unwrap_or_default(),
            exact_details: Bytes::new(),
        }
    }

    /// Adds the original `details` if the receiver could not restore them from the other fields.
    pub(crate) fn set_exact_details(&mut self, details: &[u8]) {
        if self.details.len() > MAX_STATUS_DETAILS || self.to_details() != details {
            self.exact_details = Bytes::copy_from_slice(details);
        }
    }

    /// Returns the bytes for [`Status::details`].
    fn to_details(&self) -> Bytes {
        if self.exact_details.is_empty() && !self.details.is_empty() {
            self.encode_to_vec().into()
        } else {
            self.exact_details.clone()
        }
    }
}

/// Adds `entries` to `metadata`, replacing values with the same keys. Skips entries whose keys
/// are not header names, because no handler can ask for them.
pub(crate) fn replace_entries<'a>(
    metadata: &mut MetadataMap,
    entries: impl IntoIterator<Item = (&'a str, &'a str)>,
) {
    let headers: &mut HeaderMap = metadata.as_mut();
    let entries = entries.into_iter().filter_map(|(key, value)| {
        let key = key.parse::<HeaderName>().ok()?;
        // Parsing a string would accept only ASCII.
        let value = HeaderValue::from_bytes(value.as_bytes()).ok()?;
        Some((key, value))
    });
    let entries: Vec<(HeaderName, HeaderValue)> = entries.collect();

    // A key can repeat in `entries`, so remove all old values before adding any.
    for (key, _) in &entries {
        headers.remove(key);
    }
    for (key, value) in entries {
        // The metadata limits keep the map far below its maximum size.
        if headers.try_append(key, value).is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decode(bytes: &Bytes) -> Result<StreamMessage<'_>, DecodeError> {
        StreamMessage::decode(bytes, bytes)
    }

    #[test]
    fn fields_may_be_reordered_and_repeated() {
        let bytes = Bytes::from_static(b"\x2a\x01a\x0a0skipped");
        let message = decode(&bytes).expect_err("a number is no string");
        assert!(message.to_string().contains("wire type"), "{message}");

        let bytes = Bytes::from_static(
            b"\x2a\x01a\x12\x03p.S\x08\x07\x2a\x02bc\x30\x01\x3a\x01x\x08\x85\x01",
        );
        let message = decode(&bytes).expect("it is well-formed");
        assert_eq!((message.call_id(), message.method()), (133, &b"p.S"[..]));
        assert_eq!(message.payload().bytes(), b"bc");
    }

    #[test]
    fn overlong_varint_keys_are_accepted() {
        let bytes = Bytes::from_static(
            b"\x88\x00\x07\x92\x80\x00\x03p.S\xaa\x00\x02bc\xa2\x00\x03\x0a\x01k",
        );
        let message = decode(&bytes).expect("it is well-formed");
        assert_eq!((message.call_id(), message.method()), (7, &b"p.S"[..]));
        assert_eq!(message.payload().bytes(), b"bc");
        assert_eq!(Vec::from_iter(message.entries()), [("k", "")]);
        decode(&Bytes::from_static(b"\x8a\x00\x00")).expect_err("a number is no string");
    }

    #[test]
    fn missing_fields_are_empty() {
        let bytes = Bytes::new();
        let message = decode(&bytes).expect("it is well-formed");
        assert_eq!((message.call_id(), message.method()), (0, &b""[..]));
        assert!(message.failure().is_none() && !message.has(""));
        assert!(message.payload().bytes().is_empty());
    }

    #[test]
    fn truncated_message_decodes_only_partially() {
        let whole = Bytes::from_static(b"\x08\x07\x12\x03p.S\x2a\x05abcde");
        for end in [1, 3, 5, 8, 12] {
            decode(&whole.slice(..end)).expect_err("its end is missing");
        }

        let beginning = whole.slice(..10);
        let beginning = StreamMessage::decode_truncated(&beginning);
        assert_eq!((beginning.call_id(), beginning.method()), (7, &b"p.S"[..]));
        assert!(beginning.payload().bytes().is_empty());

        let endless = Bytes::from_static(b"\x2a\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01");
        decode(&endless).expect_err("nothing is as long");
    }

    /// Encodes a metadata entry as a message field.
    fn entry(key: &str, value: impl AsRef<[u8]>) -> Vec<u8> {
        let key = key.to_string();
        let value = value.as_ref().to_vec();
        let mut field = vec![key::ENTRY];
        let encoded = MetadataEntry { key, value }.encode_length_delimited_to_vec();
        field.extend(encoded);
        field
    }

    #[test]
    fn fast_path_agrees_with_slow_path() {
        let mut rng = fastrand::Rng::with_seed(1);
        let mut accepted = 0;
        for _ in 0..4_000 {
            let mut bytes = Vec::new();
            encoding::uint64::encode(1, &(rng.u64(..) >> rng.u32(..64)), &mut bytes);
            let mut text = || "t".repeat(rng.usize(..20_000) >> rng.u32(..16));
            // Control messages have no method.
            if text().len() % 4 > 0 {
                encoding::string::encode(2, &text(), &mut bytes);
            }
            bytes.extend([entry(&text(), text()), entry("grpc-timeout", "5S")].concat());
            encoding::string::encode(5, &text(), &mut bytes);

            match rng.u8(..3) {
                0 => bytes.truncate(rng.usize(..bytes.len())),
                1 => {
                    let index = rng.usize(..bytes.len().min(60));
                    bytes[index] = rng.u8(..);
                }
                _ => {}
            }

            let bytes = Bytes::from(bytes);
            let Some(fast) = StreamMessage::decode_fast(&bytes, &bytes) else {
                continue;
            };
            accepted += 1;

            let slow = StreamMessage::decode_slow(&bytes, &bytes).expect("the fast path took it");
            let fields = |message: &StreamMessage<'_>| {
                (
                    message.call_id,
                    message.method.to_vec(),
                    message.payload.share(),
                )
            };
            assert_eq!(fields(&fast), fields(&slow));
            assert!(fast.entries().eq(slow.entries()) && slow.failure().is_none());
            assert_eq!(fast.entries().timeout(), slow.entries().timeout());
        }
        assert!(accepted > 1_000, "{accepted}");
    }

    #[test]
    fn metadata_entry_count_is_limited() {
        let at_limit = Bytes::from(entry("k", "").repeat(MAX_METADATA_ENTRIES));
        let message = decode(&at_limit).expect("it is well-formed");
        assert!(message.metadata_error().is_none() && message.failure().is_none());
        assert_eq!(message.entries().count(), MAX_METADATA_ENTRIES);

        let many = Bytes::from(entry("", "").repeat(100 * MAX_METADATA_ENTRIES));
        let message = decode(&many).expect("it is well-formed");
        let failure = message.failure().expect("too many entries");
        assert_eq!(failure.code(), Code::ResourceExhausted);
        assert_eq!(message.entries().count(), MAX_METADATA_ENTRIES);
    }

    #[test]
    fn metadata_size_is_limited() {
        // Subtract the key, its two bytes of overhead, and the value's four.
        let fits = "v".repeat(MAX_METADATA_BYTES - 1 - 2 - 4);
        let message = Bytes::from(entry("k", &fits));
        assert!(
            decode(&message)
                .expect("it is well-formed")
                .metadata_error()
                .is_none()
        );

        let message = Bytes::from(entry("k", fits + "v"));
        assert!(
            decode(&message)
                .expect("it is well-formed")
                .metadata_error()
                .is_some()
        );
    }

    #[test]
    fn error_for_an_invalid_value_quotes_only_the_start_of_its_key() {
        let key = format!("k{}-bin", "é".repeat(10_000));
        let bytes = Bytes::from(entry(&key, "a secret"));
        let message = decode(&bytes).expect("it is well-formed");

        let error = message.metadata_error().expect("it is not base64");
        let text = error.message();
        assert!(text.contains("kéé") && text.len() < 200, "{text}");
        assert!(!text.contains("secret"), "{text}");
    }

    #[test]
    fn status_details_are_limited() {
        let mut status = vec![8, 10];
        status.extend(b"\x1a\x00".repeat(100 * MAX_STATUS_DETAILS));
        status.extend(b"\x12\x02no");
        let mut field = vec![key::STATUS];
        prost::encoding::encode_varint(status.len() as u64, &mut field);

        let message = Bytes::from([field, status].concat());
        let message = decode(&message).expect("it is well-formed");
        let failure = message.failure().expect("it failed");
        assert_eq!((failure.code(), failure.message()), (Code::Aborted, "no"));
        let details = RpcStatus::decode(failure.details()).expect("it is a status");
        assert_eq!(details.details.len(), MAX_STATUS_DETAILS);
    }

    #[test]
    fn non_utf8_status_keeps_code_and_valid_text() {
        let bytes = Bytes::from_static(b"\x08\x07\x1a\x07\x08\x05\x12\x03no\xff");
        let message = decode(&bytes).expect("it is well-formed");
        let failure = message.failure().expect("it failed");
        assert_eq!(failure.code(), Code::NotFound);
        assert_eq!(failure.message(), "no\u{fffd}");
    }

    #[test]
    fn call_metadata_overrides_stream_metadata() {
        let mut metadata = MetadataMap::new();
        metadata.insert("a", "stream".parse().expect("ASCII"));
        metadata.insert("b", "stream".parse().expect("ASCII"));
        metadata.insert_bin(
            "c-bin",
            tonic::metadata::MetadataValue::from_bytes(b"stream"),
        );
        let entries = [
            ("A", "call"),
            ("c-bin", "AAA"),
            ("a", "more"),
            ("no key", "x"),
        ];

        replace_entries(&mut metadata, entries);
        let of_a: Vec<_> = metadata.get_all("a").iter().collect();
        assert_eq!(of_a, ["call", "more"]);
        assert_eq!(metadata.get("b").expect("it is kept"), "stream");
        let of_c: Vec<_> = metadata.get_all_bin("c-bin").iter().collect();
        assert_eq!(of_c[0].to_bytes().expect("base64"), &[0, 0][..]);
        assert_eq!(of_c.len(), 1);
    }
}
