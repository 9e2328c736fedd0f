//! Linearizable reads that bypass the log (dissertation, section 6.4).
//!
//! A read returns once a later heartbeat round has confirmed the server's leadership and all
//! entries committed before the read are applied. Reads that arrive during a round share the next
//! one.

use gorums_runtime::NodeId;

use crate::flaw::Flaw;
use crate::output::Ticket;
use crate::proto::Queried;
use crate::proto::client_response::Outcome;
use crate::raft::{Raft, Role};

/// A pending read.
#[derive(Debug)]
pub(crate) struct Read {
    pub(crate) ticket: Ticket,
    key: String,
    /// "readIndex": the index that must be applied first.
    index: u64,
    /// A quorum has to answer this request of the leader, or later ones.
    sequence: u64,
}

impl Raft {
    /// Handles a client's read.
    pub(crate) fn query(&mut self, ticket: Ticket, key: String) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };

        let mut sequence = leader.sequence + 1;
        if self.flaw == Some(Flaw::ReadWithoutRound) {
            sequence = 0;
        }

        leader.reads.push_back(Read {
            ticket,
            key,
            // Entries committed in earlier terms precede this term's first entry.
            index: self.commit_index.max(leader.first_index),
            sequence,
        });
        self.advance_reads();
    }

    /// Records a member's reply to a request of the current term.
    pub(crate) fn confirm(&mut self, member: NodeId, sequence: u64) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        leader.confirmed.acknowledge(&self.id, leader.sequence);
        leader.confirmed.acknowledge(&member, sequence);
        self.advance_reads();
    }

    /// Answers ready reads, and starts a heartbeat round if one is needed and none is in progress.
    fn advance_reads(&mut self) {
        self.answer_reads();
        if let Role::Leader(leader) = &self.role
            && let confirmed = leader.confirmed.committed()
            && confirmed >= leader.round
            && let Some(last) = leader.reads.back()
            && last.sequence > confirmed
        {
            self.heartbeat();
        }
    }

    /// Answers the reads that are ready.
    pub(crate) fn answer_reads(&mut self) {
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let confirmed = leader.confirmed.committed();
        while let Some(read) = leader.reads.front()
            && read.sequence <= confirmed
            && read.index <= self.commit_index
        {
            let value = self.machine.get(&read.key).map(str::to_owned);
            let outcome = Outcome::Queried(Queried { value });
            self.output.answers.push((read.ticket, outcome));
            leader.reads.pop_front();
        }
    }
}
