//! Extracts gRPC messages from one direction of a connection, on either carrier.

use std::collections::BTreeMap;
use std::ops::Range;

use super::format::is_keepalive;
use super::{Event, Trace};
use crate::host::Host;

const CLIENT_PREFACE_BYTES: usize = 24;

// The header of an HTTP/2 frame, and the positions of its fields.
const FRAME_HEADER_BYTES: usize = 9;
const FRAME_LENGTH: Range<usize> = 0..3;
const FRAME_TYPE: usize = 3;
const FRAME_STREAM_ID: Range<usize> = 5..9;

const DATA_FRAME: u8 = 0;

// The prefix of a gRPC message: a compression flag, then the length.
const GRPC_PREFIX_BYTES: usize = 5;
const GRPC_LENGTH: Range<usize> = 1..5;

/// The flag of the head and the end of a direct stream. No second HTTP/2 frame starts with it.
const FIELDS_FLAG: u8 = 0x80;

/// The key under which the messages of a direct stream are collected. No HTTP/2 stream has it.
const DIRECT_STREAM_ID: usize = 0;

pub(crate) struct Tap {
    is_dialer: bool,
    phase: Phase,
    /// The offset of the next frame in `buffer`.
    offset: usize,
    buffer: Vec<u8>,
    /// The incomplete message of each stream.
    streams: BTreeMap<usize, Vec<u8>>,
}

/// The part of a connection that the next bytes belong to.
#[derive(Clone, Copy, PartialEq)]
enum Phase {
    /// The first SETTINGS frame, which both carriers have.
    Settings,
    /// The next byte shows whether the connection has switched.
    Undecided,
    Http2,
    Direct,
}

/// The contents of some bytes on a connection.
#[derive(Default)]
pub(crate) struct Scanned {
    /// Whether the bytes complete a DATA frame, or belong to a message of a direct stream.
    pub(crate) has_data: bool,
    /// The method of the last request or reply.
    pub(crate) method: Option<String>,
    /// The label of that message.
    pub(crate) label: Option<String>,
    /// The indices of the recorded `Send` events.
    pub(crate) sends: Vec<usize>,
}

impl Tap {
    pub(crate) fn new(is_dialer: bool) -> Self {
        let offset = if is_dialer { CLIENT_PREFACE_BYTES } else { 0 };
        Self {
            is_dialer,
            phase: Phase::Settings,
            offset,
            buffer: Vec::new(),
            streams: BTreeMap::new(),
        }
    }

    /// Scans the next bytes, and records the messages that they complete.
    pub(crate) fn scan(&mut self, bytes: &[u8], route: (Host, Host), trace: &Trace) -> Scanned {
        self.buffer.extend_from_slice(bytes);

        let mut scanned = Scanned::default();
        while let Some((stream_id, payload)) = self.next_data() {
            let stream = self.streams.entry(stream_id).or_default();
            stream.extend_from_slice(&self.buffer[payload]);

            let is_direct = self.phase == Phase::Direct;
            while let Some((prefix, rest)) = stream.split_at_checked(GRPC_PREFIX_BYTES)
                && let Some(encoded) = rest.get(..big_endian(&prefix[GRPC_LENGTH]))
            {
                // HTTP/2 has other frames for these, which faults leave alone.
                let is_signal = is_direct && (prefix[0] == FIELDS_FLAG || is_keepalive(encoded));
                if !is_signal {
                    scanned.record(encoded, self.is_dialer, route, trace);
                }
                stream.drain(..GRPC_PREFIX_BYTES + encoded.len());
            }

            let has_partial_message = stream.first().is_some_and(|flag| *flag != FIELDS_FLAG);
            scanned.has_data |= !is_direct || has_partial_message;
        }

        // The offset is beyond the buffer until the client's preface is complete.
        let consumed = self.offset.min(self.buffer.len());
        self.buffer.drain(..consumed);
        self.offset -= consumed;
        scanned
    }

    /// Skips to the next bytes of a stream. Returns its id, and their position in the buffer.
    fn next_data(&mut self) -> Option<(usize, Range<usize>)> {
        loop {
            let start = self.offset;
            let first = *self.buffer.get(start)?;
            self.phase = match self.phase {
                Phase::Undecided if first == FIELDS_FLAG => Phase::Direct,
                Phase::Undecided => Phase::Http2,
                phase => phase,
            };

            if self.phase == Phase::Direct {
                self.offset = self.buffer.len();
                return Some((DIRECT_STREAM_ID, start..self.offset));
            }

            let (header, rest) = self.buffer[start..].split_at_checked(FRAME_HEADER_BYTES)?;
            let payload = rest.get(..big_endian(&header[FRAME_LENGTH]))?;
            self.offset += FRAME_HEADER_BYTES + payload.len();

            if self.phase == Phase::Settings {
                self.phase = Phase::Undecided;
            }
            if header[FRAME_TYPE] == DATA_FRAME {
                let stream_id = big_endian(&header[FRAME_STREAM_ID]);
                return Some((stream_id, start + FRAME_HEADER_BYTES..self.offset));
            }
        }
    }
}

impl Scanned {
    /// Records a whole message.
    fn record(&mut self, encoded: &[u8], is_dialer: bool, (from, to): (Host, Host), trace: &Trace) {
        self.has_data = true;
        let Some(message) = trace.formats.decode(encoded, is_dialer, trace) else {
            return;
        };

        self.method = Some(message.method.clone());
        self.label.clone_from(&message.label);
        if trace.is_detailed() {
            let send = trace.record(Event::Send { from, to, message });
            self.sends.push(send);
        }
    }
}

fn big_endian(bytes: &[u8]) -> usize {
    bytes
        .iter()
        .fold(0, |number, byte| number << 8 | usize::from(*byte))
}
