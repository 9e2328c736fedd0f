//! Reads and decodes requests.

mod decode;
mod gate;
mod streaming;

pub(crate) use decode::{decode, decode_catching_panic, panicked_before_handler};
pub(crate) use gate::{CallMemory, Gate, MemoryQueue};
pub(crate) use streaming::{ReadAhead, RequestStream};
