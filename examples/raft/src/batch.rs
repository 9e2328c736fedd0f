//! The size of AppendEntries requests. A request that the network refuses would be sent again and
//! again, and block all later entries.

use gorums_runtime::prost::{Message, length_delimiter_len};

use crate::proto::{AppendEntriesRequest, Entry};
use crate::raft::Raft;

const FIELD_TAG_BYTES: usize = 1;

impl Raft {
    /// Returns whether a request with only `entry` fits in a message.
    pub(crate) fn can_send(&self, entry: &Entry) -> bool {
        let request = AppendEntriesRequest {
            term: self.term,
            prev_log_index: entry.index - 1,
            prev_log_term: entry.term,
            entries: Vec::new(),
            leader_commit: entry.index - 1,
        };
        request.encoded_len() + field_bytes(entry) <= self.max_message_bytes
    }
}

impl AppendEntriesRequest {
    /// Adds the first of `entries`, and then more until the next would exceed a limit.
    pub(crate) fn fill<'a>(
        &mut self,
        entries: impl Iterator<Item = &'a Entry>,
        batch_bytes: usize,
        max_message_bytes: usize,
    ) {
        let max_bytes = batch_bytes.min(max_message_bytes);
        let mut bytes = self.encoded_len();
        for entry in entries {
            let grown = bytes + field_bytes(entry);
            if grown > max_bytes && !self.entries.is_empty() {
                break;
            }
            bytes = grown;
            self.entries.push(entry.clone());
        }

        // The term and the commit index may take more bytes than when `can_send` checked the entry.
        // A zero takes none, and heartbeats carry the commit index too.
        if bytes > max_message_bytes {
            self.leader_commit = 0;
        }
    }
}

/// Returns the bytes that `entry` adds to a request.
fn field_bytes(entry: &Entry) -> usize {
    let bytes = entry.encoded_len();
    FIELD_TAG_BYTES + length_delimiter_len(bytes) + bytes
}
