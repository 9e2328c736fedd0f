//! Reads and writes the HTTP/2 frames that h2 0.4 does not expose.

/// The bytes that a client sends before its first frame.
pub(crate) const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// The first parameter in the SETTINGS of a gorums-rs client: the unassigned `0xf02a`. Every peer
/// must ignore it (RFC 9113, section 6.5.2), and an HTTP/2 proxy does not forward it.
pub(crate) const DIRECT_MARKER: &[u8] = &[0xf0, 0x2a, 0, 0, 0, 1];

pub(super) const SETTINGS_ACK: &[u8] = &[0, 0, 0, FrameKind::SETTINGS.0, ACK, 0, 0, 0, 0];

/// The size of a frame header: length (3 bytes), type, flags and stream id (4 bytes).
pub(crate) const HEADER_BYTES: usize = 9;

/// The size of every window before the first SETTINGS or WINDOW_UPDATE frame.
pub(crate) const DEFAULT_WINDOW_BYTES: i64 = 65_535;

// Frame flags.
pub(super) const ACK: u8 = 1;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;
const PADDED: u8 = 8;

/// The type of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FrameKind(pub(super) u8);

impl FrameKind {
    pub(crate) const DATA: Self = Self(0);
    pub(crate) const HEADERS: Self = Self(1);
    pub(crate) const RST_STREAM: Self = Self(3);
    pub(crate) const SETTINGS: Self = Self(4);
    const PING: Self = Self(6);
    pub(crate) const GOAWAY: Self = Self(7);
    pub(crate) const WINDOW_UPDATE: Self = Self(8);
    const CONTINUATION: Self = Self(9);
    /// A type that every peer must ignore (RFC 9113, section 5.5).
    pub(crate) const UNASSIGNED: Self = Self(0x2a);
}

/// A parameter of a SETTINGS frame.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Setting {
    MaxConcurrentStreams = 3,
    InitialWindow = 4,
}

impl Setting {
    /// Returns the value in a whole SETTINGS `frame`.
    pub(crate) fn get(self, frame: &[u8]) -> Option<u32> {
        let value = frame[self.offset(frame)?..].first_chunk()?;
        Some(u32::from_be_bytes(*value))
    }

    /// Replaces the value in a whole SETTINGS `frame`, if it has one.
    pub(crate) fn replace(self, frame: &mut [u8], value: u32) {
        if let Some(at) = self.offset(frame) {
            frame[at..at + 4].copy_from_slice(&value.to_be_bytes());
        }
    }

    fn id(self) -> [u8; 2] {
        [0, self as u8]
    }

    /// Returns the position of the value. Each parameter is an identifier (2 bytes) and a value (4
    /// bytes).
    fn offset(self, frame: &[u8]) -> Option<usize> {
        let parameters = frame.get(HEADER_BYTES..frame_len(frame)?)?;
        let index = (parameters.chunks_exact(6)).position(|it| it.starts_with(&self.id()))?;
        Some(HEADER_BYTES + 6 * index + 2)
    }
}

/// The header of a frame.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FrameHeader {
    /// The size of the payload.
    pub(crate) len: usize,
    pub(crate) kind: FrameKind,
    flags: u8,
    pub(crate) stream: u32,
}

impl FrameHeader {
    /// Parses the header at the start of `bytes`, if it is complete.
    #[inline]
    pub(crate) fn parse(bytes: &[u8]) -> Option<Self> {
        let &[a, b, c, kind, flags, stream @ ..] = bytes.first_chunk::<HEADER_BYTES>()?;
        Some(Self {
            len: u32::from_be_bytes([0, a, b, c]) as usize,
            kind: FrameKind(kind),
            flags,
            // The first bit is reserved.
            stream: u32::from_be_bytes(stream) & (u32::MAX >> 1),
        })
    }

    #[inline]
    pub(crate) fn encode(self) -> [u8; HEADER_BYTES] {
        let [_, a, b, c] = (self.len as u32).to_be_bytes();
        let [d, e, f, g] = self.stream.to_be_bytes();
        [a, b, c, self.kind.0, self.flags, d, e, f, g]
    }

    pub(crate) fn is_ack(self) -> bool {
        self.flags & ACK != 0
    }

    pub(crate) fn is_padded(self) -> bool {
        self.flags & PADDED != 0
    }

    pub(crate) fn ends_stream(self) -> bool {
        matches!(self.kind, FrameKind::DATA | FrameKind::HEADERS) && self.flags & END_STREAM != 0
    }

    pub(crate) fn ends_header_block(self) -> bool {
        self.is_in_header_block() && self.flags & END_HEADERS != 0
    }

    /// Returns whether any frame may follow this one. A header block must be contiguous.
    pub(crate) fn allows_any_frame(self) -> bool {
        !self.is_in_header_block() || self.ends_header_block()
    }

    fn is_in_header_block(self) -> bool {
        matches!(self.kind, FrameKind::HEADERS | FrameKind::CONTINUATION)
    }

    /// Moves the end of a header block to a further frame of `len` bytes, and returns that frame's
    /// header.
    pub(crate) fn continue_block(&mut self, len: usize) -> Self {
        self.flags &= !END_HEADERS;
        Self {
            len,
            kind: FrameKind::CONTINUATION,
            flags: END_HEADERS,
            stream: self.stream,
        }
    }
}

/// Returns the size of the first frame in `bytes` with its header, if that header is complete.
pub(crate) fn frame_len(bytes: &[u8]) -> Option<usize> {
    FrameHeader::parse(bytes).map(|header| HEADER_BYTES + header.len)
}

/// Appends a WINDOW_UPDATE frame. Stream 0 stands for the connection.
pub(crate) fn push_window_update(output: &mut Vec<u8>, stream: u32, increment: u32) {
    push_frame(
        output,
        FrameKind::WINDOW_UPDATE,
        stream,
        &increment.to_be_bytes(),
    );
}

/// Appends a SETTINGS frame that sets the initial window of all streams.
pub(crate) fn push_initial_window(output: &mut Vec<u8>, bytes: u32) {
    let payload = [&Setting::InitialWindow.id()[..], &bytes.to_be_bytes()].concat();
    push_frame(output, FrameKind::SETTINGS, 0, &payload);
}

fn push_frame(output: &mut Vec<u8>, kind: FrameKind, stream: u32, payload: &[u8]) {
    let (len, flags) = (payload.len(), 0);
    output.extend_from_slice(
        &FrameHeader {
            len,
            kind,
            flags,
            stream,
        }
        .encode(),
    );
    output.extend_from_slice(payload);
}

/// A parser of frame headers, for the events that h2 0.4 and hyper 1 do not report.
#[derive(Debug, Default)]
pub(super) struct FrameScanner {
    /// A partial frame header, of which `filled` bytes are valid.
    header: [u8; HEADER_BYTES],
    filled: usize,
    /// The bytes before the next frame header.
    remaining: usize,
    /// Whether any frame may come next. The first must be SETTINGS, and a header block must be
    /// contiguous.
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
    fn record(&mut self, header: [u8; HEADER_BYTES]) {
        let Some(header) = FrameHeader::parse(&header) else {
            return;
        };
        self.remaining = header.len;
        self.allows_any_frame = header.allows_any_frame();
        match header.kind {
            FrameKind::PING if header.is_ack() => self.ping_acks += 1,
            FrameKind::PING => self.pings += 1,
            FrameKind::SETTINGS if header.is_ack() => self.settings_acks += 1,
            FrameKind::SETTINGS => self.settings += 1,
            FrameKind::GOAWAY => self.has_goaway = true,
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
            (FrameKind::PING.0, 0),
            (FrameKind::HEADERS.0, 0),
            (FrameKind::CONTINUATION.0, END_HEADERS),
            (FrameKind::PING.0, ACK),
            (FrameKind::GOAWAY.0, 0),
        ];
        let (mut bytes, mut boundaries) = (PREFACE.to_vec(), Vec::new());
        for (kind, flags) in frames {
            bytes.extend([0, 0, 8, kind, flags, 0, 0, 0, 0]);
            bytes.extend([FrameKind::GOAWAY.0; 8]);
            boundaries.extend((kind != FrameKind::HEADERS.0).then_some(bytes.len()));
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
