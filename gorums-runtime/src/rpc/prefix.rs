//! The length prefix of a gRPC message.

/// The size of the prefix: a compression flag and a big-endian 32-bit length.
pub(crate) const PREFIX_BYTES: usize = 5;

/// Returns the prefix of a message of `len` bytes, which must fit in a `u32`.
#[inline]
pub(crate) fn encode_prefix(is_compressed: bool, len: usize) -> [u8; PREFIX_BYTES] {
    let [a, b, c, d] = (len as u32).to_be_bytes();
    [is_compressed.into(), a, b, c, d]
}

/// Returns the compression flag and the message length, or `None` if `bytes` is shorter than a
/// prefix.
#[inline]
pub(crate) fn decode_prefix(bytes: &[u8]) -> Option<(u8, usize)> {
    let [flag, len @ ..] = *bytes.first_chunk::<PREFIX_BYTES>()?;
    Some((flag, u32::from_be_bytes(len) as usize))
}

/// A position in a stream of length-prefixed messages.
#[derive(Debug, Default)]
pub(crate) struct MessageTracker {
    /// The start of the next prefix, of which `prefix_len` bytes have arrived.
    prefix: [u8; PREFIX_BYTES],
    prefix_len: usize,
    /// The bytes that are missing from the current message.
    remaining: usize,
}

impl MessageTracker {
    /// Moves past `bytes`, which may start and end anywhere in a message.
    pub(crate) fn advance(&mut self, mut bytes: &[u8]) {
        while let [first, rest @ ..] = bytes {
            if self.remaining > 0 {
                let len = self.remaining.min(bytes.len());
                self.remaining -= len;
                bytes = &bytes[len..];
                continue;
            }

            self.prefix[self.prefix_len] = *first;
            self.prefix_len += 1;
            bytes = rest;

            if let Some((_, len)) = decode_prefix(&self.prefix[..self.prefix_len]) {
                self.prefix_len = 0;
                self.remaining = len;
            }
        }
    }

    /// Returns whether a message has started but not ended.
    pub(crate) fn is_inside_message(&self) -> bool {
        self.prefix_len > 0 || self.remaining > 0
    }
}
