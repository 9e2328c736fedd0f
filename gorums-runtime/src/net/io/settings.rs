//! HTTP/2 frame, header and window sizes.

/// The maximum HTTP/2 frame size that both ends announce. h2 0.4 writes each frame separately, so
/// the default of 16 KiB costs a sixth of the throughput (1 KiB calls, 64 in flight).
pub(crate) const MAX_FRAME_BYTES: u32 = 128 * 1024;

/// A client's limit on the headers of a response, and on its trailers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HeaderLimit(u32);

impl HeaderLimit {
    /// hyper's default.
    pub(crate) const DEFAULT: Self = Self(16 * 1024);

    /// Creates a limit of `bytes`, but not below the default.
    pub(crate) fn new(bytes: usize) -> Self {
        // A server may read the announced limit as a signed number.
        let bytes = i32::try_from(bytes).unwrap_or(i32::MAX).unsigned_abs();
        Self(bytes.max(Self::DEFAULT.0))
    }

    pub(crate) fn bytes(self) -> u32 {
        self.0
    }

    /// Returns the frame size to announce with this limit.
    ///
    /// Beyond a few frames of headers, h2 0.4 expects frames of the announced size, and closes the
    /// connection if it gets too many. Go's servers always cut headers at HTTP/2's default size.
    pub(crate) fn max_frame_bytes(self) -> u32 {
        const DEFAULT_FRAME_BYTES: u32 = 16 * 1024;
        const ALWAYS_ALLOWED_FRAMES: u32 = 6;

        if self.0 <= ALWAYS_ALLOWED_FRAMES * DEFAULT_FRAME_BYTES {
            MAX_FRAME_BYTES
        } else {
            DEFAULT_FRAME_BYTES
        }
    }
}

const MIN_WINDOW_BYTES: usize = 64 * 1024;

/// h2 0.4 charges `256 - len` bytes for each buffered DATA frame shorter than 256 bytes, and closes
/// the connection when the charges exceed half the connection window.
const MAX_FRAME_CHARGE_BYTES: u32 = 256;

/// The ratio of the connection window to a stream's. The smallest node stream frame has 20 bytes,
/// and is charged 11.8 times its size. The connection window must be twice the charges.
const CONNECTION_WINDOW_FACTOR: u32 = 24;

/// The HTTP/2 receive windows of a connection and of each of its streams.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Window(u32);

impl Window {
    /// The default for node streams, where all calls share one HTTP/2 stream. It fills 1 Gbit/s at
    /// a round trip of 100 ms.
    pub(crate) const NODE_STREAM: Self = Self(20 << 20);

    /// The default for replies over plain gRPC, where each call has its own stream.
    ///
    /// The application may read these slowly. h2 0.4 sends WINDOW_UPDATE only after a third of the
    /// window is consumed, so a larger window would make a slow reader look stalled to the server.
    pub(crate) const PER_CALL: Self = Self(2 << 20);

    pub(crate) const MAX: Self = Self(1 << 30);

    /// Creates a stream window of `bytes`, clamped to between 64 KiB and 1 GiB.
    pub(crate) fn new(bytes: usize) -> Self {
        Self(bytes.clamp(MIN_WINDOW_BYTES, Self::MAX.0 as usize) as u32)
    }

    pub(crate) fn stream(self) -> u32 {
        self.0
    }

    /// Returns a connection window that lets a stream fill its own window with small messages.
    pub(crate) fn connection(self) -> u32 {
        self.0
            .saturating_mul(CONNECTION_WINDOW_FACTOR)
            .min(i32::MAX as u32)
    }

    /// Returns the number of frames whose charges always fit.
    pub(crate) fn max_small_frames(self) -> u32 {
        let max_charges = self.connection() / 2;
        max_charges / MAX_FRAME_CHARGE_BYTES
    }
}
