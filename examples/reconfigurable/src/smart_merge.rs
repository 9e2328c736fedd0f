//! SmartMerge: configurations by lattice agreement.
//!
//! Jehl, Vitenberg, Meling: SmartMerge: A New Approach to Reconfiguration for Atomic Storage.
//! DISC 2015.
//!
//! Clients that reconfigure first agree on blueprints that form a chain: of any two that are
//! learned, one has the changes of the other. Concurrent changes are merged before they become
//! configurations, so that few configurations are created, and blueprints can have thresholds.
//! Every operation that finds configurations ahead helps: it tells each of them the greatest one
//! that it knows, and transfers the value there.

use gorums_runtime::AggregateCall;

use crate::access::Access;
use crate::flaw::Flaw;
use crate::front::Front;
use crate::proto::register_gorums::{RegisterConfiguration, methods};
use crate::proto::{Algorithm, At, Blueprint, Known, LaProposal, Stored};
use crate::reconfigurable::{Operation, OperationError, Reconfigurable};
use crate::register::Register;
use crate::request::Request;
use crate::session::{Outcome, Session, merged};
use crate::transfer::transfer;

const SMART_MERGE: Algorithm = Algorithm::SmartMerge;

/// A client of SmartMerge's register.
#[derive(Debug)]
pub struct SmartMerge<A>(pub Session<A>);

impl<A: Access> Reconfigurable for SmartMerge<A> {
    type Error = A::Error;

    async fn perform(&self, operation: Operation) -> Result<Stored, OperationError<A::Error>> {
        let mut front = Front::new(self.0.configuration());
        let change = self.0.change(&operation)?;
        if !change.is_within(front.first()) {
            let target = self.agree(&change).await?;
            front.insert(target);
        }
        transfer(&self.0, SMART_MERGE, front, operation, Front::last).await
    }

    fn configuration(&self) -> Blueprint {
        self.0.configuration()
    }
}

impl<A: Access> SmartMerge<A> {
    /// Runs lattice agreement. Returns a blueprint that includes the change and is comparable with
    /// every other learned blueprint. A blueprint is learned once a quorum of each configuration
    /// ahead has accepted it.
    async fn agree(&self, change: &Blueprint) -> Outcome<Blueprint, A> {
        let mut front = Front::new(self.0.configuration());
        let mut proposal = self.0.propose(front.first(), change)?;
        if self.0.flaw == Some(Flaw::NoLatticeAgreement) {
            return Ok(proposal);
        }

        loop {
            let this = front.first().clone();
            let request = LaProposal {
                at: Some(SMART_MERGE.at(&this)),
                proposal: Some(proposal.clone()),
            };
            let known = merged(self.0.call(request).await?);
            front.learn(&known);
            let ahead = front.iter().chain(&known.la_state);
            let joined = ahead.fold(proposal.clone(), |all, blueprint| all.merge(blueprint));
            let joined = self.0.propose(&joined, &Blueprint::default())?;

            if joined != proposal {
                // Earlier configurations have accepted only the smaller proposal, so another client
                // could still learn an incomparable blueprint there.
                proposal = joined;
                front = Front::new(self.0.configuration());
            } else if front.is(&this) {
                return Ok(proposal);
            } else {
                front.leave(&this);
            }
        }
    }
}

impl Request for LaProposal {
    type Method = methods::LaProp;
    type Reply = Known;

    fn at(&self) -> Option<&At> {
        self.at.as_ref()
    }

    fn blueprints(&self) -> Vec<Option<&Blueprint>> {
        vec![self.proposal.as_ref()]
    }

    /// Accepts the proposal if it includes the replica's state. The returned state then equals the
    /// proposal.
    fn apply(self, this: &Blueprint, register: &mut Register) -> Known {
        register.join(&self.proposal.unwrap_or_default());
        register.known(this)
    }

    fn call(self, replicas: &RegisterConfiguration) -> AggregateCall<Self::Method> {
        replicas.la_prop(self)
    }
}
