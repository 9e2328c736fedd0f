//! Buffers for encoded messages and their payloads.

use std::cell::Cell;

use bytes::{Buf, Bytes};

/// The length of a message's prefix: a flag for compression, and the message's length in four bytes.
pub(super) const PREFIX: usize = 5;

/// An encoded message with gRPC's prefix, or memory for one.
///
/// Queues copy small messages and share large ones.
#[derive(Clone, Debug)]
pub(crate) enum Frame {
    Small(Scratch),
    Large(Bytes),
}

/// Memory for small messages. The next one of the same thread reuses it.
///
/// Calls and handlers create many and drop them at once. `bench/benches/instructions.rs` counts what an allocation for
/// each would cost.
#[derive(Clone, Debug, Default)]
pub(crate) struct Scratch(Vec<u8>);

thread_local! {
    static SPARE: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// Without a message, and without memory yet.
impl Default for Frame {
    fn default() -> Self {
        Self::Small(Scratch::default())
    }
}

impl Frame {
    /// The most bytes of a small message.
    pub(super) const SMALL: usize = 4 * 1024;

    /// Memory for a message that is sent at once.
    #[inline]
    pub(super) fn spare() -> Self {
        Self::Small(Scratch(spare()))
    }

    /// The frame of an encoded `message`, which was received.
    pub(crate) fn received(message: &[u8]) -> Self {
        let mut frame = Self::spare();
        frame.write(PREFIX + message.len(), |frame| {
            frame.push(0);
            // It was within the limit of gRPC.
            frame.extend_from_slice(&(message.len() as u32).to_be_bytes());
            frame.extend_from_slice(message);
        });
        frame
    }

    /// Replaces the message by one of `len` bytes, which `write` appends.
    #[inline]
    pub(super) fn write(&mut self, len: usize, write: impl FnOnce(&mut Vec<u8>)) {
        if len > Self::SMALL {
            let mut bytes = Vec::with_capacity(len);
            write(&mut bytes);
            *self = Self::Large(bytes.into());
            return;
        }
        if let Self::Large(_) = self {
            *self = Self::spare();
        }
        if let Self::Small(Scratch(bytes)) = self {
            if bytes.capacity() == 0 {
                *bytes = spare();
            }
            bytes.clear();
            bytes.reserve(Self::SMALL);
            write(bytes);
        }
    }

    /// Forgets the message.
    #[inline]
    pub(crate) fn clear(&mut self) {
        match self {
            Self::Small(Scratch(bytes)) => bytes.clear(),
            Self::Large(_) => *self = Self::default(),
        }
    }

    /// The same message in no more memory than it needs, for messages that have to wait.
    pub(crate) fn set_aside(self) -> Self {
        match self {
            // A copy has no spare capacity.
            Self::Small(scratch) if scratch.0.capacity() >= Self::SMALL => {
                Self::Small(scratch.clone())
            }
            frame => frame,
        }
    }

    /// The bytes as a shared handle.
    pub(super) fn share(&self) -> Bytes {
        match self {
            Self::Small(scratch) => Bytes::copy_from_slice(&scratch.0),
            Self::Large(bytes) => bytes.clone(),
        }
    }

    /// All of its bytes; none if there is no message.
    #[inline]
    pub(crate) fn as_slice(&self) -> &[u8] {
        match self {
            Self::Small(bytes) => &bytes.0,
            Self::Large(bytes) => bytes,
        }
    }
}

/// The memory that the thread has kept, or none.
fn spare() -> Vec<u8> {
    // The thread-local is gone while the thread ends.
    SPARE.try_with(Cell::take).unwrap_or_default()
}

impl Drop for Scratch {
    #[inline]
    fn drop(&mut self) {
        // Clones have no spare capacity, and are not worth keeping.
        if self.0.capacity() >= Frame::SMALL {
            let mut bytes = std::mem::take(&mut self.0);
            bytes.clear();
            let _ = SPARE.try_with(|spare| spare.set(bytes));
        }
    }
}

/// An encoded application message, which is decoded where it is.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Payload<'a> {
    bytes: &'a [u8],
    /// The buffer that it is a part of. Fields of bytes share it. `None` if they are copied.
    source: Option<&'a Bytes>,
}

impl<'a> Payload<'a> {
    /// A part of `source`.
    pub(crate) fn of(bytes: &'a [u8], source: &'a Bytes) -> Self {
        Self {
            bytes,
            source: Some(source),
        }
    }

    /// Another part of the same buffer.
    pub(super) fn beside(self, bytes: &'a [u8]) -> Self {
        Self { bytes, ..self }
    }

    /// All of `source`.
    pub(crate) fn whole(source: &'a Bytes) -> Self {
        Self::of(source, source)
    }

    /// Bytes of which the decoded message keeps copies.
    pub(crate) fn copied(bytes: &'a [u8]) -> Self {
        Self {
            bytes,
            source: None,
        }
    }

    /// Its bytes.
    pub(crate) fn bytes(&self) -> &'a [u8] {
        self.bytes
    }

    /// Its bytes as a shared handle to the buffer that they arrived in.
    pub(crate) fn share(&self) -> Bytes {
        self.part(self.bytes)
    }

    #[inline]
    fn part(&self, bytes: &[u8]) -> Bytes {
        match self.source {
            Some(source) => source.slice_ref(bytes),
            None => Bytes::copy_from_slice(bytes),
        }
    }
}

impl Buf for Payload<'_> {
    #[inline]
    fn remaining(&self) -> usize {
        self.bytes.len()
    }

    #[inline]
    fn chunk(&self) -> &[u8] {
        self.bytes
    }

    #[inline]
    fn advance(&mut self, count: usize) {
        self.bytes = &self.bytes[count..];
    }

    #[inline]
    fn copy_to_bytes(&mut self, len: usize) -> Bytes {
        let (part, rest) = self.bytes.split_at(len);
        self.bytes = rest;
        self.part(part)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn small() -> Frame {
        let mut frame = Frame::spare();
        frame.write(3, |bytes| bytes.extend_from_slice(b"abc"));
        frame
    }

    fn memory(frame: &Frame) -> (*const u8, usize) {
        match frame {
            Frame::Small(Scratch(bytes)) => (bytes.as_ptr(), bytes.capacity()),
            Frame::Large(bytes) => (bytes.as_ptr(), bytes.len()),
        }
    }

    #[test]
    fn a_small_message_lies_where_the_one_before_did() {
        let first = memory(&small());
        assert_eq!(memory(&small()), first);
    }

    #[test]
    fn a_small_message_that_waits_has_no_more_memory_than_it_needs() {
        let message = small();
        let spare = memory(&message);
        let waiting = message.set_aside();
        assert_eq!(waiting.as_slice(), b"abc");
        assert_eq!(memory(&waiting).1, 3);
        assert_eq!(memory(&small()), spare);
    }

    #[test]
    fn a_frame_has_the_message_that_was_written_last() {
        let mut frame = Frame::default();
        for len in [3, Frame::SMALL + 1, 5] {
            frame.write(len, |bytes| bytes.resize(len, 7));
            assert_eq!(frame.as_slice(), vec![7; len]);
        }
        frame.clear();
        assert!(frame.as_slice().is_empty());
    }
}
