//! The length prefix of a gRPC message.

/// The size of the prefix: a compression flag and a big-endian 32-bit length.
pub(crate) const PREFIX_BYTES: usize = 5;

/// Returns the prefix of a message of `len` bytes, which must fit in a `u32`.
#[inline]
pub(crate) fn encode_prefix(is_compressed: bool, len: usize) -> [u8; PREFIX_BYTES] {
    let [a, b, c, d] = (len as u32).to_be_bytes();
    [is_compressed.into(), a, b, c, d]
}

/// Returns the compression flag and the message length, or `None` if `bytes` is shorter than a prefix.
#[inline]
pub(crate) fn decode_prefix(bytes: &[u8]) -> Option<(u8, usize)> {
    let [flag, len @ ..] = *bytes.first_chunk::<PREFIX_BYTES>()?;
    Some((flag, u32::from_be_bytes(len) as usize))
}
