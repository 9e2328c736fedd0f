//! A register with an elected leader that serves reads locally while it holds a lease.
//!
//! A replica that accepts a write or a heartbeat grants a lease: it votes for no candidate until
//! the lease has expired.

use std::cmp::max_by_key;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use gorums_faults::models::registers::{Operation, Outcome, Registers};
use gorums_faults::{Client, Clients, Disk, Fault, Rng, Simulation};
use gorums_runtime::tonic::{Code, Status};
use gorums_runtime::{CallOptions, Context, System};
use tokio::time::{Instant, sleep};

use crate::proto::consensus_gorums::{
    ConsensusConfiguration, ConsensusNode, ConsensusReplica, ConsensusReplicaServer,
};
use crate::proto::{Acceptor, Command, Empty, Proposal, Versioned};
use crate::support::{assert_found, ballot_after, load, save, selected};

const LEASE: Duration = Duration::from_millis(300);
const HEARTBEAT: Duration = Duration::from_millis(60);
const CALL_TIMEOUT: Duration = Duration::from_millis(200);
const MAX_DRIFT: f64 = 0.2;

/// A version is the leader's ballot times this, plus a sequence number.
const VERSIONS_PER_BALLOT: u64 = 1_000_000;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Bug {
    /// A leader serves reads until it steps down, without checking its lease.
    StaleLeader,
    /// The leader assumes that all clocks run at the same rate.
    NoDriftAllowance,
    /// A timer checks the lease with a safety margin, and reads rely on its last result.
    CheckedBeforePause,
    /// A replica votes right after a restart, although a lease that it granted may still be valid.
    GrantForgotten,
    /// A read returns a write that is not yet on a majority.
    DirtyRead,
    /// The leader acknowledges a write before replicating it.
    AsyncReplication,
    /// A new leader starts from its own copy, not from the newest copy among its voters.
    OutdatedLeader,
}

#[derive(Clone)]
struct Replica {
    id: u32,
    members: ConsensusConfiguration,
    state: Arc<Mutex<State>>,
    disk: Disk,
    bug: Option<Bug>,
}

struct State {
    acceptor: Acceptor,
    granted_until: Instant,
    leader: Option<Leader>,
}

#[derive(Clone, Copy)]
struct Leader {
    ballot: u64,
    latest: Versioned,
    committed: Option<Versioned>,
    lease_until: Instant,
    had_lease_at_last_check: bool,
}

impl Replica {
    fn start(system: &System, disk: Disk, bug: Option<Bug>) -> ConsensusReplicaServer {
        let acceptor: Acceptor = load(&disk, "acceptor");
        let may_have_granted = acceptor.promised > 0 && bug != Some(Bug::GrantForgotten);
        let granted_until = Instant::now()
            + if may_have_granted {
                LEASE
            } else {
                Duration::ZERO
            };
        let options = CallOptions::inherit().with_timeout(CALL_TIMEOUT);
        let replica = Self {
            id: system.id().get(),
            members: ConsensusConfiguration::new(system.configuration()).with_options(options),
            state: Arc::new(Mutex::new(State {
                acceptor,
                granted_until,
                leader: None,
            })),
            disk,
            bug,
        };
        tokio::spawn(replica.clone().run());
        if bug == Some(Bug::CheckedBeforePause) {
            tokio::spawn(replica.clone().check_lease());
        }
        ConsensusReplicaServer::new(replica)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    async fn run(self) {
        loop {
            sleep(HEARTBEAT.mul_f64(fastrand::f64())).await;
            if self.state().granted_until > Instant::now() {
                continue;
            }
            self.state().leader = self.campaign().await;
            while self
                .state()
                .leader
                .is_some_and(|leader| leader.lease_until.elapsed() < LEASE)
            {
                self.replicate().await;
                sleep(HEARTBEAT).await;
            }
            self.state().leader = None;
        }
    }

    async fn check_lease(self) {
        loop {
            if let Some(leader) = &mut self.state().leader {
                leader.had_lease_at_last_check = Instant::now() + HEARTBEAT < leader.lease_until;
            }
            sleep(HEARTBEAT / 3).await;
        }
    }

    async fn campaign(&self) -> Option<Leader> {
        let ballot = ballot_after(self.state().acceptor.promised, self.id);
        let mut votes = self
            .members
            .prepare(Proposal {
                ballot,
                ..Proposal::default()
            })
            .majority()
            .await
            .ok()?;
        let newest = match self.bug {
            Some(Bug::OutdatedLeader) => self.state().acceptor.accepted.unwrap_or_default(),
            _ => votes.take_max_by_key(|copy| copy.version)?,
        };
        Some(Leader {
            ballot,
            latest: Versioned {
                version: ballot * VERSIONS_PER_BALLOT,
                ..newest
            },
            committed: None,
            lease_until: Instant::now(),
            had_lease_at_last_check: false,
        })
    }

    /// Stores the latest value on a majority, which also renews the lease.
    async fn replicate(&self) -> Option<()> {
        let Leader { ballot, latest, .. } = self.state().leader?;
        let lease_until = Instant::now()
            + match self.bug {
                Some(Bug::NoDriftAllowance) => LEASE,
                _ => LEASE.mul_f64((1.0 - MAX_DRIFT) / (1.0 + MAX_DRIFT)),
            };
        self.members
            .accept(Proposal {
                instance: 0,
                ballot,
                proposed: Some(latest),
            })
            .majority()
            .await
            .ok()?;
        let mut state = self.state();
        let leader = state
            .leader
            .as_mut()
            .filter(|leader| leader.ballot == ballot)?;
        leader.committed = newer(leader.committed, Some(latest));
        leader.lease_until = leader.lease_until.max(lease_until);
        Some(())
    }

    fn read(&self) -> Option<Versioned> {
        let leader = self.state().leader?;
        let has_lease = match self.bug {
            Some(Bug::StaleLeader) => true,
            Some(Bug::CheckedBeforePause) => leader.had_lease_at_last_check,
            _ => Instant::now() < leader.lease_until,
        };
        let committed = leader.committed.filter(|_| has_lease)?;
        Some(match self.bug {
            Some(Bug::DirtyRead | Bug::AsyncReplication) => leader.latest,
            _ => committed,
        })
    }
}

fn newer(a: Option<Versioned>, b: Option<Versioned>) -> Option<Versioned> {
    max_by_key(a, b, |copy| copy.map(|copy| copy.version))
}

impl ConsensusReplica for Replica {
    async fn execute(&self, _: &Context, command: Command) -> Result<Versioned, Status> {
        let current = self
            .read()
            .ok_or_else(|| Status::not_found("not the leader"))?;
        let Some(value) = command.value else {
            return Ok(current);
        };
        if let Some(leader) = &mut self.state().leader {
            leader.latest = Versioned {
                version: leader.latest.version + 1,
                value,
            };
        }
        if self.bug != Some(Bug::AsyncReplication) {
            self.replicate()
                .await
                .ok_or_else(|| Status::unavailable("no majority"))?;
        }
        Ok(Versioned::default())
    }

    async fn prepare(&self, _: &Context, proposal: Proposal) -> Result<Versioned, Status> {
        let acceptor = {
            let mut state = self.state();
            if proposal.ballot <= state.acceptor.promised || Instant::now() < state.granted_until {
                return Err(Status::aborted("bound to another leader"));
            }
            state.acceptor.promised = proposal.ballot;
            state.acceptor
        };
        save(&self.disk, "acceptor", &acceptor).await?;
        Ok(acceptor.accepted.unwrap_or_default())
    }

    async fn accept(&self, _: &Context, proposal: Proposal) -> Result<Empty, Status> {
        let acceptor = {
            let mut state = self.state();
            if proposal.ballot < state.acceptor.promised {
                return Err(Status::aborted("promised a higher ballot"));
            }
            state
                .leader
                .take_if(|leader| leader.ballot < proposal.ballot);
            state.granted_until = Instant::now() + LEASE;
            state.acceptor = Acceptor {
                promised: proposal.ballot,
                accepted: newer(state.acceptor.accepted, proposal.proposed),
            };
            state.acceptor
        };
        save(&self.disk, "acceptor", &acceptor).await?;
        Ok(Empty {})
    }
}

/// A client that tries the replicas in random order until it finds a leader.
pub(crate) struct User(Vec<ConsensusNode>);

impl Client for User {
    type Operation = Operation<(), u64>;
    type Outcome = Outcome<u64>;

    fn next(&mut self, number: u64, rng: &mut Rng) -> Self::Operation {
        rng.shuffle(&mut self.0);
        if rng.u8(..3) == 0 {
            Operation::Write((), number)
        } else {
            Operation::Read(())
        }
    }

    async fn perform(&mut self, operation: &Self::Operation) -> Option<Self::Outcome> {
        let value = match *operation {
            Operation::Write((), value) => Some(value),
            _ => None,
        };
        for _ in 0..self.0.len() {
            match self.0[0]
                .execute(Command { instance: 0, value })
                .with_timeout(CALL_TIMEOUT)
                .await
            {
                Ok(_) if value.is_some() => return Some(Outcome::Written),
                Ok(current) => return Some(Outcome::Read(current.value)),
                Err(error) if error.code() == Code::NotFound => self.0.rotate_left(1),
                Err(_) => break,
            }
        }
        None
    }
}

pub(crate) fn simulation(bug: Option<Bug>) -> Simulation<User> {
    let clients = Clients::new(4, |manager| {
        User(
            ConsensusConfiguration::new(manager.configuration())
                .nodes()
                .collect(),
        )
    });
    let replica = move |system: &System, disk| Replica::start(system, disk, bug);
    Simulation::new(3, replica, clients.model(Registers::new(0))).clock_drift(MAX_DRIFT)
}

#[test]
fn correct_protocol_holds() {
    Simulation::seeds(0..20, |_| simulation(None).tolerates(1));
}

#[test]
fn bugs_are_found() {
    use Bug::*;
    for bug in selected(
        &[
            StaleLeader,
            DirtyRead,
            AsyncReplication,
            OutdatedLeader,
            CheckedBeforePause,
            NoDriftAllowance,
        ],
        &[GrantForgotten],
    ) {
        assert_found(bug, simulation);
    }
}

#[test]
fn timing_bugs_are_harmless_without_their_faults() {
    Simulation::seeds(0..10, |_| {
        simulation(Some(Bug::NoDriftAllowance)).clock_drift(0.0)
    });
    Simulation::seeds(0..10, |_| {
        simulation(Some(Bug::CheckedBeforePause)).without(Fault::Pause)
    });
}
