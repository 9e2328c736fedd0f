//! HTTP/2 frame and window sizes, and GOAWAY detection.

/// The maximum HTTP/2 frame size that both ends announce. h2 0.4 writes each frame separately, so the default of 16 KiB
/// costs a sixth of the throughput (1 KiB calls, 64 in flight).
pub(crate) const MAX_FRAME_BYTES: u32 = 128 * 1024;

/// The HTTP/2 receive windows of a connection and of each of its streams.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Window(u32);

impl Window {
    /// The default for node streams, where all calls share one HTTP/2 stream. It equals grpc-go's maximum.
    pub(crate) const NODE_STREAM: Self = Self(16 << 20);

    /// The default for replies over plain gRPC, where each call has its own stream.
    ///
    /// The application may read these slowly. h2 0.4 sends WINDOW_UPDATE only after a third of the window is consumed,
    /// so a larger window would make a slow reader look stalled to the server.
    pub(crate) const PER_CALL: Self = Self(2 << 20);

    /// Creates a stream window of `bytes`, clamped to between 64 KiB and 1 GiB.
    pub(crate) fn new(bytes: usize) -> Self {
        Self(bytes.clamp(64 << 10, 1 << 30) as u32)
    }

    pub(crate) fn stream(self) -> u32 {
        self.0
    }

    /// Returns a connection window that lets a stream fill its own window with small messages.
    ///
    /// h2 0.4 charges `256 - len` bytes for each buffered DATA frame shorter than 256 bytes, and closes the connection
    /// when the charges exceed half the connection window. The smallest node stream frame has 20 bytes, and is charged
    /// 11.8 times its size.
    pub(crate) fn connection(self) -> u32 {
        self.0.saturating_mul(24).min(i32::MAX as u32)
    }
}

/// The size of a frame header: length (3 bytes), type, flags and stream id (4 bytes).
const FRAME_HEADER_BYTES: usize = 9;

/// The frame type of GOAWAY.
const GO_AWAY: u8 = 7;

/// A scanner for GOAWAY frames. h2 0.4 does not report a graceful GOAWAY to open streams.
#[derive(Debug, Default)]
pub(crate) struct GoAwayDetector {
    /// A partial frame header, of which `filled` bytes are valid.
    header: [u8; FRAME_HEADER_BYTES],
    filled: usize,
    /// The payload bytes remaining in the current frame.
    remaining: usize,
}

impl GoAwayDetector {
    /// Scans the next bytes of the connection. Returns `true` if they complete the header of a GOAWAY frame.
    #[inline]
    pub(crate) fn scan(&mut self, mut bytes: &[u8]) -> bool {
        let mut found = false;
        while !bytes.is_empty() {
            let skipped = self.remaining.min(bytes.len());
            self.remaining -= skipped;
            bytes = &bytes[skipped..];
            let taken = (FRAME_HEADER_BYTES - self.filled).min(bytes.len());
            self.header[self.filled..][..taken].copy_from_slice(&bytes[..taken]);
            self.filled += taken;
            bytes = &bytes[taken..];
            if self.filled == FRAME_HEADER_BYTES {
                let [a, b, c, kind, ..] = self.header;
                self.remaining = u32::from_be_bytes([0, a, b, c]) as usize;
                self.filled = 0;
                found |= kind == GO_AWAY;
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn goaway_is_detected_for_any_chunking() {
        let data = b"\0\0\x09\0\0\0\0\0\x01\0\0\x08\x07\0\0\0\0\0";
        let settings = b"\0\0\0\x04\x01\0\0\0\0";
        let go_away = b"\0\0\x08\x07\0\0\0\0\0\0\0\0\x01\0\0\0\0";
        let all = [&data[..], settings, go_away, settings].concat();
        for length in 1..=all.len() {
            let mut detector = GoAwayDetector::default();
            let results = all.chunks(length).map(|bytes| detector.scan(bytes));
            let results: Vec<_> = results.collect();
            assert_eq!(results.iter().filter(|found| **found).count(), 1);
            let at = (data.len() + settings.len() + FRAME_HEADER_BYTES - 1) / length;
            assert!(results[at], "in pieces of {length}");
        }
    }
}
