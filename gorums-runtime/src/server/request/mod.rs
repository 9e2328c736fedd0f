//! Reads and decodes requests.

mod decode;
mod streaming;

pub(crate) use decode::{decode, decode_at_once, panicked_at_once};
pub(crate) use streaming::{ReadAhead, Requests};
