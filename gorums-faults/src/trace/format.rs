//! Formats messages and commits for traces.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::Arc;

use gorums_runtime::Method;
use gorums_runtime::prost::encoding::{WireType, decode_key, decode_varint};
use gorums_runtime::prost::{self, Message as _};
use gorums_runtime::tonic::Code;

use super::Trace;
use super::event::Message;
use crate::disk::{Change, Payload};

const MAX_TEXT_CHARS: usize = 300;
const MAX_HEX_BYTES: usize = 32;
const MAX_NESTING: u32 = 8;

/// Set in the number of a call from a server to its client.
const REVERSE_CALL: u64 = 1 << 63;

/// More than the size of a keepalive, so that larger messages are not decoded twice.
const MAX_KEEPALIVE_BYTES: usize = 64;

/// A message of the node stream protocol.
#[derive(prost::Message)]
#[prost(prost_path = "prost")]
struct Envelope {
    #[prost(uint64, tag = "1")]
    number: u64,
    #[prost(string, tag = "2")]
    method: String,
    #[prost(message, optional, tag = "3")]
    status: Option<Status>,
    #[prost(message, repeated, tag = "4")]
    metadata: Vec<MetadataEntry>,
    #[prost(bytes = "vec", tag = "5")]
    payload: Vec<u8>,
}

impl Envelope {
    /// Returns whether a metadata key starts with `prefix`.
    fn has_key(&self, prefix: &str) -> bool {
        self.metadata
            .iter()
            .any(|entry| entry.key.starts_with(prefix))
    }

    fn is_cancel(&self) -> bool {
        self.has_key("gorums-cancel")
    }

    fn is_end(&self) -> bool {
        self.has_key("gorums-end")
    }
}

/// Returns whether `bytes` are the keepalive of a node stream.
pub(super) fn is_keepalive(bytes: &[u8]) -> bool {
    bytes.len() <= MAX_KEEPALIVE_BYTES
        && Envelope::decode(bytes).is_ok_and(|envelope| envelope.has_key("gorums-keep-alive"))
}

#[derive(prost::Message)]
#[prost(prost_path = "prost")]
struct Status {
    #[prost(int32, tag = "1")]
    code: i32,
    #[prost(string, tag = "2")]
    message: String,
}

#[derive(prost::Message)]
#[prost(prost_path = "prost")]
struct MetadataEntry {
    #[prost(string, tag = "1")]
    key: String,
}

type Format = fn(&[u8]) -> Option<String>;
type Label = dyn Fn(&[u8]) -> Option<String> + Send + Sync;

#[derive(Clone)]
struct MethodFormats {
    request: Format,
    reply: Format,
}

/// The formats of known methods, by the methods' names on the wire.
#[derive(Clone, Default)]
pub(crate) struct Formats {
    contents: BTreeMap<String, MethodFormats>,
    labels: BTreeMap<String, Arc<Label>>,
}

fn wire_name<M: Method>() -> String {
    M::PATH.trim_start_matches('/').replace('/', ".")
}

impl Formats {
    pub(crate) fn add<M: Method<Request: Debug, Reply: Debug>>(&mut self) {
        fn format<T: prost::Message + Default + Debug>(bytes: &[u8]) -> Option<String> {
            Some(format!("{:?}", T::decode(bytes).ok()?))
        }

        let formats = MethodFormats {
            request: format::<M::Request>,
            reply: format::<M::Reply>,
        };
        self.contents.insert(wire_name::<M>(), formats);
    }

    pub(crate) fn add_label<M: Method>(
        &mut self,
        label: impl Fn(&M::Request) -> String + Send + Sync + 'static,
    ) {
        self.labels.insert(
            wire_name::<M>(),
            Arc::new(move |bytes: &[u8]| {
                let request = M::Request::decode(bytes).ok()?;
                Some(truncate(label(&request)))
            }),
        );
    }

    /// Decodes a gRPC message. Returns `None` for keepalives and other housekeeping of a node
    /// stream.
    pub(super) fn decode(
        &self,
        bytes: &[u8],
        is_from_dialer: bool,
        trace: &Trace,
    ) -> Option<Message> {
        let envelope = Envelope::decode(bytes).unwrap_or_default();
        let method = match envelope.method.rsplit_once('.') {
            Some((_, method)) => method,
            None if envelope.is_cancel() => "cancel",
            None if envelope.has_key("gorums-") => return None,
            None => {
                return Some(Message {
                    is_reply: !is_from_dialer,
                    method: "gRPC".to_owned(),
                    label: None,
                    call: "gRPC message".to_owned(),
                    content: trace.content(|| truncate(show_bytes(bytes, MAX_NESTING))),
                });
            }
        };

        // The dialer sends requests, except in a reverse call, where it sends the replies.
        let is_reverse = envelope.number & REVERSE_CALL != 0;
        let is_reply = is_from_dialer == is_reverse;
        let content = trace.content(|| self.show_content(&envelope, is_reply));

        let is_request = !is_reply && !envelope.is_cancel() && !envelope.is_end();
        let label = match self.labels.get(&envelope.method) {
            Some(label_of) if is_request && trace.is_detailed() => label_of(&envelope.payload),
            _ => None,
        };

        Some(Message {
            is_reply,
            method: method.to_owned(),
            label,
            // The high bits of the number are flags.
            call: format!("{method} #{}", envelope.number as u32),
            content: truncate(content),
        })
    }

    fn show_content(&self, envelope: &Envelope, is_reply: bool) -> String {
        if let Some(status) = &envelope.status
            && status.code != 0
        {
            return format!("{:?}: {:?}", Code::from(status.code), status.message);
        }
        if envelope.is_cancel() {
            return String::new();
        }
        if envelope.is_end() {
            return "(end of stream)".to_owned();
        }

        let payload = &envelope.payload;
        let typed = match self.contents.get(&envelope.method) {
            Some(formats) if is_reply => (formats.reply)(payload),
            Some(formats) => (formats.request)(payload),
            None => None,
        };
        typed
            .or_else(|| show_fields(payload, MAX_NESTING))
            .unwrap_or_else(|| show_hex(payload))
    }
}

pub(crate) fn show_commit(payload: &Payload) -> String {
    match payload {
        Payload::Batch(changes) => show_changes(changes),
        Payload::ViewRecord(bytes) => {
            truncate(format!("view record {}", show_bytes(bytes, MAX_NESTING)))
        }
    }
}

fn show_changes(changes: &[Change]) -> String {
    let changes = changes.iter().map(|(key, value)| {
        let value = match value {
            Some(value) => show_bytes(value, MAX_NESTING),
            None => "(removed)".to_owned(),
        };
        format!("{} = {value}", show_bytes(key, 0))
    });
    truncate(changes.collect::<Vec<_>>().join(", "))
}

/// Shows bytes of an unknown type as text, as a protobuf message or in hexadecimal.
fn show_bytes(bytes: &[u8], depth: u32) -> String {
    match str::from_utf8(bytes) {
        Ok(text) if !text.contains(char::is_control) => format!("{text:?}"),
        _ => show_fields(bytes, depth).unwrap_or_else(|| show_hex(bytes)),
    }
}

/// Shows a protobuf message by its field numbers, as `protoc --decode_raw` does.
fn show_fields(mut bytes: &[u8], depth: u32) -> Option<String> {
    let depth = depth.checked_sub(1)?;

    let mut fields = Vec::new();
    while !bytes.is_empty() {
        let (number, wire_type) = decode_key(&mut bytes).ok()?;
        let value = match wire_type {
            WireType::Varint => decode_varint(&mut bytes).ok()?.to_string(),
            WireType::ThirtyTwoBit => {
                u32::from_le_bytes(bytes.split_off(..4)?.try_into().ok()?).to_string()
            }
            WireType::SixtyFourBit => {
                u64::from_le_bytes(bytes.split_off(..8)?.try_into().ok()?).to_string()
            }
            WireType::LengthDelimited => {
                let len = usize::try_from(decode_varint(&mut bytes).ok()?).ok()?;
                show_bytes(bytes.split_off(..len)?, depth)
            }
            WireType::StartGroup | WireType::EndGroup => return None,
        };
        fields.push(format!("{number}: {value}"));
    }
    Some(format!("{{{}}}", fields.join(", ")))
}

fn show_hex(bytes: &[u8]) -> String {
    let digits: Vec<_> = bytes
        .iter()
        .take(MAX_HEX_BYTES)
        .map(|byte| format!("{byte:02x}"))
        .collect();
    let ellipsis = if bytes.len() > MAX_HEX_BYTES {
        "..."
    } else {
        ""
    };
    format!("0x{}{ellipsis}", digits.concat())
}

pub(crate) fn truncate(text: String) -> String {
    match text.char_indices().nth(MAX_TEXT_CHARS) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_bytes_are_shown_as_text_fields_or_hex() {
        assert_eq!(show_bytes(b"key", 2), "\"key\"");
        assert_eq!(
            show_bytes(b"\x08\x07\x12\x03\x0a\x01k", 2),
            "{1: 7, 2: {1: \"k\"}}"
        );
        assert_eq!(show_bytes(b"\x12\x7f\x00", 2), "0x127f00");
    }

    #[test]
    fn view_record_is_shown_by_its_fields() {
        let payload = Payload::ViewRecord([8, 7].into());
        assert_eq!(show_commit(&payload), "view record {1: 7}");
    }

    #[test]
    fn random_bytes_give_short_single_lines() {
        let mut rng = fastrand::Rng::with_seed(1);
        for _ in 0..1000 {
            let bytes: Vec<_> = (0..1 << rng.u32(..10)).map(|_| rng.u8(..40)).collect();
            let text = show_changes(&[(bytes.clone(), Some(bytes))]);
            assert!(
                text.len() <= MAX_TEXT_CHARS + 3 && !text.contains('\n'),
                "{text}"
            );
        }
    }
}
