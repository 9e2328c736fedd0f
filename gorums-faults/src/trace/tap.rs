//! Extracts gRPC messages from one direction of an HTTP/2 connection.

use std::collections::BTreeMap;
use std::ops::Range;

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

pub(crate) struct Tap {
    is_dialer: bool,
    /// The offset of the next frame in `buffer`.
    offset: usize,
    buffer: Vec<u8>,
    /// The incomplete message of each stream.
    streams: BTreeMap<usize, Vec<u8>>,
}

/// The contents of some bytes on a connection.
#[derive(Default)]
pub(crate) struct Scanned {
    /// Whether the bytes complete a DATA frame.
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
            offset,
            buffer: Vec::new(),
            streams: BTreeMap::new(),
        }
    }

    /// Scans the next bytes, and records the messages that they complete.
    pub(crate) fn scan(
        &mut self,
        bytes: &[u8],
        (from, to): (Host, Host),
        trace: &Trace,
    ) -> Scanned {
        self.buffer.extend_from_slice(bytes);

        let mut scanned = Scanned::default();
        while let Some(frame) = self.buffer.get(self.offset..)
            && let Some((header, rest)) = frame.split_at_checked(FRAME_HEADER_BYTES)
            && let Some(payload) = rest.get(..big_endian(&header[FRAME_LENGTH]))
        {
            self.offset += FRAME_HEADER_BYTES + payload.len();
            if header[FRAME_TYPE] != DATA_FRAME {
                continue;
            }
            scanned.has_data = true;

            let stream_id = big_endian(&header[FRAME_STREAM_ID]);
            let stream = self.streams.entry(stream_id).or_default();
            stream.extend_from_slice(payload);
            while let Some((prefix, rest)) = stream.split_at_checked(GRPC_PREFIX_BYTES)
                && let Some(encoded) = rest.get(..big_endian(&prefix[GRPC_LENGTH]))
            {
                if let Some(message) = trace.formats.decode(encoded, self.is_dialer, trace) {
                    scanned.method = Some(message.method.clone());
                    scanned.label.clone_from(&message.label);
                    if trace.is_detailed() {
                        let send = trace.record(Event::Send { from, to, message });
                        scanned.sends.push(send);
                    }
                }
                stream.drain(..GRPC_PREFIX_BYTES + encoded.len());
            }
        }

        // The offset is beyond the buffer until the client's preface is complete.
        let consumed = self.offset.min(self.buffer.len());
        self.buffer.drain(..consumed);
        self.offset -= consumed;
        scanned
    }
}

fn big_endian(bytes: &[u8]) -> usize {
    bytes
        .iter()
        .fold(0, |number, byte| number << 8 | usize::from(*byte))
}
