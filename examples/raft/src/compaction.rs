//! Log compaction (section 7), in slices that are short enough not to delay heartbeats.
//!
//! The applied entries in the log take about half as many bytes as the snapshot. Older ones are
//! discarded, and a new snapshot is due when the old one does not cover them. The cost per write
//! therefore does not depend on the size of the state (dissertation, section 5.1.2).

use std::collections::BTreeSet;
use std::sync::Arc;

use gorums_runtime::prost::Message;

use crate::addresses::INITIAL_MEMBERS_MARK;
use crate::output::Write;
use crate::proto::entry::Payload;
use crate::proto::{Entry, Pair, Snapshot, State};
use crate::raft::Raft;
use crate::state_machine::StateMachine;

/// The bytes of the state that are saved for each byte of applied entries. A fixed amount for each
/// step would add up to a long pause at a leader, which takes a step for each client.
const SAVED_BYTES_PER_APPLIED_BYTE: usize = 8;

impl Raft {
    /// Does the next slice of work on the snapshot and the log, if any is due.
    pub(crate) fn compact(&mut self) {
        let start = self.log.start().index;
        let applied = self.commit_index.saturating_sub(start);
        let min_entries = self.options.compact_after.max(1);
        let snapshot_bytes = self
            .snapshot
            .as_ref()
            .map_or(0, |snapshot| snapshot.data.len());
        if applied < min_entries || self.applied_bytes < snapshot_bytes / 2 {
            return;
        }
        let through = start + applied.div_ceil(2).min(min_entries);
        if self.snapshot_index() < through {
            self.continue_snapshot();
        }
        // Entries are discarded at most twice as fast as they are applied.
        let is_due = self.commit_index - self.discarded_at >= min_entries / 2;
        if is_due && self.snapshot_index() >= through {
            self.discarded_at = self.commit_index;
            self.applied_bytes -= self.log.bytes_through(through);
            for index in self.log.discard(through) {
                self.write(Write::Remove(index));
            }
            self.write(Write::Start(self.log.start()));
        }
    }

    /// Saves the next slice of the state, and replaces the snapshot after the last one.
    fn continue_snapshot(&mut self) {
        let mut draft = self.draft.take().unwrap_or_else(|| {
            let mut data = Vec::new();
            if self.log.has_initial_members_at(self.commit_index) {
                data.extend(INITIAL_MEMBERS_MARK);
            }
            data.extend(self.machine.save_sessions());

            let snapshot = Snapshot {
                last_included_index: self.commit_index,
                last_included_term: self.log.term(self.commit_index).unwrap_or_default(),
                configuration: Some(self.log.configuration_at(self.commit_index).into()),
                data,
            };
            Draft::new(snapshot, self.options.batch_bytes)
        });
        if draft.save_slice(&self.machine) {
            let snapshot = Arc::new(draft.snapshot);
            self.write(Write::Snapshot(Arc::clone(&snapshot)));
            self.snapshot = Some(snapshot);
        } else {
            self.draft = Some(draft);
        }
    }
}

/// An incomplete snapshot of a map that keeps changing.
///
/// It saves the pairs in order, except that a pair is saved at once if it is about to change.
#[derive(Debug)]
pub(crate) struct Draft {
    snapshot: Snapshot,
    /// The size that the data should have by now.
    target_bytes: usize,
    /// All smaller keys are saved.
    next_key: String,
    /// The other keys that are saved, or that the snapshot lacks.
    preserved: BTreeSet<String>,
}

impl Draft {
    fn new(snapshot: Snapshot, first_slice_bytes: usize) -> Self {
        Self {
            target_bytes: snapshot.data.len().saturating_add(first_slice_bytes),
            snapshot,
            next_key: String::new(),
            preserved: BTreeSet::new(),
        }
    }

    /// Saves the pair that `entry` is about to change, and enlarges the next slice.
    pub(crate) fn before_apply(&mut self, machine: &StateMachine, entry: &Entry) {
        self.target_bytes += SAVED_BYTES_PER_APPLIED_BYTE * entry.encoded_len();
        if let Some(Payload::Command(command)) = &entry.payload
            && command.key >= self.next_key
            && self.preserved.insert(command.key.clone())
            && let Some(value) = machine.get(&command.key)
        {
            self.save(&command.key, value);
        }
    }

    /// Saves the pairs that are due. Returns whether the snapshot is complete.
    fn save_slice(&mut self, machine: &StateMachine) -> bool {
        for (key, value) in machine.pairs_from(self.next_key.clone()) {
            if self.snapshot.data.len() > self.target_bytes {
                self.next_key.clone_from(key);
                return false;
            }
            if !self.preserved.remove(key) {
                self.save(key, value);
            }
        }
        true
    }

    /// Appends a state of one pair. Protobuf decodes concatenated messages as their union.
    fn save(&mut self, key: &str, value: &str) {
        let (key, value) = (key.to_owned(), value.to_owned());
        let state = State {
            pairs: vec![Pair { key, value }],
            sessions: Vec::new(),
        };
        state
            .encode(&mut self.snapshot.data)
            .expect("a vector grows");
    }
}
