//! The control messages of a node stream. Each has one metadata entry, and no method or payload.
//!
//! The *caller* is the end that sends requests, and the *callee* the end that handles them. For
//! reverse calls, the server is the caller, and the call id has the bit [`FROM_SERVER`].
//!
//! | Parser | Messages | Recognized by |
//! |---|---|---|
//! | [`Control::from_caller`] | cancel, last request, client keepalive, usage | an empty method |
//! | [`Control::from_callee`] | grant | an empty method |
//! | | GOAWAY | call id 0 |
//! | [`Control::from_unmatched`] | server keepalive, blocked, receipt | no matching request |
//!
//! Those conditions come first, so the entries of ordinary requests and replies are not searched.

use super::buffer::GrpcFrame;
use super::decode::StreamMessage;
use super::fields::{call_id_len, entry_len, key, message_len, write_entry, write_varint};
use super::headers::{CREDIT, FOLLOWS, KEEP_ALIVE, RECEIPTS};
use super::ids::FROM_SERVER;
use crate::rpc::{PREFIX_BYTES, encode_prefix};
use crate::util::parse_decimal;

// The other messages use the name of the header that negotiates them.
const CANCEL: &str = "gorums-cancel";
const GOAWAY: &str = "gorums-goaway";
const BLOCKED: &str = "gorums-held-turn";

/// A message that is neither a request nor a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Control<'a> {
    /// The cancellation of the calls with this id.
    Cancel(u64),
    /// The caller sends its further requests on its next stream.
    LastRequest,
    /// A sign of life behind a proxy, with the bytes that the client has received on the stream.
    ClientKeepalive(u64),
    Usage(Usage),
    Grant(Grant),
    /// The server has sent a GOAWAY frame, which a proxy does not forward.
    GoAway,
    ServerKeepalive,
    Blocked(Blocked<'a>),
    Receipt(Receipt),
}

/// A control message whose value does not parse. Receivers ignore it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Malformed;

/// A parser's result: `None` if the message is not one of its control messages.
type Parsed<'a> = Option<Result<Control<'a>, Malformed>>;

/// The messages that wait for credit at a caller.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Waiting {
    #[default]
    Nothing,
    Requests,
    /// One of the messages comes from a handler.
    Nested,
}

/// A caller's report on its [credit](super::credit).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Usage {
    /// The total cost of the requests before this report.
    pub(crate) used: u64,
    pub(crate) waiting: Waiting,
}

/// The answer to a [`Usage`]: the total cost from which the caller must wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Grant(pub(crate) u64);

/// A notice that a call's handler holds up the requests behind it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Blocked<'a> {
    pub(crate) call_id: u64,
    /// The service and method name.
    pub(crate) method: &'a str,
    /// The stream's handler limit, if the limit rather than this call blocks the stream.
    pub(crate) limit: Option<u64>,
}

/// Counts of one-way messages; see [`receipt`](super::receipt).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Receipt {
    pub(crate) settled: u64,
    /// The settled messages that were refused, or whose handlers panicked.
    pub(crate) lost: u64,
}

impl Receipt {
    pub(crate) const STARTED: Self = Self::new(1, 0);
    pub(crate) const REFUSED: Self = Self::new(1, 1);
    /// The loss of a message whose handler is already counted as started, as by a panic.
    pub(crate) const FAILED: Self = Self::new(0, 1);

    pub(crate) const fn new(settled: u64, lost: u64) -> Self {
        Self { settled, lost }
    }
}

impl<'a> Control<'a> {
    /// Encodes a message about one call, or about the whole stream.
    pub(crate) fn encode(self) -> GrpcFrame {
        let call_id = match self {
            Self::Cancel(call_id) => call_id,
            Self::Blocked(blocked) => blocked.call_id & FROM_SERVER,
            _ => 0,
        };
        self.encode_for(call_id)
    }

    /// Encodes the message with this `call_id`. For credit and receipts, that is the direction of
    /// the calls: 0 or [`FROM_SERVER`].
    pub(crate) fn encode_for(self, call_id: u64) -> GrpcFrame {
        let (name, value) = self.entry();
        let len = call_id_len(call_id) + message_len(entry_len(name, value.as_bytes()));

        let mut frame = GrpcFrame::spare();
        frame.write(PREFIX_BYTES + len, |frame| {
            frame.extend_from_slice(&encode_prefix(false, len));
            if call_id != 0 {
                write_varint(key::CALL_ID, call_id, frame);
            }
            write_entry(name, value.as_bytes(), frame);
        });
        frame
    }

    fn entry(self) -> (&'static str, String) {
        match self {
            Self::Cancel(_) => (CANCEL, String::new()),
            Self::LastRequest => (FOLLOWS, String::new()),
            Self::ClientKeepalive(received) => (KEEP_ALIVE, received.to_string()),
            Self::Usage(Usage { used, waiting }) => match waiting {
                Waiting::Nothing => (CREDIT, used.to_string()),
                Waiting::Requests => (CREDIT, format!("{used} waiting")),
                Waiting::Nested => (CREDIT, format!("{used} nested")),
            },
            Self::Grant(Grant(limit)) => (CREDIT, limit.to_string()),
            Self::GoAway => (GOAWAY, String::new()),
            Self::ServerKeepalive => (KEEP_ALIVE, String::new()),
            Self::Blocked(Blocked {
                call_id,
                method,
                limit,
            }) => match limit {
                Some(limit) => (BLOCKED, format!("{call_id} {method} {limit}")),
                None => (BLOCKED, format!("{call_id} {method}")),
            },
            Self::Receipt(Receipt { settled, lost }) => (RECEIPTS, format!("{settled} {lost}")),
        }
    }

    /// Parses a message that would otherwise be a request.
    #[inline]
    pub(crate) fn from_caller(message: &StreamMessage<'_>) -> Parsed<'a> {
        if !message.method().is_empty() {
            return None;
        }

        let control = if message.has(CANCEL) {
            Some(Self::Cancel(message.call_id()))
        } else if message.has(FOLLOWS) {
            Some(Self::LastRequest)
        } else if message.has(KEEP_ALIVE) {
            let received = message.entries().value_of(KEEP_ALIVE);
            received.and_then(parse_decimal).map(Self::ClientKeepalive)
        } else if message.has(CREDIT) {
            let usage = message.entries().value_of(CREDIT);
            usage.and_then(parse_usage).map(Self::Usage)
        } else {
            return None;
        };
        Some(control.ok_or(Malformed))
    }

    /// Parses a message that would otherwise be matched to a request.
    #[inline]
    pub(crate) fn from_callee(message: &StreamMessage<'_>) -> Option<Self> {
        if message.call_id() == 0 && message.has(GOAWAY) {
            return Some(Self::GoAway);
        }
        if !message.method().is_empty() {
            return None;
        }

        let limit = parse_decimal(message.entries().value_of(CREDIT)?)?;
        Some(Self::Grant(Grant(limit)))
    }

    /// Parses a callee's message that matches no request.
    pub(crate) fn from_unmatched(message: &'a StreamMessage<'_>) -> Parsed<'a> {
        if message.has(KEEP_ALIVE) {
            return Some(Ok(Self::ServerKeepalive));
        }
        if let Some(notice) = message.entries().value_of(BLOCKED) {
            return Some(parse_blocked(notice).map(Self::Blocked).ok_or(Malformed));
        }

        // The refusal of a one-way message may have this entry too, without the numbers.
        let (settled, lost) = message.entries().value_of(RECEIPTS)?.split_once(' ')?;
        let receipt = Receipt::new(parse_decimal(settled)?, parse_decimal(lost)?);
        Some(Ok(Self::Receipt(receipt)))
    }
}

fn parse_usage(value: &str) -> Option<Usage> {
    let (used, waiting) = match value.split_once(' ') {
        None => (value, Waiting::Nothing),
        Some((used, "nested")) => (used, Waiting::Nested),
        Some((used, _)) => (used, Waiting::Requests),
    };
    parse_decimal(used).map(|used| Usage { used, waiting })
}

/// Parses `CALL_ID METHOD` or `CALL_ID METHOD LIMIT`.
fn parse_blocked(value: &str) -> Option<Blocked<'_>> {
    let (call_id, rest) = value.split_once(' ')?;
    let call_id = call_id.parse().ok()?;

    let (method, limit) = if let Some((method, limit)) = rest.rsplit_once(' ')
        && let Ok(limit) = limit.parse()
    {
        (method, Some(limit))
    } else {
        (rest, None)
    };
    Some(Blocked {
        call_id,
        method,
        limit,
    })
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::wire::encode::{MessageHeader, MethodName};

    const REVERSE: &[u8] = b"\x08\x80\x80\x80\x80\x80\x80\x80\x80\x80\x01";

    fn with_message(frame: &GrpcFrame, check: impl FnOnce(&StreamMessage<'_>)) {
        let bytes = Bytes::copy_from_slice(&frame.as_slice()[PREFIX_BYTES..]);
        check(&StreamMessage::decode(&bytes, &bytes).expect("it is well-formed"));
    }

    /// Returns a frame with an encoded `call_id` field, and one short entry.
    fn pinned(call_id: &[u8], key: &str, value: &str) -> Vec<u8> {
        let field = |tag, bytes: &[u8]| [&[tag, bytes.len() as u8], bytes].concat();
        let mut entry = field(0x0a, key.as_bytes());
        if !value.is_empty() {
            entry.extend(field(0x12, value.as_bytes()));
        }
        let message = [call_id, &field(0x22, &entry)].concat();
        [&[0, 0, 0, 0, message.len() as u8], &message[..]].concat()
    }

    fn blocked(call_id: u64, limit: Option<u64>) -> Control<'static> {
        let method = "a.B/C";
        Control::Blocked(Blocked {
            call_id,
            method,
            limit,
        })
    }

    #[test]
    fn messages_have_their_specified_bytes_and_round_trip() {
        let usage = |waiting| Control::Usage(Usage { used: 7, waiting });
        for (control, key, value) in [
            (Control::Cancel(0), "gorums-cancel", ""),
            (Control::LastRequest, "gorums-follows", ""),
            (Control::ClientKeepalive(7), "gorums-keep-alive", "7"),
            (usage(Waiting::Nothing), "gorums-credit", "7"),
            (usage(Waiting::Requests), "gorums-credit", "7 waiting"),
            (usage(Waiting::Nested), "gorums-credit", "7 nested"),
            (Control::Grant(Grant(7)), "gorums-credit", "7"),
            (Control::GoAway, "gorums-goaway", ""),
            (Control::ServerKeepalive, "gorums-keep-alive", ""),
            (blocked(7, None), "gorums-held-turn", "7 a.B/C"),
            (blocked(7, Some(9)), "gorums-held-turn", "7 a.B/C 9"),
            (
                Control::Receipt(Receipt::new(7, 2)),
                "gorums-receipts",
                "7 2",
            ),
        ] {
            assert_eq!(control.encode().as_slice(), pinned(b"", key, value));
            let reverse = control.encode_for(FROM_SERVER);
            assert_eq!(reverse.as_slice(), pinned(REVERSE, key, value));

            with_message(&control.encode(), |message| {
                let parsed = match control {
                    Control::Grant(_) | Control::GoAway => Control::from_callee(message).map(Ok),
                    Control::ServerKeepalive | Control::Blocked(_) | Control::Receipt(_) => {
                        Control::from_unmatched(message)
                    }
                    _ => Control::from_caller(message),
                };
                assert_eq!(parsed, Some(Ok(control)));
            });
        }
    }

    #[test]
    fn cancellation_has_the_call_id_and_notice_only_its_direction() {
        assert_eq!(
            Control::Cancel(300).encode().as_slice(),
            b"\0\0\0\0\x14\x08\xac\x02\x22\x0f\x0a\x0dgorums-cancel"
        );
        assert_eq!(
            blocked(FROM_SERVER | 1, None).encode().as_slice(),
            pinned(REVERSE, "gorums-held-turn", "9223372036854775809 a.B/C")
        );
    }

    #[test]
    fn metadata_does_not_make_a_call_a_control_message() {
        for key in [CANCEL, FOLLOWS, KEEP_ALIVE, CREDIT, GOAWAY] {
            let header = MessageHeader {
                call_id: 1,
                method: Some(MethodName::Received(b"a.B.C")),
                entry: Some((key, b"7")),
                ..MessageHeader::default()
            };
            with_message(&header.encode_empty().expect("it is small"), |message| {
                assert_eq!(Control::from_caller(message), None);
                assert_eq!(Control::from_callee(message), None);
            });
        }
    }

    #[test]
    fn malformed_values_are_recognized() {
        let frame = |key, value| GrpcFrame::Large(pinned(b"", key, value).into());
        for value in ["x", "x a.B/C", "-1 a.B/C"] {
            with_message(&frame(BLOCKED, value), |message| {
                assert_eq!(Control::from_unmatched(message), Some(Err(Malformed)));
            });
            for key in [CREDIT, KEEP_ALIVE] {
                with_message(&frame(key, value), |message| {
                    assert_eq!(Control::from_caller(message), Some(Err(Malformed)));
                });
            }
        }
    }
}
