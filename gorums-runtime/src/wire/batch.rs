//! The messages that a send queue passes to HTTP/2 at once.

use bytes::Bytes;
use tokio::sync::oneshot;

use crate::rpc::{PREFIX_BYTES, SendResult, decode_prefix, encode_prefix};

/// The limit on a batch, unless a single message is larger. Without batching, h2 would flush each
/// message separately.
pub(crate) const MAX_BATCH_BYTES: usize = 64 * 1024;

/// The capacity that the bookkeeping of messages keeps when it becomes empty.
pub(super) const MAX_RETAINED_ENTRIES: usize = 1024;

/// The protobuf tag of the padding field.
const PADDING_TAG: u32 = 15;

/// Messages that are sent together.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    pub(super) chunks: Vec<Bytes>,
    pub(super) notifiers: Vec<oneshot::Sender<SendResult>>,
    /// The credit that the messages use. Control messages use none.
    pub(super) cost: usize,
    /// The size to which the batch is padded.
    min_bytes: usize,
}

impl Batch {
    pub(super) fn add_control(&mut self, messages: Bytes) {
        self.chunks.push(messages);
    }

    /// Returns the size of the messages.
    #[inline]
    pub(crate) fn bytes(&self) -> usize {
        self.chunks.iter().map(Bytes::len).sum()
    }

    /// Returns the number of one-way messages.
    #[inline]
    pub(crate) fn one_way(&self) -> usize {
        self.notifiers.len()
    }

    /// Returns the credit that the requests use.
    #[inline]
    pub(crate) fn cost(&self) -> usize {
        self.cost
    }

    /// Requests that the last message be padded until the batch has at least `min_bytes`.
    pub(crate) fn pad(&mut self, min_bytes: usize) {
        self.min_bytes = min_bytes;
    }

    /// Completes the notifiers, empties the batch and returns its bytes.
    pub(crate) fn send(&mut self) -> Bytes {
        for notifier in self.notifiers.drain(..) {
            // The caller may have stopped waiting.
            let _ = notifier.send(Ok(()));
        }
        self.notifiers.shrink_to(MAX_RETAINED_ENTRIES);

        let bytes = match &self.chunks[..] {
            [_] => self.chunks.pop().unwrap_or_default(),
            chunks => chunks.concat().into(),
        };
        self.chunks.clear();
        self.cost = 0;

        let min_bytes = std::mem::take(&mut self.min_bytes);
        if bytes.len() < min_bytes && !bytes.is_empty() {
            return padded(&bytes, min_bytes);
        }
        bytes
    }
}

/// Pads `bytes` to at least `min_bytes` by adding an unknown field, which receivers skip, to the
/// last message.
#[cold]
pub(super) fn padded(bytes: &[u8], min_bytes: usize) -> Bytes {
    let mut last_start = 0;
    let len = loop {
        let Some((_, len)) = decode_prefix(&bytes[last_start..]) else {
            return Bytes::copy_from_slice(bytes);
        };
        let next_start = last_start + PREFIX_BYTES + len;
        if next_start >= bytes.len() {
            break len;
        }
        last_start = next_start;
    };

    let padding = vec![0; min_bytes - bytes.len()];
    let mut field = Vec::with_capacity(padding.len() + PREFIX_BYTES);
    prost::encoding::bytes::encode(PADDING_TAG, &padding, &mut field);

    let mut padded = [bytes, &field].concat();
    padded[last_start..last_start + PREFIX_BYTES]
        .copy_from_slice(&encode_prefix(false, len + field.len()));
    padded.into()
}
