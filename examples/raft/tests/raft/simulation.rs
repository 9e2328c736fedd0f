//! The whole system under random faults.

use std::sync::Arc;
use std::time::Duration;

use gorums_faults::{Client, Rng, Simulation};
use gorums_runtime::{Configuration, Manager, System};
use gorums_store::{Backend, Batch, Completion, Disk, DiskError, Pair};
use harness::flaws;
use harness::workload::{self, Operation, Outcome, Workload};
use raft::{Flaw, Members, Options, Replica};

use crate::registers::Registers;

#[derive(Clone, Copy, Debug)]
enum Bug {
    Protocol(Flaw),
    /// See [`KeepsTruncated`].
    TruncationNotPersisted,
}

/// Returns a simulation with three servers, with five, or with five whose membership changes.
fn simulation(seed: u64, bug: Option<Bug>) -> Simulation<impl Client + use<>> {
    let (servers, tolerated, changes_members) = match seed % 4 {
        1 => (5, 1, true),
        3 => (5, 2, false),
        _ => (3, 1, false),
    };
    let mut options = Options {
        // Compact often, so that lagging servers need snapshots.
        compact_after: 10 + seed % 100,
        ..Options::default()
    };
    if Rng::with_seed(seed).bool() {
        // Entries travel one at a time, so that a fault can separate them.
        (options.batch_bytes, options.window_requests) = (1, 1);
    }
    let replica = move |system: &System, disk: gorums_faults::Disk| {
        let (disk, flaw) = match bug {
            Some(Bug::Protocol(flaw)) => (disk.into(), Some(flaw)),
            Some(Bug::TruncationNotPersisted) => (Disk::new(Arc::new(KeepsTruncated(disk))), None),
            None => (disk.into(), None),
        };
        let members = members(&system.configuration(), servers as usize);
        let replica = Replica::with_options(system, disk, members, options, flaw);
        replica.expect("a valid disk").services()
    };
    let workload = Workload {
        swaps: true,
        ..Workload::default()
    };
    let clients = workload.clients(move |manager| User {
        registers: Registers::new(&manager),
        manager,
        changes_members,
    });
    Simulation::new(servers, replica, clients)
        .tolerates(tolerated)
        .time_scale(Duration::from_millis(300))
        .disk_errors()
        .clock_drift(0.1)
}

/// Returns `count` random servers.
fn members(servers: &Configuration, count: usize) -> Members {
    let servers = servers
        .nodes()
        .map(|node| (node.id(), node.address().to_owned()));
    Members::new(Rng::new().choose_multiple(servers, count))
}

struct User {
    registers: Registers,
    manager: Manager,
    changes_members: bool,
}

impl workload::Client for User {
    async fn perform(&self, operation: Operation) -> Option<Outcome> {
        if self.changes_members && fastrand::u8(..12) == 0 {
            let members = members(&self.manager.configuration(), 3);
            // A change that is refused or times out must be harmless too.
            let _ = self.registers.0.change_members(&members).await;
        }
        self.registers.perform(operation).await
    }
}

/// A disk that removes entries only when the start of the log moves.
#[derive(Debug)]
struct KeepsTruncated(gorums_faults::Disk);

impl Backend for KeepsTruncated {
    fn load(&self) -> Result<Vec<Pair>, DiskError> {
        Backend::load(&self.0)
    }

    fn commit(&self, batch: Batch, completion: Completion) {
        let mut changes: Vec<_> = batch.into_iter().collect();
        if !changes.iter().any(|(key, _)| key == b"log start") {
            changes.retain(|(_, value)| value.is_some());
        }
        self.0.commit_then(changes, || completion.succeed());
    }
}

#[test]
fn the_map_is_linearizable_under_faults() {
    Simulation::seeds(0..20, |seed| simulation(seed, None));
}

#[test]
fn flaws_are_found() {
    let common = [
        Bug::Protocol(Flaw::SmallQuorum),
        Bug::Protocol(Flaw::VoteNotPersisted),
        Bug::Protocol(Flaw::AnswerBeforeDisk),
        Bug::Protocol(Flaw::TermNotChecked),
        Bug::Protocol(Flaw::LogNotCompared),
        Bug::Protocol(Flaw::NoJointConfiguration),
        Bug::Protocol(Flaw::NoSessions),
        Bug::Protocol(Flaw::OldTermCounted),
        Bug::TruncationNotPersisted,
    ];
    let rare = [Bug::Protocol(Flaw::ReadWithoutRound)];
    flaws::search(&common, &rare, |seed, bug| simulation(seed, Some(bug)));
}
