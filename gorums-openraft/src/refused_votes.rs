//! Elections that fail because members refuse the calls, as a problem in the system's status.

use std::collections::BTreeMap;
use std::time::Duration;

use gorums_runtime::status::Problem;
use gorums_runtime::tonic::{Code, Status};
use gorums_runtime::{NodeId, System};
use openraft::Raft;
use openraft::async_runtime::WatchReceiver;
use openraft::membership::{QuorumSet, RaftMembership};
use openraft::metrics::RaftServerMetrics;
use openraft::storage::RaftStateMachine;
use openraft::type_config::alias::WatchReceiverOf;
use openraft::vote::RaftVote;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use crate::types::TypeConfig;

/// How many election timeouts a problem lasts before its report, and a report after the last
/// election. openraft waits for up to four between two elections.
const GRACE_ELECTION_TIMEOUTS: u32 = 5;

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
}

/// The task that reports a problem while refusals keep a member's elections from reaching a quorum.
///
/// It runs as long as openraft, because a program that forgets to serve its member may drop it.
pub(crate) struct RefusalReporter<C: TypeConfig> {
    system: System,
    group: u64,
    grace: Duration,
    outcomes: watch::Sender<BTreeMap<NodeId, Outcome>>,
    server: WatchReceiverOf<C, RaftServerMetrics<C>>,
}

impl<C: TypeConfig> RefusalReporter<C> {
    pub(crate) fn new<M: RaftStateMachine<C>>(
        raft: &Raft<C, M>,
        system: System,
        group: u64,
        outcomes: &VoteOutcomes,
    ) -> Self {
        let election_timeout = Duration::from_millis(raft.config().election_timeout_max);
        Self {
            system,
            group,
            grace: election_timeout.saturating_mul(GRACE_ELECTION_TIMEOUTS),
            outcomes: outcomes.0.clone(),
            server: raft.server_metrics(),
        }
    }

    pub(crate) async fn run(self) {
        let mut server = self.server.clone();
        loop {
            let vote = server.borrow_watched().vote.clone();
            let new_leader = server.wait_until(|now| now.vote.is_committed() && now.vote != vote);
            let has_stopped = tokio::select! {
                biased;
                result = new_leader => result.is_err(),
                () = self.report_during_elections() => false,
            };
            if has_stopped {
                return;
            }

            self.outcomes.send_modify(BTreeMap::clear);
        }
    }

    /// Waits for this member's next elections, and keeps the report up to date until they end. A
    /// pre-vote does not change openraft's metrics, so only that end shows a leader's return.
    async fn report_during_elections(&self) {
        let mut outcomes = self.outcomes.subscribe();
        // `self` keeps the channel open.
        let _ = outcomes.wait_for(|outcomes| !outcomes.is_empty()).await;
        outcomes.mark_changed();

        let mut blocked_since = None;
        let mut report: Option<(String, Problem)> = None;
        while timeout(self.grace, outcomes.changed()).await.is_ok() {
            let Some(cause) = self.blocking_refusal() else {
                blocked_since = None;
                report = None;
                continue;
            };

            let since = blocked_since.get_or_insert_with(Instant::now);
            let is_reported = report.as_ref().is_some_and(|(last, _)| *last == cause);
            if since.elapsed() > self.grace && !is_reported {
                let group = self.group;
                let description = format!("Raft group {group} cannot elect a leader: {cause}");
                report = Some((cause, self.system.report_problem(&description)));
            }
        }
    }

    /// Returns the message of a refusal, unless the answering members form a quorum.
    fn blocking_refusal(&self) -> Option<String> {
        let server = self.server.borrow_watched().clone();
        let quorums = server.membership_config.membership().read_quorum_set();

        let mut answering = vec![server.id];
        let mut refusal = None;
        for (member, outcome) in &*self.outcomes.borrow() {
            match outcome {
                Outcome::Answered => answering.extend(C::NodeId::try_from(member.get()).ok()),
                Outcome::Refused(message) if refusal.is_none() => refusal = Some(message.clone()),
                Outcome::Refused(_) | Outcome::Unreachable => {}
            }
        }
        refusal.filter(|_| !quorums.is_quorum(answering.iter()))
    }
}
