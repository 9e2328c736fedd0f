//! Reads and writes the HTTP/2 frames that h2 0.4 does not expose.

/// The bytes that a client sends before its first frame.
pub(crate) const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// The first parameter in the SETTINGS of a gorums-rs client: the unassigned `0xf02a`. Every peer
/// must ignore it (RFC 9113, section 6.5.2), and an HTTP/2 proxy does not forward it.
pub(crate) const UNPROXIED_MARKER: &[u8] = &[0xf0, 0x2a, 0, 0, 0, 1];

/// The parameter by which an end offers direct streams. A client puts it behind its marker.
pub(crate) const DIRECT_OFFER: &[u8] = &[0xf0, 0x2b, 0, 0, 0, 1];

/// The size of a frame header: length (3 bytes), type, flags and stream id (4 bytes).
pub(crate) const HEADER_BYTES: usize = 9;

/// The size of every window before the first SETTINGS or WINDOW_UPDATE frame.
pub(crate) const DEFAULT_WINDOW_BYTES: i64 = 65_535;

/// The sizes of a SETTINGS parameter, and of its two parts.
const SETTING_BYTES: usize = SETTING_ID_BYTES + SETTING_VALUE_BYTES;
const SETTING_ID_BYTES: usize = 2;
const SETTING_VALUE_BYTES: usize = 4;

// Frame flags.
pub(super) const ACK: u8 = 1;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;
const PADDED: u8 = 8;

/// The type of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FrameKind(u8);

impl FrameKind {
    pub(crate) const DATA: Self = Self(0);
    pub(crate) const HEADERS: Self = Self(1);
    pub(crate) const RST_STREAM: Self = Self(3);
    pub(crate) const SETTINGS: Self = Self(4);
    pub(crate) const PING: Self = Self(6);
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
    MaxHeaderListSize = 6,
}

impl Setting {
    /// Returns the value in a whole SETTINGS `frame`.
    pub(crate) fn get(self, frame: &[u8]) -> Option<u32> {
        let value = frame[self.offset(frame)?..].first_chunk()?;
        Some(u32::from_be_bytes(*value))
    }

    /// Replaces the value in a whole SETTINGS `frame`, if it has one.
    pub(crate) fn replace(self, frame: &mut [u8], value: u32) {
        if let Some(offset) = self.offset(frame) {
            frame[offset..offset + SETTING_VALUE_BYTES].copy_from_slice(&value.to_be_bytes());
        }
    }

    pub(super) fn id(self) -> [u8; SETTING_ID_BYTES] {
        [0, self as u8]
    }

    /// Returns the position of the value.
    fn offset(self, frame: &[u8]) -> Option<usize> {
        let index = parameters(frame).position(|parameter| parameter.starts_with(&self.id()))?;
        Some(HEADER_BYTES + index * SETTING_BYTES + SETTING_ID_BYTES)
    }
}

/// Returns whether the SETTINGS frame at the start of `frames` offers direct streams.
pub(crate) fn has_direct_offer(frames: &[u8]) -> bool {
    parameters(frames).any(|parameter| parameter == DIRECT_OFFER)
}

/// Returns a whole SETTINGS `frame` with `added` in front of its parameters.
pub(crate) fn prepend_settings(frame: &[u8], added: &[u8]) -> Vec<u8> {
    let others = &frame[HEADER_BYTES..];
    let header = FrameHeader::settings(added.len() + others.len());
    [&header.encode(), added, others].concat()
}

/// Returns the parameters of the SETTINGS frame at the start of `frames`, if that is complete.
fn parameters(frames: &[u8]) -> impl Iterator<Item = &[u8; SETTING_BYTES]> {
    let payload = frame_len(frames).and_then(|len| frames.get(HEADER_BYTES..len));
    let (parameters, _) = payload.unwrap_or_default().as_chunks();
    parameters.iter()
}

/// The header of a frame.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FrameHeader {
    /// The size of the payload.
    pub(crate) len: usize,
    pub(crate) kind: FrameKind,
    pub(super) flags: u8,
    pub(crate) stream: u32,
}

impl FrameHeader {
    /// Creates the header of a SETTINGS frame that is no acknowledgement.
    pub(crate) fn settings(len: usize) -> Self {
        Self {
            len,
            kind: FrameKind::SETTINGS,
            flags: 0,
            stream: 0,
        }
    }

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
