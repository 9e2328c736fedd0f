//! Both protocols under random faults and lost disks, while two operators change the members and
//! die in mid-command.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use gorums_faults::models::registers::{Operation, Outcome, Registers};
use gorums_faults::{Clients, Disk, Failure, Rng, Simulation};
use gorums_members::{ChangeError, Member, Operators, Tables, View};
use gorums_runtime::server::Router;
use gorums_runtime::{Manager, NodeId, System};
use tokio::time::{sleep, timeout};

use crate::acceptor::Acceptor;
use crate::lab::{Command, Protocol, ms};
use crate::proposer::{self, Acceptors};
use crate::proto::acceptors_gorums::AcceptorsReplicaServer;
use crate::{abd, own_storage};

const REPLICAS: u32 = 5;
const KEYS: [&str; 5] = ["", "a", "ab", "b", "c"];

/// The size from which a view survives a lost disk.
const MIN_REDUNDANT_SIZE: usize = 3;

struct Client {
    acceptors: Acceptors,
    protocol: Protocol,
    totals: Arc<Totals>,
    /// The value that the client has last seen under each key.
    seen: [u64; KEYS.len()],
}

impl gorums_faults::Client for Client {
    type Operation = Operation<usize, u64>;
    type Outcome = Outcome<u64>;

    fn next(&mut self, number: u64, rng: &mut Rng) -> Self::Operation {
        let key = rng.usize(..KEYS.len());
        match self.protocol {
            _ if rng.bool() => Operation::Read(key),
            Protocol::Abd | Protocol::OwnAbd => Operation::Write(key, number + 1),
            Protocol::CasPaxos => Operation::CompareAndSwap {
                key,
                expected: self.seen[key],
                new: number + 1,
            },
        }
    }

    async fn perform(&mut self, operation: &Self::Operation) -> Option<Self::Outcome> {
        let acceptors = &self.acceptors;
        match *operation {
            Operation::Read(key) => {
                self.seen[key] = self.protocol.read(acceptors, KEYS[key]).await.ok()?;
                Some(Outcome::Read(self.seen[key]))
            }
            Operation::Write(key, value) => {
                abd::write(acceptors, KEYS[key], value).await.ok()?;
                self.totals.writes.fetch_add(1, Relaxed);
                Some(Outcome::Written)
            }
            Operation::CompareAndSwap { key, expected, new } => {
                let swap = proposer::compare_and_set(acceptors, KEYS[key], expected, new);
                let is_set = swap.await.ok()?;
                self.totals.writes.fetch_add(1, Relaxed);
                if is_set {
                    self.seen[key] = new;
                }
                Some(Outcome::Swapped(is_set))
            }
        }
    }

    fn last(&mut self) -> Vec<Self::Operation> {
        (0..KEYS.len()).map(Operation::Read).collect()
    }
}

/// The totals of all seeds, which show that the runs were not idle.
#[derive(Default)]
struct Totals {
    seeds: AtomicU64,
    /// The writes and swaps that have returned.
    writes: AtomicU64,
    views: AtomicU64,
    lost_disks: AtomicU64,
    replaced_disks: AtomicU64,
}

/// The state that the operators of one run share with the simulator.
struct Site {
    protocol: Protocol,
    totals: Arc<Totals>,
    /// Whether the view is large enough for a loss, also if a running removal takes effect.
    is_redundant: Cell<bool>,
    /// The member whose disk is lost, and not replaced yet.
    lost: Cell<Option<NodeId>>,
    newest_view: Cell<u64>,
}

impl Site {
    fn may_lose(&self, id: NodeId) -> bool {
        let may_lose = self.is_redundant.get() && self.lost.get().is_none();
        if may_lose {
            self.lost.set(Some(id));
            self.totals.lost_disks.fetch_add(1, Relaxed);
        }
        may_lose
    }

    /// Runs `command` in a new operator, which dies at a random time in one of four runs.
    async fn run(&self, manager: &Manager, command: Command<'_>) -> Option<View> {
        let acceptors = proposer::connect(manager.clone());
        let run = self.protocol.operate(acceptors, command);
        let life = match fastrand::u8(..4) {
            0 => ms(fastrand::u64(..200)),
            _ => ms(60_000),
        };
        let view = timeout(life, run)
            .await
            .unwrap_or(Err(ChangeError::Contended))
            .ok()?;

        let newest = self
            .newest_view
            .replace(self.newest_view.get().max(view.number()));
        self.totals
            .views
            .fetch_add(view.number().saturating_sub(newest), Relaxed);
        Some(view)
    }

    /// Founds the cluster, and then replaces lost disks, and adds and removes members.
    async fn administer(&self, manager: Manager) -> Result<(), Failure> {
        while self.run(&manager, Command::Init).await.is_none() && self.newest_view.get() == 0 {
            sleep(ms(20)).await;
        }

        // The number of members that the view has at least. Only this operator removes any.
        let mut size = REPLICAS as usize;
        loop {
            self.is_redundant.set(size >= MIN_REDUNDANT_SIZE);
            sleep(ms(fastrand::u64(1..100))).await;

            let lost = self.lost.get();
            let id = lost.unwrap_or_else(random_replica);
            let address = manager.node(id)?.address();
            let command = match lost {
                Some(_) => Command::Replace(id, &address),
                None if fastrand::bool() => Command::Add(id, &address),
                None => Command::Remove(id),
            };
            if let Command::Remove(_) = command {
                size = size.saturating_sub(1);
                self.is_redundant.set(size >= MIN_REDUNDANT_SIZE);
            }

            if let Some(view) = self.run(&manager, command).await {
                size = view.members().len();
                if lost.is_some() {
                    self.lost.set(None);
                    self.totals.replaced_disks.fetch_add(1, Relaxed);
                }
            }
        }
    }

    /// Competes with the other operator.
    async fn interfere(&self, manager: Manager) -> Result<(), Failure> {
        loop {
            sleep(ms(fastrand::u64(1..1000))).await;
            let id = random_replica();
            let address = manager.node(id)?.address();
            let command = if fastrand::bool() {
                Command::Add(id, &address)
            } else {
                Command::Repair(id)
            };
            self.run(&manager, command).await;
        }
    }
}

fn random_replica() -> NodeId {
    NodeId::new(fastrand::u32(1..=REPLICAS))
}

fn start_member(protocol: Protocol, system: &System, disk: gorums_store::Disk) -> Router {
    if protocol == Protocol::OwnAbd {
        let acceptor = own_storage::Acceptor::open(disk.clone()).expect("valid slots");
        let member = Member::open(system, disk, Operators::anyone()).expect("a valid view");
        return member.guard(AcceptorsReplicaServer::new(acceptor));
    }

    let mut tables = Tables::load(disk).expect("a readable disk");
    let acceptor = Acceptor::open(&mut tables).expect("valid slots");
    let member = Member::with_tables(system, tables, Operators::anyone()).expect("a valid view");
    member.guard(AcceptorsReplicaServer::new(acceptor))
}

fn simulation(seed: u64, protocol: Protocol, totals: &Arc<Totals>) -> Simulation<Client> {
    let member = move |system: &System, disk: Disk| start_member(protocol, system, disk.into());

    let client_totals = Arc::clone(totals);
    let client = move |manager| Client {
        totals: Arc::clone(&client_totals),
        acceptors: proposer::connect(manager),
        protocol,
        seen: [0; KEYS.len()],
    };
    let clients = Clients::new(3, client).model(Registers::new(0));

    let site = Rc::new(Site {
        protocol,
        totals: Arc::clone(totals),
        is_redundant: Cell::new(false),
        lost: Cell::new(None),
        newest_view: Cell::new(0),
    });
    let administrator = Rc::clone(&site);
    let rival = Rc::clone(&site);

    let mut simulation = Simulation::new(REPLICAS, member, clients);
    // The other seeds test `init` under faults, where it rarely succeeds before the end of the run.
    if !seed.is_multiple_of(5) {
        simulation = simulation.before_faults(move |manager| async move {
            let acceptors = proposer::connect(manager);
            while protocol
                .operate(acceptors.clone(), Command::Init)
                .await
                .is_err()
            {}
            Ok(())
        });
    }

    simulation
        .client_managers(|manager| manager.default_timeout(ms(300)))
        .lost_disks(move |id| site.may_lose(id))
        .operator(move |manager| {
            let site = Rc::clone(&administrator);
            async move { site.administer(manager).await }
        })
        .operator(move |manager| {
            let site = Rc::clone(&rival);
            async move { site.interfere(manager).await }
        })
}

fn check(protocol: Protocol, seeds: u64) {
    let totals = Arc::new(Totals::default());
    Simulation::seeds(0..seeds, |seed| {
        totals.seeds.fetch_add(1, Relaxed);
        simulation(seed, protocol, &totals)
    });

    let seeds = totals.seeds.load(Relaxed);
    let writes = totals.writes.load(Relaxed);
    let views = totals.views.load(Relaxed);
    let lost = totals.lost_disks.load(Relaxed);
    let replaced = totals.replaced_disks.load(Relaxed);
    println!(
        "{protocol:?}: {writes} writes, {views} views, {lost} lost disks, {replaced} of them replaced"
    );

    // A single seed may be quiet.
    if seeds >= 30 {
        assert!(writes > 15 * seeds && views > 3 * seeds && replaced > seeds / 3);
    }
}

#[test]
fn abd_is_linearizable() {
    check(Protocol::Abd, 30);
}

#[test]
fn caspaxos_is_linearizable() {
    check(Protocol::CasPaxos, 30);
}

#[test]
fn abd_with_its_own_copy_is_linearizable() {
    check(Protocol::OwnAbd, 10);
}
