//! The atomic register of Attiya, Bar-Noy and Dolev.

use std::sync::Mutex;
use std::time::{Duration, UNIX_EPOCH};

use gorums_faults::models::registers::{Operation, Outcome, Registers};
use gorums_faults::{Client, Clients, Disk, Rng, Simulation};
use gorums_runtime::tonic::Status;
use gorums_runtime::{CallOptions, Context, Manager, wall_clock};

use crate::proto::abd_gorums::{AbdConfiguration, AbdReplica, AbdReplicaServer};
use crate::proto::{Empty, Versioned};
use crate::support::{assert_found, load, save, selected};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Bug {
    /// A read returns a value that only a minority has.
    NoWriteBack,
    /// A replica acknowledges a write before it is durable.
    AckBeforeCommit,
    /// A replica acknowledges a repeated write while the first is not yet durable.
    AckOfPendingWrite,
    /// A replica commits the version first, and then the value.
    SeparateCommits,
    /// A replica acknowledges a write whose commit failed.
    IgnoredCommitError,
    /// A write that misses its majority settles for any reachable replica.
    SloppyQuorum,
    /// A write whose outcome is unknown is repeated with a new version, and so takes effect twice.
    RetriedWrite,
    /// Versions are timestamps from a replica's clock.
    LastWriteWins,
}

pub(crate) struct Replica {
    current: Mutex<Versioned>,
    disk: Disk,
    bug: Option<Bug>,
}

impl Replica {
    pub(crate) fn start(disk: Disk, bug: Option<Bug>) -> AbdReplicaServer {
        AbdReplicaServer::new(Self {
            current: Mutex::new(load(&disk, "register")),
            disk,
            bug,
        })
    }
}

/// Values are unique, so they break ties between concurrent writers.
fn order(state: &Versioned) -> (u64, u64) {
    (state.version, state.value)
}

impl AbdReplica for Replica {
    async fn query(&self, _: &Context, _: Empty) -> Result<Versioned, Status> {
        Ok(*self.current.lock().unwrap())
    }

    async fn time(&self, _: &Context, _: Empty) -> Result<Versioned, Status> {
        let version = wall_clock().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64;
        Ok(Versioned { version, value: 0 })
    }

    async fn store(&self, _: &Context, new: Versioned) -> Result<Empty, Status> {
        let old = *self.current.lock().unwrap();
        match (self.bug, order(&new) > order(&old)) {
            (Some(Bug::AckOfPendingWrite), false) => return Ok(Empty {}),
            (Some(Bug::SeparateCommits), true) => {
                let version = new.version;
                save(&self.disk, "register", &Versioned { version, ..old }).await?;
            }
            _ => {}
        }
        let durable = {
            let mut current = self.current.lock().unwrap();
            *current = std::cmp::max_by_key(*current, new, order);
            save(&self.disk, "register", &*current)
        };
        match self.bug {
            Some(Bug::AckBeforeCommit) => {}
            Some(Bug::IgnoredCommitError) => drop(durable.await),
            _ => durable.await?,
        }
        Ok(Empty {})
    }
}

pub(crate) struct User {
    replicas: AbdConfiguration,
    bug: Option<Bug>,
}

impl User {
    pub(crate) fn new(manager: &Manager, bug: Option<Bug>) -> Self {
        let options = CallOptions::inherit().with_timeout(Duration::from_millis(300));
        Self {
            replicas: AbdConfiguration::new(manager.configuration()).with_options(options),
            bug,
        }
    }

    async fn query(&self) -> Option<Versioned> {
        self.replicas
            .query(Empty {})
            .majority()
            .await
            .ok()?
            .take_max_by_key(order)
    }

    async fn store(&self, state: Versioned) -> Option<()> {
        let mut result = self.replicas.store(state).majority().await;
        if result.is_err() && self.bug == Some(Bug::SloppyQuorum) {
            result = self.replicas.store(state).threshold(1).await;
        }
        result.ok().map(drop)
    }

    async fn write(&self, value: u64) -> Option<()> {
        let latest = match self.bug {
            Some(Bug::LastWriteWins) => self
                .replicas
                .time(Empty {})
                .threshold(1)
                .await
                .ok()?
                .take_first()?,
            _ => self.query().await?,
        };
        self.store(Versioned {
            version: latest.version + 1,
            value,
        })
        .await
    }
}

impl Client for User {
    type Operation = Operation<(), u64>;
    type Outcome = Outcome<u64>;

    fn next(&mut self, number: u64, rng: &mut Rng) -> Self::Operation {
        if rng.bool() {
            Operation::Read(())
        } else {
            Operation::Write((), number)
        }
    }

    async fn perform(&mut self, operation: &Self::Operation) -> Option<Self::Outcome> {
        if let Operation::Write((), value) = *operation {
            match self.write(value).await {
                None if self.bug == Some(Bug::RetriedWrite) => self.write(value).await?,
                result => result?,
            }
            return Some(Outcome::Written);
        }
        let latest = self.query().await?;
        if self.bug != Some(Bug::NoWriteBack) {
            self.store(latest).await?;
        }
        Some(Outcome::Read(latest.value))
    }
}

pub(crate) fn simulation(bug: Option<Bug>) -> Simulation<User> {
    let clients = Clients::new(4, move |manager| User::new(&manager, bug)).model(Registers::new(0));
    Simulation::new(3, move |_, disk| Replica::start(disk, bug), clients)
        .disk_errors()
        .clock_offset(Duration::from_millis(100))
}

#[test]
fn correct_protocol_holds() {
    Simulation::seeds(0..20, |_| simulation(None).tolerates(1));
}

#[test]
fn bugs_are_found() {
    use Bug::*;
    let common = [
        NoWriteBack,
        AckBeforeCommit,
        IgnoredCommitError,
        SloppyQuorum,
        RetriedWrite,
        LastWriteWins,
    ];
    for bug in selected(&common, &[AckOfPendingWrite, SeparateCommits]) {
        assert_found(bug, simulation);
    }
}
