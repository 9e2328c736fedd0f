//! Reads and decodes requests.

mod assembler;
mod decode;
mod memory;
mod streaming;

pub(crate) use assembler::Assembler;
pub(crate) use decode::{decode, decode_catching_panic, panicked_before_handler};
pub(crate) use memory::{CallMemory, MemoryQueues};
pub(crate) use streaming::{ReadAhead, RequestStream};
