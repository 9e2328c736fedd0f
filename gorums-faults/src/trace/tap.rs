//! Extracts gRPC messages from one direction of an HTTP/2 connection.

use std::collections::BTreeMap;

use super::{Event, Trace};
use crate::host::Host;

const CLIENT_PREFACE_BYTES: usize = 24;
const FRAME_HEADER_BYTES: usize = 9;
const DATA_FRAME: u8 = 0;
const GRPC_PREFIX_BYTES: usize = 5;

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
            && let Some(payload) = rest.get(..big_endian(&header[..3]))
        {
            self.offset += FRAME_HEADER_BYTES + payload.len();
            if header[3] != DATA_FRAME {
                continue;
            }
            scanned.has_data = true;
            let stream = self.streams.entry(big_endian(&header[5..])).or_default();
            stream.extend_from_slice(payload);
            while let Some((prefix, rest)) = stream.split_at_checked(GRPC_PREFIX_BYTES)
                && let Some(bytes) = rest.get(..big_endian(&prefix[1..]))
            {
                if let Some(message) = trace.formats.decode(bytes, self.is_dialer, trace) {
                    scanned.method = Some(message.method.clone());
                    scanned.label.clone_from(&message.label);
                    if trace.is_detailed() {
                        scanned
                            .sends
                            .push(trace.record(Event::Send { from, to, message }));
                    }
                }
                stream.drain(..GRPC_PREFIX_BYTES + bytes.len());
            }
        }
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
