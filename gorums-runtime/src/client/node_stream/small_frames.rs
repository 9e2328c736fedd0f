//! Decides when to pad small DATA frames, so that h2 at the node does not close the connection.

/// h2 0.4 charges `256 - len` bytes for each buffered DATA frame shorter than 256 bytes, and closes
/// the connection when the total is too high.
pub(super) const SMALL_FRAME_BYTES: usize = 256;

/// The limit on that charge for unacknowledged frames. Beyond it, frames are padded, so that flow
/// control stops the client first. With the smallest server window, h2 closes the connection at 512
/// KiB.
const MAX_OVERHEAD_BYTES: u64 = 128 * 1024;

/// Running totals of h2's charge for the small frames of one stream, in bytes.
#[derive(Debug, Default)]
pub(super) struct SmallFrames {
    /// The charge for all frames that were sent.
    overhead: u64,
    /// The part of `overhead` whose frames the node is known to have read.
    read: u64,
}

impl SmallFrames {
    /// Records a DATA frame of `bytes` bytes. Returns `true` if it must be padded.
    #[inline]
    pub(super) fn add_frame(&mut self, bytes: usize) -> bool {
        if !(1..SMALL_FRAME_BYTES).contains(&bytes) {
            return false;
        }
        if self.overhead - self.read >= MAX_OVERHEAD_BYTES {
            return true;
        }

        self.overhead += (SMALL_FRAME_BYTES - bytes) as u64;
        false
    }

    #[inline]
    pub(super) fn overhead(&self) -> u64 {
        self.overhead
    }

    /// Records that the node has read all frames up to an earlier [`overhead`](Self::overhead).
    #[inline]
    pub(super) fn mark_read(&mut self, overhead: u64) {
        self.read = overhead;
    }

    #[inline]
    pub(super) fn has_unread(&self) -> bool {
        self.overhead != self.read
    }
}
