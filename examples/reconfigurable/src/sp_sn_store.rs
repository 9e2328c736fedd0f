//! SpSnStore: configurations by speculating snapshots.
//!
//! Gafni, Malkhi: Elastic Configuration Maintenance via a Parsimonious Speculating Snapshot
//! Solution. DISC 2015.
//!
//! Each configuration has a speculating snapshot. In each of its rounds, a client proposes all
//! changes known to it. One that sees no other proposal commits its own, so at most one is
//! committed in a round; one that sees others joins them for the next round. The client traverses
//! the configurations that it has seen committed, which form a chain.
//!
//! Deviation: a client whose read of a configuration finds no proposals skips the snapshot.

use gorums_runtime::AggregateCall;

use crate::access::Access;
use crate::flaw::Flaw;
use crate::front::Front;
use crate::proto::register_gorums::{RegisterConfiguration, methods};
use crate::proto::{
    Algorithm, At, Blueprint, Collect, Collected, Known, Proposal, Proposed, Stored,
};
use crate::reconfigurable::{Operation, OperationError, Reconfigurable};
use crate::register::Register;
use crate::request::{Reply, Request};
use crate::session::{Outcome, Session, merged};

const SP_SN_STORE: Algorithm = Algorithm::SpSnStore;

/// A client of SpSnStore's register.
#[derive(Debug)]
pub struct SpSnStore<A>(pub Session<A>);

impl<A: Access> Reconfigurable for SpSnStore<A> {
    type Error = A::Error;

    async fn perform(&self, mut operation: Operation) -> Result<Stored, OperationError<A::Error>> {
        let session = &self.0;
        let mut front = Front::new(session.configuration());
        let mut proposal = session.change(&operation)?;
        let mut newest = Stored::default();
        loop {
            let this = front.first().clone();
            let mut known = session.read_state(SP_SN_STORE.at(&this)).await?;
            let proposed = known.next.iter().chain([&this]);
            proposal = proposed.fold(proposal, |all, blueprint| all.merge(blueprint));
            if known.cur.is_none() && proposal != this {
                session.propose(&this, &proposal)?;
                self.speculate(&mut front, &this, &mut proposal).await?;
                // A quorum now stores proposals, so a write to this configuration is either read
                // here or sees them.
                known = session.read_state(SP_SN_STORE.at(&this)).await?;
                front.leave(&this);
            }
            newest.advance(known.stored.unwrap_or_default());
            if let Some(cur) = &known.cur {
                front.advance(cur);
            }
            if !front.is(&this) {
                continue;
            }

            if session.flaw == Some(Flaw::NoWriteBack) {
                let is_read = operation == Operation::Read;
                if is_read && front.behind().next().is_none() {
                    return Ok(newest);
                }
            }
            if session.flaw == Some(Flaw::EarlyCur) {
                session.install(SP_SN_STORE, &front).await?;
            }

            newest = session.value(&mut operation, newest)?;
            let at = SP_SN_STORE.at(&this);
            let known = session.write_value(at, newest.clone(), None).await?;
            if let Some(cur) = &known.cur {
                front.advance(cur);
            } else if known.next.is_empty() {
                session.install(SP_SN_STORE, &front).await?;
                return Ok(newest);
            }
            // The next read may miss them.
            proposal = known
                .next
                .iter()
                .fold(proposal, |all, blueprint| all.merge(blueprint));
        }
    }

    fn configuration(&self) -> Blueprint {
        self.0.configuration()
    }
}

impl<A: Access> SpSnStore<A> {
    /// Runs the speculating snapshot and adds the committed configurations to the front. The last
    /// one includes the proposal. If the configuration was abandoned, advances the front instead.
    async fn speculate(
        &self,
        front: &mut Front,
        this: &Blueprint,
        proposal: &mut Blueprint,
    ) -> Outcome<(), A> {
        for round in 0.. {
            let at = Some(SP_SN_STORE.at(this));
            let request = Proposal {
                at,
                round,
                proposal: Some(proposal.clone()),
            };
            let replies = self.0.call(request).await?;
            if let Some(cur) = merged(replies.clone()).cur {
                front.advance(&cur);
                break;
            }

            let proposals = || replies.iter().flat_map(|reply| &reply.proposals);
            let mut commit = proposals().all(|other| other == proposal);
            if self.0.flaw == Some(Flaw::EagerCommit) {
                commit = true;
            }

            let collect = proposals().fold(proposal.clone(), |all, blueprint| all.merge(blueprint));
            let request = Collect {
                at: Some(SP_SN_STORE.at(this)),
                round,
                commit,
                collect: Some(collect.clone()),
            };
            let replies = self.0.call(request).await?;
            *proposal = collect;
            if let Some(cur) = merged(replies.clone()).cur {
                front.advance(&cur);
                break;
            }
            if commit {
                front.insert(proposal.clone());
            }
            let mut is_last = commit;
            for reply in replies {
                if let Some(committed) = reply.committed {
                    front.insert(committed);
                }
                if let Some(collected) = reply.collected {
                    *proposal = proposal.merge(&collected);
                    is_last = false;
                }
            }
            if is_last {
                break;
            }
        }
        Ok(())
    }
}

impl Request for Proposal {
    type Method = methods::Propose;
    type Reply = Proposed;

    fn at(&self) -> Option<&At> {
        self.at.as_ref()
    }

    fn blueprints(&self) -> Vec<Option<&Blueprint>> {
        vec![self.proposal.as_ref()]
    }

    fn apply(self, this: &Blueprint, register: &mut Register) -> Proposed {
        let proposal = self.proposal.unwrap_or_default();
        let mut reply = Proposed::default();
        register.change(this, |state| {
            let round = state.rounds.entry(self.round).or_default();
            for proposals in [&mut state.next, &mut round.proposals] {
                if !proposals.contains(&proposal) {
                    proposals.push(proposal.clone());
                }
            }
            reply.proposals = round.proposals.clone();
        });
        reply
    }

    fn call(self, replicas: &RegisterConfiguration) -> AggregateCall<Self::Method> {
        replicas.propose(self)
    }
}

impl Request for Collect {
    type Method = methods::Commit;
    type Reply = Collected;

    fn at(&self) -> Option<&At> {
        self.at.as_ref()
    }

    fn blueprints(&self) -> Vec<Option<&Blueprint>> {
        vec![self.collect.as_ref()]
    }

    fn apply(self, this: &Blueprint, register: &mut Register) -> Collected {
        let collect = self.collect.unwrap_or_default();
        let mut reply = Collected::default();
        register.change(this, |state| {
            let round = state.rounds.entry(self.round).or_default();
            if self.commit {
                round.committed = Some(collect);
            } else {
                let collected = round.collected.get_or_insert_default();
                *collected = collected.merge(&collect);
            }
            reply.committed = round.committed.clone();
            reply.collected = round.collected.clone();
        });
        reply
    }

    fn call(self, replicas: &RegisterConfiguration) -> AggregateCall<Self::Method> {
        replicas.commit(self)
    }
}

impl From<Known> for Proposed {
    fn from(known: Known) -> Self {
        Self {
            known: Some(known),
            ..Self::default()
        }
    }
}

impl Reply for Proposed {
    fn known(&self) -> Option<&Known> {
        self.known.as_ref()
    }
}

impl From<Known> for Collected {
    fn from(known: Known) -> Self {
        Self {
            known: Some(known),
            ..Self::default()
        }
    }
}

impl Reply for Collected {
    fn known(&self) -> Option<&Known> {
        self.known.as_ref()
    }
}
