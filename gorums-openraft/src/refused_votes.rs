//! Elections that fail because members refuse the calls, as a problem in the system's status.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;

use gorums_runtime::status::Problem;
use gorums_runtime::tonic::{Code, Status};
use gorums_runtime::{NodeId, System};
use openraft::Raft;
use openraft::async_runtime::WatchReceiver;
use openraft::membership::{QuorumSet, RaftMembership};
use openraft::storage::RaftStateMachine;
use openraft::vote::RaftVote;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use crate::types::TypeConfig;

/// How many election timeouts a problem lasts before its report, and a report after the last
/// election. openraft waits for up to four between two elections.
const GRACE_ELECTION_TIMEOUTS: u64 = 5;

/// The outcome of the latest request for each member's vote or pre-vote.
#[derive(Default)]
pub(crate) struct VoteOutcomes(watch::Sender<BTreeMap<NodeId, Outcome>>);

enum Outcome {
    /// The member has granted or denied its vote.
    Answered,
    /// The system reports lost connections itself.
    Unreachable,
    /// The call has failed with this message.
    Refused(String),
}

impl VoteOutcomes {
    pub(crate) fn record<T>(&self, member: NodeId, reply: &Result<T, Status>) {
        let outcome = match reply {
            Ok(_) => Outcome::Answered,
            Err(status) => match status.code() {
                Code::Unavailable | Code::DeadlineExceeded => Outcome::Unreachable,
                _ => Outcome::Refused(status.message().to_owned()),
            },
        };
        self.0.send_modify(|outcomes| {
            outcomes.insert(member, outcome);
        });
    }

    /// Reports a problem whenever refusals keep this member's elections from reaching a quorum.
    pub(crate) async fn report_refusals<C: TypeConfig, M: RaftStateMachine<C>>(
        &self,
        raft: &Raft<C, M>,
        system: &System,
        group: u64,
    ) -> Infallible {
        let mut outcomes = self.0.subscribe();
        loop {
            // `self` keeps the channel open.
            let _ = outcomes.wait_for(|outcomes| !outcomes.is_empty()).await;
            tokio::select! {
                biased;
                () = new_leader(raft) => {}
                () = self.report_during_elections(raft, system, group) => {}
            }
            self.0.send_modify(BTreeMap::clear);
        }
    }

    /// Keeps the report up to date until this member's elections end. A pre-vote does not change
    /// openraft's metrics, so only that end shows the return of the same leader.
    async fn report_during_elections<C: TypeConfig, M: RaftStateMachine<C>>(
        &self,
        raft: &Raft<C, M>,
        system: &System,
        group: u64,
    ) {
        let election_millis = raft.config().election_timeout_max;
        let grace = Duration::from_millis(election_millis.saturating_mul(GRACE_ELECTION_TIMEOUTS));

        let mut outcomes = self.0.subscribe();
        outcomes.mark_changed();
        let mut blocked_since = None;
        let mut report: Option<(String, Problem)> = None;

        while timeout(grace, outcomes.changed()).await.is_ok() {
            let Some(cause) = self.blocking_refusal(raft) else {
                blocked_since = None;
                report = None;
                continue;
            };

            let since = blocked_since.get_or_insert_with(Instant::now);
            let is_reported = report.as_ref().is_some_and(|(last, _)| *last == cause);
            if since.elapsed() > grace && !is_reported {
                let description = format!("Raft group {group} cannot elect a leader: {cause}");
                report = Some((cause, system.report_problem(&description)));
            }
        }
    }

    /// Returns the message of a refusal, unless the answering members form a quorum.
    fn blocking_refusal<C: TypeConfig, M: RaftStateMachine<C>>(
        &self,
        raft: &Raft<C, M>,
    ) -> Option<String> {
        let mut answering = vec![raft.node_id().clone()];
        let mut refusal = None;
        for (member, outcome) in &*self.0.borrow() {
            match outcome {
                Outcome::Answered => answering.extend(C::NodeId::try_from(member.get()).ok()),
                Outcome::Refused(message) if refusal.is_none() => refusal = Some(message.clone()),
                Outcome::Refused(_) | Outcome::Unreachable => {}
            }
        }

        let server = raft.server_metrics();
        let members = server.borrow_watched().membership_config.clone();
        let quorums = members.membership().read_quorum_set();
        refusal.filter(|_| !quorums.is_quorum(answering.iter()))
    }
}

/// Waits until this member has won an election, or has heard from a new winner.
async fn new_leader<C: TypeConfig, M: RaftStateMachine<C>>(raft: &Raft<C, M>) {
    let mut server = raft.server_metrics();
    let vote = server.borrow_watched().vote.clone();
    let elected = server.wait_until(|server| server.vote.is_committed() && server.vote != vote);
    // An error means that openraft has stopped, which also ends its elections.
    let _ = elected.await;
}
