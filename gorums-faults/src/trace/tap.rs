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

    /// Scans the next bytes. Returns whether they complete a DATA frame, and the indices of the recorded `Send` events.
    pub(crate) fn scan(
        &mut self,
        bytes: &[u8],
        (from, to): (Host, Host),
        trace: &Trace,
    ) -> (bool, Vec<usize>) {
        self.buffer.extend_from_slice(bytes);
        let (mut has_data, mut sends) = (false, Vec::new());
        while let Some(frame) = self.buffer.get(self.offset..)
            && let Some((header, rest)) = frame.split_at_checked(FRAME_HEADER_BYTES)
            && let Some(payload) = rest.get(..big_endian(&header[..3]))
        {
            self.offset += FRAME_HEADER_BYTES + payload.len();
            has_data |= header[3] == DATA_FRAME;
            if header[3] != DATA_FRAME || !trace.is_detailed() {
                continue;
            }
            let stream = self.streams.entry(big_endian(&header[5..])).or_default();
            stream.extend_from_slice(payload);
            while let Some((prefix, rest)) = stream.split_at_checked(GRPC_PREFIX_BYTES)
                && let Some(bytes) = rest.get(..big_endian(&prefix[1..]))
            {
                if let Some(message) = trace.formats.decode(bytes, self.is_dialer) {
                    sends.push(trace.record(Event::Send { from, to, message }));
                }
                stream.drain(..GRPC_PREFIX_BYTES + bytes.len());
            }
        }
        let consumed = self.offset.min(self.buffer.len());
        self.buffer.drain(..consumed);
        self.offset -= consumed;
        (has_data, sends)
    }
}

fn big_endian(bytes: &[u8]) -> usize {
    bytes
        .iter()
        .fold(0, |number, byte| number << 8 | usize::from(*byte))
}
