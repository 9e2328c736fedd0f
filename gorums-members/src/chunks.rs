//! Sends the pairs of a page in small chunks, so that no limit on a message's size can stop a copy.

use std::mem;

use gorums_runtime::prost::Message;
use gorums_runtime::tonic::Status;

use crate::proto::{Chunk, Pairs};

/// With its header, a chunk fits wherever the largest view does.
const CHUNK_BYTES: usize = 8000;

const MAX_MESSAGE_BYTES: usize = 1 << 30;

/// Returns the chunks of `pairs`. There is at least one.
pub(crate) fn split(pairs: &Pairs) -> impl Iterator<Item = Chunk> + Send + use<> {
    let encoded = pairs.encode_to_vec();
    let count = encoded.len().div_ceil(CHUNK_BYTES).max(1);

    (0..count).map(move |index| {
        let rest = &encoded[index * CHUNK_BYTES..];
        Chunk {
            data: rest[..rest.len().min(CHUNK_BYTES)].to_vec(),
            is_last: index + 1 == count,
        }
    })
}

/// The chunks that have arrived so far.
#[derive(Debug, Default)]
pub(crate) struct Received(Vec<u8>);

impl Received {
    /// Adds the next `chunk`, and returns the message if that completes it.
    pub(crate) fn push(&mut self, chunk: &Chunk) -> Result<Option<Pairs>, Status> {
        if self.0.len() + chunk.data.len() > MAX_MESSAGE_BYTES {
            return Err(Status::out_of_range(format!(
                "a page of a copy may have {MAX_MESSAGE_BYTES} bytes; use smaller states"
            )));
        }

        self.0.extend_from_slice(&chunk.data);
        if !chunk.is_last {
            return Ok(None);
        }

        let pairs = Pairs::decode(mem::take(&mut self.0).as_slice());
        let malformed = |error| Status::invalid_argument(format!("a page is malformed: {error}"));
        pairs.map(Some).map_err(malformed)
    }
}

/// Returns the error for a stream that has ended without its last chunk.
pub(crate) fn truncated() -> Status {
    Status::unavailable("a page has ended before its last chunk")
}
