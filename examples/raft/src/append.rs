//! AppendEntries at a follower (section 5.3).

use gorums_runtime::{NodeId, facts};

use crate::log::EntryId;
use crate::output::Write;
use crate::proto::{AppendEntriesRequest, AppendEntriesResponse, Entry};
use crate::raft::{Raft, Violation};

impl Raft {
    /// Handles AppendEntries. The reply must not be sent until all writes are durable.
    ///
    /// # Errors
    ///
    /// See [`Violation`].
    pub fn on_append_entries(
        &mut self,
        from: NodeId,
        request: AppendEntriesRequest,
    ) -> Result<AppendEntriesResponse, Violation> {
        check_entries(&request)?;
        if !self.follow(from, request.term)? {
            return Ok(AppendEntriesResponse {
                term: self.term,
                ..AppendEntriesResponse::default()
            });
        }
        let prev = request.prev_log_index;
        let last_new = prev + request.entries.len() as u64;
        // Committed entries match the leader's log, even if this server has compacted them.
        let is_equal =
            prev <= self.commit_index || self.log.term(prev) == Some(request.prev_log_term);
        let place = if is_equal {
            for entry in request.entries {
                self.accept(entry)?;
            }
            self.commit_to(request.leader_commit.min(last_new));
            EntryId {
                index: last_new,
                term: 0,
            }
        } else {
            self.log.last_possible(prev, request.prev_log_term)
        };
        Ok(AppendEntriesResponse {
            term: request.term,
            success: is_equal,
            index: place.index,
            index_term: place.term,
        })
    }

    /// Appends an entry unless it is already present. Removes entries that conflict with it.
    fn accept(&mut self, entry: Entry) -> Result<(), Violation> {
        if entry.index <= self.log.start().index || self.log.term(entry.index) == Some(entry.term) {
            return Ok(());
        }
        if entry.index <= self.commit_index {
            return Err(Violation::CommittedConflict(entry.index));
        }
        let last = self.log.last().index;
        if entry.index <= last {
            facts::note(format_args!("discards entries {} to {last}", entry.index));
            self.log.truncate(entry.index);
            for index in entry.index + 1..=last {
                self.write(Write::Remove(index));
            }
        }
        self.write(Write::Entry(entry.clone()));
        self.log.append(entry);
        Ok(())
    }
}

/// Checks that indices are consecutive, terms never decrease, and payloads are known.
fn check_entries(request: &AppendEntriesRequest) -> Result<(), Violation> {
    let mut prev = (request.prev_log_index, request.prev_log_term);
    for entry in &request.entries {
        let next = prev.0.checked_add(1);
        if next != Some(entry.index) || entry.term < prev.1 {
            return Err(Violation::EntriesOutOfOrder);
        }
        // prost decodes an unknown payload as none, but only a term's first entry is a no-op. To
        // store the entry would lose its payload, and this server's map would diverge.
        if entry.payload.is_none() && entry.term == prev.1 {
            return Err(Violation::UnknownPayload(entry.index));
        }
        prev = (entry.index, entry.term);
    }
    if prev.1 <= request.term {
        Ok(())
    } else {
        Err(Violation::EntriesOutOfOrder)
    }
}
