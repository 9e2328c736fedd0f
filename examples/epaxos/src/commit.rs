//! Commit: the replicas learn the chosen value (figure 2 of the paper).

use crate::flaw::Flaw;
use crate::instance::InstanceId;
use crate::record::{Record, Status, Value, Vote, Write};
use crate::replica::{Refusal, Replica};

/// The Commit message, which announces an instance's chosen value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Commit {
    /// The instance.
    pub instance: InstanceId,
    /// The commands, with their final attributes.
    pub value: Value,
}

impl Replica {
    /// Records the chosen value. Returns `None` if it was already known. If the write is lost, the
    /// replica learns the value again.
    pub fn on_commit(&mut self, message: Commit) -> Option<Write> {
        let Commit { instance, value } = message;
        if self.committed(instance).is_some() {
            return None;
        }
        let record = self.record(instance).cloned();
        let bal = record.unwrap_or_else(|| Record::unseen(instance)).bal;
        self.vote(instance, bal, Status::Committed, value)
    }

    /// Commits the value that this replica proposed, after a fast quorum has pre-accepted it.
    ///
    /// The replica must still be in the default ballot, because a recovery that has queried it has
    /// ruled out the fast path. For the same reason, the write must be durable before the commit is
    /// announced or executed locally.
    ///
    /// # Errors
    ///
    /// If the replica has joined another ballot.
    pub fn commit_fast(
        &mut self,
        instance: InstanceId,
    ) -> Result<(Commit, Option<Write>), Refusal> {
        let unseen = Record::unseen(instance);
        let record = self.record(instance).unwrap_or(&unseen);
        let mut still_leads = record.bal.is_default();
        if self.flaw == Some(Flaw::FastUnchecked) {
            still_leads = true;
        }

        match &record.vote {
            Some(Vote {
                status: Status::PreAccepted { .. },
                value,
                ..
            }) if still_leads => {
                let value = value.clone();
                let write = self.vote(instance, record.bal, Status::Committed, value.clone());
                if self.flaw == Some(Flaw::FastVolatile) {
                    return Ok((Commit { instance, value }, None));
                }
                Ok((Commit { instance, value }, write))
            }
            _ => Err(Refusal::Joined(record.bal)),
        }
    }
}
