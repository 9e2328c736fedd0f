//! Paxos on the successor of a view, among the members of that view.

use std::sync::Arc;
use std::time::Duration;

use gorums_runtime::Replies;
use tokio::time::sleep;

use crate::client::Known;
use crate::proto::views_gorums::ViewsConfiguration;
use crate::proto::{Ballots, Proposal, State, Vote};
use crate::{ChangeError, View, ViewError};

/// The number of ballots that an operator tries for one view.
const MAX_BALLOTS: u32 = 8;

/// The longest pause after the first lost ballot. It doubles with each further one.
const FIRST_BACKOFF: Duration = Duration::from_millis(10);

/// The low bits of a ballot, which are random so that two operators rarely tie.
const RANDOM_BALLOT_BITS: u32 = 32;

const STUCK_PROPOSAL: &str = "An earlier command may have agreed on that view, so no other can take \
    its place. Start its missing members. If they are lost for good, stop all members, and run \
    `restore` on their files";

/// The end of an agreement.
#[derive(Debug)]
pub(super) enum Agreement {
    /// This operator has got a quorum to accept the view, which may be another operator's proposal.
    Reached(View),
    /// A member has a later view already.
    Superseded,
}

/// The result of one phase.
enum Phase {
    Granted(Vec<Ballots>),
    Outbid { promised: u64 },
    Superseded,
}

impl<H: Send + Sync + 'static> Known<H> {
    /// Agrees on the successor of `voters`. Proposes `wanted`, unless the members may have agreed
    /// on another.
    pub(super) async fn agree(
        self: &Arc<Self>,
        voters: &View,
        wanted: &View,
    ) -> Result<Agreement, ChangeError> {
        let mut highest = 0;
        for attempt in 0..MAX_BALLOTS {
            let ballot = ballot_above(highest).ok_or(ChangeError::Contended)?;

            let mut phase = self.run_phase(voters, ballot, None).await?;
            if let Phase::Granted(promises) = phase {
                let latest = promises.iter().max_by_key(|ballots| ballots.accepted);
                let accepted = latest.and_then(|ballots| View::received(ballots.next.as_ref()));
                let next = accepted.as_ref().unwrap_or(wanted).clone();
                match self.require_majority_of(&next, voters).await {
                    Ok(()) => {}
                    Err(error) if accepted.is_some() && voters.number() > 0 => {
                        let error = error.with_advice(STUCK_PROPOSAL);
                        return Err(ChangeError::NoNextMajority(error));
                    }
                    Err(error) => return Err(ChangeError::NoNextMajority(error)),
                }

                phase = self.run_phase(voters, ballot, Some(&next)).await?;
                if let Phase::Granted(_) = phase {
                    next.state_as_fact();
                    self.learn(&next);
                    return Ok(Agreement::Reached(next));
                }
            }

            let Phase::Outbid { promised } = phase else {
                return Ok(Agreement::Superseded);
            };
            highest = promised.max(ballot);
            sleep((FIRST_BACKOFF * (1 << attempt)).mul_f64(fastrand::f64())).await;
        }
        Err(ChangeError::Contended)
    }

    /// Fails unless a majority of `next` answers, because no later change could undo such a view.
    async fn require_majority_of(
        self: &Arc<Self>,
        next: &View,
        voters: &View,
    ) -> Result<(), ViewError> {
        if voters.number() > 0 {
            return self.store(voters, next, None).await.map(drop);
        }

        // All founders have just promised, on the disks that `voters` lists.
        let founders: Vec<State> = voters
            .entries()
            .iter()
            .map(|entry| State {
                id: entry.id,
                disk_id: entry.disk_id,
                ..State::default()
            })
            .collect();
        if next.has_majority(founders.iter()) {
            return Ok(());
        }
        Err(ViewError::no_majority(next, founders.iter(), &[]))
    }

    /// Asks the `voters` to accept `next`, or without one for their promises.
    async fn run_phase(
        self: &Arc<Self>,
        voters: &View,
        ballot: u64,
        next: Option<&View>,
    ) -> Result<Phase, ViewError> {
        let proposal = Proposal {
            view: Some(voters.to_proto()),
            ballot,
            next: next.map(View::to_proto),
        };
        let known = Arc::clone(self);
        let counted = voters.clone();
        let decide = move |votes: &mut Replies<Vote>| {
            for state in votes.messages().flat_map(|vote| &vote.state) {
                known.learn_from(state);
            }
            count_votes(&counted, votes)
        };

        let nodes = ViewsConfiguration::new(self.nodes_of(voters)?);
        let outcome = match next {
            Some(_) => nodes.accept(proposal).never_shed().quorum(decide).await,
            None => nodes.prepare(proposal).never_shed().quorum(decide).await,
        };

        outcome.map_err(|error| {
            let votes = error
                .replies_of::<Vote>()
                .into_iter()
                .flat_map(Replies::messages);
            let states: Vec<&State> = votes.flat_map(|vote| &vote.state).collect();
            ViewError::no_majority(voters, states.into_iter(), error.errors())
        })
    }
}

fn count_votes(voters: &View, votes: &Replies<Vote>) -> Option<Phase> {
    let mut granted = Vec::new();
    for vote in votes.messages() {
        let Some(state) = &vote.state else { continue };
        let ballots = vote.ballots.clone().unwrap_or_default();

        if state
            .view
            .as_ref()
            .is_some_and(|view| view.number > voters.number())
        {
            return Some(Phase::Superseded);
        } else if vote.is_granted {
            granted.push(ballots);
        } else if voters.counts(state) {
            return Some(Phase::Outbid {
                promised: ballots.promised,
            });
        }
    }

    // No earlier view says who the founders are, so a majority of them could be any disks.
    let required = match voters.number() {
        0 => voters.entries().len(),
        _ => voters.majority(),
    };
    (granted.len() >= required).then_some(Phase::Granted(granted))
}

/// Returns a random ballot above `highest`, or `None` if there is none.
fn ballot_above(highest: u64) -> Option<u64> {
    let round = u32::try_from(highest >> RANDOM_BALLOT_BITS)
        .ok()?
        .checked_add(1)?;
    Some(u64::from(round) << RANDOM_BALLOT_BITS | u64::from(fastrand::u32(..)))
}
