//! Reads and decodes requests.

mod assembler;
mod decode;
mod memory;
mod read_ahead;
mod relay;
mod streaming;

pub(crate) use assembler::{Assembler, encoding_of};
pub(crate) use decode::{decode_request, panicked_before_handler, undecodable};
pub(crate) use memory::{CallMemory, MemoryQueues};
pub(crate) use read_ahead::ReadAhead;
pub(crate) use streaming::RequestStream;
