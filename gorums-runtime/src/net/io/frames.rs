//! Follows the HTTP/2 frames in one direction of a connection.

/// The bytes that a client sends before its first frame.
pub(crate) const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// The first parameter in the SETTINGS of a gorums-rs client: the unassigned `0xf02a`. Every peer must ignore it (RFC 9113,
/// section 6.5.2), and an HTTP/2 proxy does not forward it.
pub(crate) const DIRECT_MARKER: &[u8] = &[0xf0, 0x2a, 0, 0, 0, 1];

pub(super) const SETTINGS_ACK: &[u8] = &[0, 0, 0, SETTINGS, ACK, 0, 0, 0, 0];

/// The size of a frame header: length (3 bytes), type, flags and stream id (4 bytes).
pub(crate) const HEADER_BYTES: usize = 9;

// Frame types.
const HEADERS: u8 = 1;
pub(super) const SETTINGS: u8 = 4;
const PING: u8 = 6;
const GOAWAY: u8 = 7;
const CONTINUATION: u8 = 9;
/// A type that every peer must ignore (RFC 9113, section 5.5).
pub(super) const UNASSIGNED: u8 = 0x2a;

// Frame flags.
pub(super) const ACK: u8 = 1;
const END_HEADERS: u8 = 4;

/// Returns the size of the first frame in `bytes` with its header, if that header is complete.
pub(crate) fn frame_len(bytes: &[u8]) -> Option<usize> {
    let &[a, b, c, ..] = bytes.first_chunk::<HEADER_BYTES>()?;
    Some(HEADER_BYTES + u32::from_be_bytes([0, a, b, c]) as usize)
}

/// A parser of frame headers, for the events that h2 0.4 and hyper 1 do not report.
#[derive(Debug, Default)]
pub(super) struct FrameScanner {
    /// A partial frame header, of which `filled` bytes are valid.
    header: [u8; HEADER_BYTES],
    filled: usize,
    /// The bytes before the next frame header.
    remaining: usize,
    /// Whether any frame may come next. The first must be SETTINGS, and a header block must be contiguous.
    allows_any_frame: bool,
    pub(super) pings: u64,
    pub(super) ping_acks: u64,
    pub(super) settings: u64,
    pub(super) settings_acks: u64,
    pub(super) has_goaway: bool,
}

impl FrameScanner {
    /// Creates a scanner for a client's output, which starts with the preface.
    pub(super) fn with_preface() -> Self {
        Self {
            remaining: PREFACE.len(),
            ..Self::default()
        }
    }

    /// Returns whether a frame can be inserted at the current position.
    pub(super) fn can_insert(&self) -> bool {
        self.allows_any_frame && self.filled == 0 && self.remaining == 0
    }

    /// Returns whether the next byte is the type of a frame without a payload.
    pub(super) fn is_at_type_of_empty_frame(&self) -> bool {
        self.header[..self.filled] == [0; 3]
    }

    #[inline]
    pub(super) fn scan(&mut self, mut bytes: &[u8]) {
        while bytes.len() > self.remaining {
            bytes = &bytes[std::mem::take(&mut self.remaining)..];
            if self.filled == 0
                && let Some((header, rest)) = bytes.split_first_chunk()
            {
                self.record(*header);
                bytes = rest;
                continue;
            }
            self.header[self.filled] = bytes[0];
            self.filled = (self.filled + 1) % HEADER_BYTES;
            bytes = &bytes[1..];
            if self.filled == 0 {
                self.record(self.header);
            }
        }
        self.remaining -= bytes.len();
    }

    #[inline]
    fn record(&mut self, [a, b, c, kind, flags, ..]: [u8; HEADER_BYTES]) {
        self.remaining = u32::from_be_bytes([0, a, b, c]) as usize;
        self.allows_any_frame = true;
        match kind {
            HEADERS | CONTINUATION => self.allows_any_frame = flags & END_HEADERS != 0,
            PING if flags & ACK == 0 => self.pings += 1,
            PING => self.ping_acks += 1,
            SETTINGS if flags & ACK == 0 => self.settings += 1,
            SETTINGS => self.settings_acks += 1,
            GOAWAY => self.has_goaway = true,
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunking_does_not_affect_events_or_boundaries() {
        let frames = [
            (PING, 0),
            (HEADERS, 0),
            (CONTINUATION, END_HEADERS),
            (PING, ACK),
            (GOAWAY, 0),
        ];
        let (mut bytes, mut boundaries) = (PREFACE.to_vec(), Vec::new());
        for (kind, flags) in frames {
            bytes.extend([0, 0, 8, kind, flags, 0, 0, 0, 0]);
            bytes.extend([GOAWAY; 8]);
            boundaries.extend((kind != HEADERS).then_some(bytes.len()));
        }
        for size in 1..=bytes.len() {
            let (mut scanner, mut position) = (FrameScanner::with_preface(), 0);
            for chunk in bytes.chunks(size) {
                scanner.scan(chunk);
                position += chunk.len();
                assert_eq!(scanner.can_insert(), boundaries.contains(&position));
                assert_eq!(scanner.has_goaway, position >= bytes.len() - 8);
            }
            assert_eq!((scanner.pings, scanner.ping_acks), (1, 1));
        }
    }
}
