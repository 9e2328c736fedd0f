//! Committing and applying entries (sections 5.3 and 5.4.2).

use gorums_runtime::prost::Message;
use gorums_runtime::{NodeId, facts};

use crate::flaw::Flaw;
use crate::proto::client_response::Outcome;
use crate::raft::{Raft, Role};
use crate::state_machine::Applied;

/// The distance between the indices at which a simulation compares the state machines, which may be
/// large.
const COMPARISON_INTERVAL: u64 = 16;

impl Raft {
    /// Records that a member's log is durable and matches the leader's up to `index`. Commits up to
    /// the highest entry stored on a quorum, but only if it is from the current term: an older
    /// entry can be overwritten even when a majority stores it (figure 8).
    pub(crate) fn acknowledge(&mut self, member: NodeId, index: u64) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let acknowledged = leader.acknowledged.acknowledge(&member, index);

        let mut is_own_term = self.log.term(acknowledged) == Some(self.term);
        if self.flaw == Some(Flaw::OldTermCounted) {
            is_own_term = true;
        }
        if is_own_term {
            self.commit_to(acknowledged);
        }
    }

    /// Applies entries up to `index` or the end of the log.
    pub(crate) fn commit_to(&mut self, index: u64) {
        while self.commit_index < index
            && let Some(entry) = self.log.get(self.commit_index + 1)
        {
            if let Some(draft) = &mut self.draft {
                draft.before_apply(&self.machine, entry);
            }
            self.applied_bytes += entry.encoded_len();
            let applied = self.machine.apply(entry);
            // The State Machine Safety property (figure 3).
            facts::agree(
                "committed",
                entry.index,
                format_args!("term {}", entry.term),
            );
            if entry.index.is_multiple_of(COMPARISON_INTERVAL) {
                facts::agree("state", entry.index, &self.machine);
            }
            self.commit_index += 1;
            self.answer_proposal(applied);
        }
        self.complete_change();
        self.answer_reads();
        self.compact();
    }

    /// Answers the client waiting for the entry just committed. A membership change is answered
    /// only when it completes.
    fn answer_proposal(&mut self, applied: Applied) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        if self.log.configuration_at(self.commit_index).is_joint() && applied == Applied::Nothing {
            return;
        }
        if let Some(ticket) = leader.proposed.remove(&self.commit_index) {
            let outcome = match applied {
                Applied::Registered(client_id) => Outcome::ClientId(client_id),
                Applied::Changed(changed) => Outcome::Changed(changed),
                Applied::Refused(refusal) => Outcome::Refusal(refusal.into()),
                Applied::Nothing => Outcome::MembersChanged(()),
            };
            self.answer(ticket, outcome);
        }
    }
}
