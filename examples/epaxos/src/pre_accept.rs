//! Phase 1: the replicas update the attributes of commands (figure 2 of the paper).

use std::time::Duration;

use gorums_runtime::quorum::{Quorums, Verdict, Votes};
use gorums_runtime::{NodeId, Progress, Replies};

use crate::attributes::Attributes;
use crate::flaw::Flaw;
use crate::proposal::Proposal;
use crate::proto;
use crate::quorums::EPaxosQuorums;
use crate::record::{Status, Value, Write};
use crate::replica::{Refusal, Replica};

/// How long after the start of PreAccept the leader waits for a fast quorum.
const PATIENCE: Duration = Duration::from_millis(20);

impl Replica {
    /// Handles PreAccept: votes for the commands and returns their updated attributes.
    ///
    /// # Errors
    ///
    /// If the replica rejects the message.
    pub fn on_pre_accept(
        &mut self,
        message: Proposal,
    ) -> Result<(Attributes, Option<Write>), Refusal> {
        let Proposal {
            instance,
            ballot,
            value: Value {
                commands,
                attributes,
            },
        } = message;
        let record = self.may_vote(instance, ballot)?;
        if let Some(vote) = record.vote.filter(|vote| vote.vbal == ballot) {
            return match vote.status {
                // The message is a duplicate, or the leader's to itself. The vote stands as it is:
                // the leader may have committed it.
                Status::PreAccepted { .. } => Ok((vote.value.attributes, None)),
                // Accept has overtaken it.
                _ => Err(Refusal::Joined(ballot)),
            };
        }
        let value = self.constrained(commands, attributes.clone());
        let attributes_after = value.attributes.clone();
        let unchanged = value.attributes == attributes;
        let status = Status::PreAccepted { unchanged };
        let write = self.vote(instance, ballot, status, value);
        Ok((attributes_after, write))
    }
}

/// Decides PreAccept by counting its responses in an empty `tally`.
///
/// [`Phase1::Impossible`] is a result, because giving up would cancel the requests of the
/// stragglers.
pub(crate) fn pre_accept_qf(
    mut tally: PreAccepted<'_>,
    replies: &Replies<proto::Attributes>,
    progress: &mut Progress,
) -> Option<Phase1> {
    for (from, reply) in replies.iter() {
        let attributes = Attributes::try_from(reply.clone()).ok();
        tally.count(from, attributes.as_ref());
    }
    for node in progress.failed() {
        tally.count(node, None);
    }

    if let Some(decision) = tally.decision(false) {
        return Some(decision);
    }

    let slow = tally.decision(true)?;
    progress.done_waiting(PATIENCE).then_some(slow)
}

/// The leader's tally of PreAccept replies.
#[derive(Debug)]
pub struct PreAccepted<'a> {
    proposed: &'a Proposal,
    union: Attributes,
    replied: Votes<&'a Quorums<NodeId>>,
    /// A reply counts as yes if it has the attributes that the leader proposed.
    unchanged: Votes<&'a Quorums<NodeId>>,
    /// Whether replies are merged into `union`. Only a flaw turns this off.
    merges: bool,
}

/// The leader's next step after phase 1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Phase1 {
    /// Commit the value that was proposed: the fast path.
    Fast,
    /// Have a majority accept the commands with these attributes: the slow path.
    Slow(Attributes),
    /// Abort: no majority will reply.
    Impossible,
}

impl<'a> PreAccepted<'a> {
    /// Creates an empty tally.
    pub fn new(proposed: &'a Proposal, quorums: &'a EPaxosQuorums, flaw: Option<Flaw>) -> Self {
        let mut merges = true;
        if flaw == Some(Flaw::RepliesNotMerged) {
            merges = false;
        }

        Self {
            proposed,
            union: proposed.value.attributes.clone(),
            replied: Votes::new(&quorums.slow),
            unchanged: Votes::new(&quorums.fast),
            merges,
        }
    }

    /// Counts a replica's reply. `None` is a failure or a rejection.
    ///
    /// The fast path requires the default ballot and replies with exactly the attributes that the
    /// leader proposed. In the paper they need only be equal to each other, which suffices because
    /// it sends the PreAccepts to one fast quorum. Here they go to all; of three replicas, the two
    /// that survive the leader could then have different attributes, and would not know which ones
    /// the leader has committed.
    pub fn count(&mut self, from: NodeId, reply: Option<&Attributes>) {
        let Some(attributes) = reply else {
            self.replied.no(&from);
            self.unchanged.no(&from);
            return;
        };
        self.replied.yes(&from);
        if self.merges {
            self.union.merge(attributes);
        }
        let Proposal { ballot, value, .. } = self.proposed;
        if ballot.is_default() && *attributes == value.attributes {
            self.unchanged.yes(&from);
        } else {
            self.unchanged.no(&from);
        }
    }

    /// Returns the decision, if the replies so far suffice. `impatient` means that the leader has
    /// stopped waiting for a fast quorum.
    pub fn decision(&self, impatient: bool) -> Option<Phase1> {
        match (self.unchanged.verdict(), self.replied.verdict()) {
            (_, Verdict::Impossible) => Some(Phase1::Impossible),
            (Verdict::Formed, _) => Some(Phase1::Fast),
            (Verdict::Impossible, Verdict::Formed) => Some(Phase1::Slow(self.union.clone())),
            (_, Verdict::Formed) if impatient => Some(Phase1::Slow(self.union.clone())),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use gorums_runtime::testing;
    use gorums_runtime::tonic::Status;

    use super::*;
    use crate::ballot::Ballot;
    use crate::command::{Command, Operation};
    use crate::instance::InstanceId;

    const LEADER: NodeId = NodeId::new(1);

    fn put(client: u64) -> Vec<Command> {
        vec![Command {
            client,
            sequence: 1,
            key: "k".to_owned(),
            operation: Operation::Put("v".to_owned()),
        }]
    }

    fn proposal() -> Proposal {
        Replica::new(LEADER, [], None).propose(put(1)).0
    }

    fn changed(replica: u32) -> Attributes {
        let deps = [(NodeId::new(replica), 7)].into();
        Attributes { seq: 8, deps }
    }

    /// Returns the quorum function's decision after the first of `replicas` have replied. `None` is
    /// a replica that failed.
    fn decision(
        replicas: u32,
        proposed: &Proposal,
        replies: &[Option<Attributes>],
        impatient: bool,
    ) -> Option<Phase1> {
        let quorums = EPaxosQuorums::new((1..=replicas).map(NodeId::new), None);
        let quorums = quorums.expect("an odd number");
        let elapsed = if impatient { PATIENCE } else { Duration::ZERO };

        let mut arrived = Replies::of(replicas as usize);
        let mut progress = testing::progress().with_elapsed(elapsed);
        for (from, reply) in (1..).map(NodeId::new).zip(replies) {
            match reply {
                Some(attributes) => arrived.extend([(from, attributes.clone().into())]),
                None => {
                    let error = testing::node_error(from, Status::unavailable("down"));
                    progress = progress.with_errors([error]);
                }
            }
        }

        pre_accept_qf(
            PreAccepted::new(proposed, &quorums, None),
            &arrived,
            &mut progress,
        )
    }

    #[test]
    fn fast_path_needs_all_replicas_but_one() {
        let proposed = proposal();
        let same = Some(proposed.value.attributes.clone());
        let same = |replies| vec![same.clone(); replies];
        assert_eq!(decision(3, &proposed, &same(1), false), None);
        assert_eq!(decision(3, &proposed, &same(2), false), Some(Phase1::Fast));
        assert_eq!(decision(5, &proposed, &same(3), false), None);
        assert_eq!(decision(5, &proposed, &same(4), false), Some(Phase1::Fast));
    }

    #[test]
    fn changed_attributes_are_merged_on_the_slow_path() {
        let proposed = proposal();
        let same = Some(proposed.value.attributes.clone());
        let replies = [same, Some(changed(2)), Some(changed(3))];
        // Of three replicas, the third could still make a fast quorum with the leader.
        assert_eq!(decision(3, &proposed, &replies[..2], false), None);
        let mut union = changed(2);
        union.merge(&changed(3));
        let slow = Some(Phase1::Slow(union));
        assert_eq!(decision(3, &proposed, &replies, false), slow);
        assert_eq!(decision(5, &proposed, &replies, false), slow);
    }

    #[test]
    fn majority_suffices_after_the_fast_path_timeout() {
        let proposed = proposal();
        let same = proposed.value.attributes.clone();
        let replies = vec![Some(same.clone()); 3];
        let slow = Some(Phase1::Slow(same));
        assert_eq!(decision(5, &proposed, &replies[..2], true), None);
        assert_eq!(decision(5, &proposed, &replies, true), slow);
        let mut failures = replies.clone();
        failures.extend([None, None]);
        assert_eq!(decision(5, &proposed, &failures, false), slow);
    }

    #[test]
    fn leader_aborts_without_a_majority() {
        let proposed = proposal();
        let replies = [None, None];
        let decided = decision(3, &proposed, &replies, false);
        assert_eq!(decided, Some(Phase1::Impossible));
    }

    #[test]
    fn a_recovery_has_no_fast_path() {
        let mut proposed = proposal();
        proposed.ballot = proposed.ballot.next_of(NodeId::new(2));
        let same = proposed.value.attributes.clone();
        let replies = vec![Some(same.clone()); 3];
        let slow = Some(Phase1::Slow(same));
        assert_eq!(decision(3, &proposed, &replies, false), slow);
    }

    #[test]
    fn replica_updates_attributes_only_once() {
        let mut replica = Replica::new(NodeId::new(2), [], None);
        let first = replica.propose(put(2)).0;
        let second = proposal();
        let replied = replica.on_pre_accept(second.clone());
        let (attributes, write) = replied.expect("the ballot is the default");
        let deps = [(first.instance.replica, 1)].into();
        assert_eq!(attributes, Attributes { seq: 2, deps });
        assert!(write.is_some());
        // Later instances do not change the vote.
        replica.propose(put(3));
        assert_eq!(replica.on_pre_accept(second), Ok((attributes, None)));
    }

    #[test]
    fn replica_rejects_lower_ballots_earlier_phases_and_committed_instances() {
        let mut replica = Replica::new(NodeId::new(2), [], None);
        let proposed = proposal();
        let Proposal {
            instance, ballot, ..
        } = proposed;
        let joined = ballot.next_of(NodeId::new(3));
        replica.on_prepare(crate::Prepare {
            instance,
            ballot: joined,
        });
        let refused = Err(Refusal::Joined(joined));
        assert_eq!(replica.on_pre_accept(proposed.clone()).map(|_| ()), refused);
        assert_eq!(replica.on_accept(proposed.clone()).map(|_| ()), refused);
        let later = Proposal {
            ballot: joined,
            ..proposed.clone()
        };
        assert!(replica.on_accept(later.clone()).is_ok());
        assert_eq!(replica.on_pre_accept(later.clone()).map(|_| ()), refused);
        let value = proposed.value;
        replica.on_commit(crate::Commit { instance, value });
        let refused = Err(Refusal::Committed);
        assert_eq!(replica.on_accept(later).map(|_| ()), refused);
    }

    #[test]
    fn reads_do_not_interfere() {
        let get = |client| {
            vec![Command {
                operation: Operation::Get,
                ..put(client)[0].clone()
            }]
        };
        let mut replica = Replica::new(LEADER, [], None);
        replica.propose(get(1));
        let second = replica.propose(get(2)).0;
        assert!(second.value.attributes.deps.is_empty());
        let write = replica.propose(put(3)).0;
        let latest = InstanceId {
            replica: LEADER,
            number: 2,
        };
        assert!(write.value.attributes.include(latest));
        assert_eq!(write.ballot, Ballot::default_of(write.instance));
    }
}
