//! HTTP/2 frame and window sizes, and GOAWAY detection.

/// The most bytes in one frame of HTTP/2, which servers and clients announce to each other. Each frame is written by
/// itself. With HTTP/2's default of 16 KiB, `bench/` makes a sixth fewer calls of 1 KiB per second (64 in flight).
pub(crate) const MAX_FRAME: u32 = 128 * 1024;

/// How many bytes a connection has to accept before they are read, so that a stream whose window has `stream` bytes holds
/// back whoever sends many small messages.
///
/// h2 counts an unread frame of less than 256 bytes by what it has less, and closes the connection when these counts exceed
/// half of the connection's window. A frame of 20 bytes, the smallest that node streams have, counts 11.8 times its bytes.
pub(crate) const fn unread(stream: u32) -> u32 {
    24 * stream
}

/// The length of a frame's head: its own length in three bytes, its type, its flags, and its stream.
const HEAD: usize = 9;

/// The type of a frame by which one end says that the connection takes no further requests.
const GO_AWAY: u8 = 7;

/// Finds out when one end of a connection retires it. HTTP/2 itself tells nobody who waits on a stream.
#[derive(Debug, Default)]
pub(crate) struct Frames {
    /// The beginning of a head, of which the rest has not passed yet.
    head: [u8; HEAD],
    passed: usize,
    /// How many bytes of the present frame follow.
    left: usize,
}

impl Frames {
    /// Notes that `bytes` have passed. Returns whether the connection retires by them.
    #[inline]
    pub(crate) fn pass(&mut self, mut bytes: &[u8]) -> bool {
        let mut retires = false;
        while !bytes.is_empty() {
            let skipped = self.left.min(bytes.len());
            self.left -= skipped;
            bytes = &bytes[skipped..];
            let taken = (HEAD - self.passed).min(bytes.len());
            self.head[self.passed..][..taken].copy_from_slice(&bytes[..taken]);
            self.passed += taken;
            bytes = &bytes[taken..];
            if self.passed == HEAD {
                let [a, b, c, kind, ..] = self.head;
                self.left = u32::from_be_bytes([0, a, b, c]) as usize;
                self.passed = 0;
                retires |= kind == GO_AWAY;
            }
        }
        retires
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connection_retires_by_one_kind_of_frame_however_the_bytes_are_cut() {
        let data = b"\0\0\x09\0\0\0\0\0\x01\0\0\x08\x07\0\0\0\0\0";
        let settings = b"\0\0\0\x04\x01\0\0\0\0";
        let go_away = b"\0\0\x08\x07\0\0\0\0\0\0\0\0\x01\0\0\0\0";
        let all = [&data[..], settings, go_away, settings].concat();
        for length in 1..=all.len() {
            let mut frames = Frames::default();
            let retired = all.chunks(length).map(|bytes| frames.pass(bytes));
            let retired: Vec<_> = retired.collect();
            assert_eq!(retired.iter().filter(|retires| **retires).count(), 1);
            let at = (data.len() + settings.len() + HEAD - 1) / length;
            assert!(retired[at], "in pieces of {length}");
        }
    }
}
