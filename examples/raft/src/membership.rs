//! Membership changes by joint consensus (section 6).
//!
//! The leader appends "C_old,new", whose quorums are a majority of the old members and one of the
//! new ones. Once it is committed, the leader appends "C_new". A server uses the latest
//! configuration in its log, committed or not.

use gorums_runtime::{Manager, NodeId};

use crate::configuration::Members;
use crate::flaw::Flaw;
use crate::output::Ticket;
use crate::proto::client_response::Outcome;
use crate::proto::entry::Payload;
use crate::proto::{Configuration, Refusal};
use crate::raft::{Raft, Role};

impl Raft {
    /// Starts a membership change, unless one is in progress.
    pub(crate) fn change_members(&mut self, ticket: Ticket, next: Configuration) {
        let addresses = next.members.iter();
        let addresses = addresses.map(|member| (NodeId::new(member.id), &member.address));
        let is_malformed = next.members.is_empty()
            || !next.next.is_empty()
            || Manager::check_nodes(addresses).is_err();
        if is_malformed {
            self.answer(ticket, Outcome::Refusal(Refusal::Malformed.into()));
            return;
        }

        let (index, members) = self.log.configuration();
        // Until its first entry commits, a leader does not know which configuration is committed.
        let is_settled = matches!(&self.role, Role::Leader(leader)
            if self.commit_index >= leader.first_index.max(*index) && !members.is_joint());
        if !is_settled {
            self.answer(ticket, Outcome::Refusal(Refusal::ChangeUnderWay.into()));
            return;
        }

        // A single server accepts entries that it could not send to a follower.
        let next = Members::from(next);
        let gains_followers = self.peers().is_empty() && next.ids() != members.ids();
        if gains_followers && !self.log.from(0).all(|entry| self.can_send(entry)) {
            self.answer(ticket, Outcome::Refusal(Refusal::Malformed.into()));
            return;
        }

        if self.flaw == Some(Flaw::NoJointConfiguration) {
            self.propose(ticket, Payload::Configuration((&next).into()));
            return;
        }

        let joint = members.joint_with(next);
        self.propose(ticket, Payload::Configuration((&joint).into()));
    }

    /// Continues a change once its joint configuration is committed. A leader that is no longer a
    /// member steps down.
    pub(crate) fn complete_change(&mut self) {
        let (index, members) = self.log.configuration();
        let index = *index;
        if index > self.commit_index || !self.is_leader() {
            return;
        }
        if let Some(next) = members.next() {
            let next = self.append(Some(Payload::Configuration((&next).into())));
            if let Role::Leader(leader) = &mut self.role
                && let Some(ticket) = leader.proposed.remove(&index)
            {
                leader.proposed.insert(next, ticket);
            }
        } else if !members.contains(self.id) {
            self.become_follower(self.term, None);
        }
    }

    /// Switches the leader to the latest configuration in its log, and starts replicating to new
    /// members at index `next`.
    pub(crate) fn members_changed(&mut self, next: u64) {
        let peers: Vec<NodeId> = self.peers();
        let quorums = self.members().quorums_with(self.flaw);
        if let Role::Leader(leader) = &mut self.role {
            leader.change_members(&peers, quorums, next);
        }
    }
}
