//! Independent instances of single-decree Paxos. Every replica is both a proposer and an acceptor.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use gorums_faults::{Client, Clients, Disk, Model, Rng, Simulation};
use gorums_runtime::tonic::Status;
use gorums_runtime::{CallOptions, Context, System};

use crate::proto::consensus_gorums::{
    ConsensusConfiguration, ConsensusNode, ConsensusReplica, ConsensusReplicaServer,
};
use crate::proto::{Acceptor, Command, Empty, Proposal, Versioned};
use crate::support::{assert_found, ballot_after, load, save, selected};

const PROPOSALS_PER_INSTANCE: u64 = 3;
const MAX_ATTEMPTS: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Bug {
    /// An acceptor forgets its promise in a crash.
    PromiseNotPersisted,
    /// Accepting a ballot does not raise the promise to that ballot.
    AcceptKeepsPromise,
    /// A proposer forgets in a crash which ballots it has used.
    BallotReused,
    /// A proposer adopts an accepted value, but not the one with the highest ballot.
    AnyAcceptedValue,
}

struct Replica {
    id: u32,
    acceptors: ConsensusConfiguration,
    instances: Mutex<BTreeMap<u64, Instance>>,
    disk: Disk,
    bug: Option<Bug>,
}

struct Instance {
    acceptor: Acceptor,
    last_ballot: u64,
}

impl Replica {
    fn with_instance<T>(&self, number: u64, action: impl FnOnce(&mut Instance) -> T) -> T {
        let mut instances = self.instances.lock().unwrap();
        action(instances.entry(number).or_insert_with(|| Instance {
            acceptor: load(&self.disk, &format!("acceptor {number}")),
            last_ballot: load(&self.disk, &format!("ballot {number}")),
        }))
    }

    /// Applies `update` to the acceptor, unless it has promised a higher ballot. Returns the new
    /// state.
    fn vote(
        &self,
        proposal: Proposal,
        update: impl FnOnce(&mut Acceptor),
    ) -> Result<Acceptor, Status> {
        self.with_instance(proposal.instance, |Instance { acceptor, .. }| {
            if proposal.ballot < acceptor.promised {
                return Err(Status::aborted("promised a higher ballot"));
            }
            update(acceptor);
            Ok(*acceptor)
        })
    }

    async fn propose(&self, instance: u64, value: u64) -> Option<Versioned> {
        let ballot = self.with_instance(instance, |instance| {
            instance.last_ballot = ballot_after(instance.last_ballot, self.id);
            instance.last_ballot
        });
        if self.bug != Some(Bug::BallotReused) {
            save(&self.disk, &format!("ballot {instance}"), &ballot)
                .await
                .ok()?;
        }
        let mut proposal = Proposal {
            instance,
            ballot,
            proposed: None,
        };
        let promises = self.acceptors.prepare(proposal).majority().await.ok()?;
        let mut accepted = promises.messages().filter(|accepted| accepted.version > 0);
        let adopted = match self.bug {
            Some(Bug::AnyAcceptedValue) => accepted.next(),
            _ => accepted.max_by_key(|accepted| accepted.version),
        };
        proposal.proposed = Some(Versioned {
            version: ballot,
            value: adopted.map_or(value, |adopted| adopted.value),
        });
        self.acceptors.accept(proposal).majority().await.ok()?;
        proposal.proposed
    }
}

impl ConsensusReplica for Replica {
    async fn execute(&self, _: &Context, command: Command) -> Result<Versioned, Status> {
        for _ in 0..MAX_ATTEMPTS {
            if let Some(chosen) = self.propose(command.instance, command.value()).await {
                return Ok(chosen);
            }
            tokio::time::sleep(Duration::from_millis(fastrand::u64(..20))).await;
        }
        Err(Status::unavailable("no majority"))
    }

    async fn prepare(&self, _: &Context, proposal: Proposal) -> Result<Versioned, Status> {
        let acceptor = self.vote(proposal, |acceptor| acceptor.promised = proposal.ballot)?;
        if self.bug != Some(Bug::PromiseNotPersisted) {
            save(
                &self.disk,
                &format!("acceptor {}", proposal.instance),
                &acceptor,
            )
            .await?;
        }
        Ok(acceptor.accepted.unwrap_or_default())
    }

    async fn accept(&self, _: &Context, proposal: Proposal) -> Result<Empty, Status> {
        let acceptor = self.vote(proposal, |acceptor| {
            acceptor.accepted = proposal.proposed;
            if self.bug != Some(Bug::AcceptKeepsPromise) {
                acceptor.promised = proposal.ballot;
            }
        })?;
        save(
            &self.disk,
            &format!("acceptor {}", proposal.instance),
            &acceptor,
        )
        .await?;
        Ok(Empty {})
    }
}

/// A client that proposes through a random replica. If a proposal is lost, it proposes another
/// value in the same instance until one returns, and then asks a random replica again.
pub(crate) struct User {
    replicas: Vec<ConsensusNode>,
    unconfirmed: Option<u64>,
    is_retrying: bool,
    retries: bool,
}

impl Client for User {
    type Operation = Command;
    type Outcome = u64;

    fn next(&mut self, number: u64, rng: &mut Rng) -> Command {
        if !self.is_retrying || rng.u8(..4) == 0 {
            rng.shuffle(&mut self.replicas);
        }
        Command {
            instance: self.unconfirmed.unwrap_or(number / PROPOSALS_PER_INSTANCE),
            value: Some(number),
        }
    }

    async fn perform(&mut self, command: &Command) -> Option<u64> {
        let call = self.replicas[0].execute(*command);
        let chosen = call.with_timeout(Duration::from_millis(300)).await.ok();
        if !self.retries {
            return Some(chosen?.value);
        }
        let is_confirmation = self.unconfirmed.is_some() && !self.is_retrying;
        self.unconfirmed = (!is_confirmation && (self.is_retrying || chosen.is_none()))
            .then_some(command.instance);
        self.is_retrying = !is_confirmation && chosen.is_none();
        Some(chosen?.value)
    }
}

/// Every proposal returns the value of the first proposal in its instance.
#[derive(Clone)]
struct WriteOnce;

impl Model for WriteOnce {
    type Key = u64;
    type State = Option<u64>;
    type Operation = Command;
    type Outcome = u64;

    fn key(&self, command: &Command) -> u64 {
        command.instance
    }

    fn initial(&self, _: &u64) -> Option<u64> {
        None
    }

    fn apply(&self, chosen: &Option<u64>, command: &Command) -> (Option<u64>, u64) {
        let chosen = chosen.unwrap_or(command.value());
        (Some(chosen), chosen)
    }
}

pub(crate) fn simulation(bug: Option<Bug>) -> Simulation<User> {
    simulation_with_retries(bug, true)
}

pub(crate) fn simulation_with_retries(bug: Option<Bug>, retries: bool) -> Simulation<User> {
    let replica = move |system: &System, disk| {
        let options = CallOptions::inherit().with_timeout(Duration::from_millis(150));
        let acceptors = ConsensusConfiguration::new(system.configuration()).with_options(options);
        ConsensusReplicaServer::new(Replica {
            id: system.id().get(),
            acceptors,
            instances: Mutex::default(),
            disk,
            bug,
        })
    };
    let clients = Clients::new(4, move |manager| User {
        replicas: ConsensusConfiguration::new(manager.configuration())
            .nodes()
            .collect(),
        unconfirmed: None,
        is_retrying: false,
        retries,
    });
    Simulation::new(3, replica, clients.model(WriteOnce))
}

#[test]
fn correct_protocol_holds() {
    // The clients leave a silent replica only after several timeouts.
    let recovery = Duration::from_secs(60);
    Simulation::seeds(0..20, |_| simulation(None).tolerates(1).recovery(recovery));
}

#[test]
fn bugs_are_found() {
    use Bug::*;
    for bug in selected(
        &[AnyAcceptedValue],
        &[PromiseNotPersisted, BallotReused, AcceptKeepsPromise],
    ) {
        assert_found(bug, simulation);
    }
}
