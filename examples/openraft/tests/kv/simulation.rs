//! The store under random faults.
//!
//! openraft draws random numbers of its own and uses `watch` channels, so a seed does not always
//! repeat exactly.

use std::collections::BTreeMap;
use std::time::Duration;

use gorums_faults::{Client, Simulation};
use gorums_openraft::Encoding;
use gorums_runtime::server::Groups;
use gorums_runtime::{CallOptions, Manager, System};
use harness::workload::{self, Operation, Outcome, Workload};
use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::testing::log_id;
use openraft::type_config::alias::EntryOf;
use openraft::{BasicNode, Config, Entry, EntryPayload, SnapshotPolicy};
use openraft_kv::proto::store::store_gorums::{StoreConfiguration, StoreNode};
use openraft_kv::proto::store::{Key, Pair};
use openraft_kv::{Log, Member, StateMachine, Types, config, services};

const GROUP: u64 = 7;

/// A client that sends each operation to a random member.
struct Registers(Vec<StoreNode>);

impl Registers {
    fn new(manager: Manager) -> Self {
        let options = CallOptions::inherit()
            .group(GROUP)
            .with_timeout(Duration::from_millis(500));
        Self(
            StoreConfiguration::new(manager.configuration())
                .with_options(options)
                .nodes()
                .collect(),
        )
    }
}

impl workload::Client for Registers {
    async fn perform(&self, operation: Operation) -> Option<Outcome> {
        let member = fastrand::choice(&self.0)?;
        match operation {
            Operation::Read(key) => {
                let value = member
                    .get(Key {
                        key: key.to_string(),
                    })
                    .await
                    .ok()?
                    .value;
                Some(Outcome::Read(
                    value.map_or(0, |value| value.parse().expect("a number")),
                ))
            }
            Operation::Write(key, value) => {
                let (key, value) = (key.to_string(), value.to_string());
                member.put(Pair { key, value }).await.ok()?;
                Some(Outcome::Written)
            }
            Operation::CompareAndSwap { .. } => unreachable!("not in the workload"),
        }
    }
}

/// Returns the entry with which each member's log starts, so that the group does not depend on its
/// first leader. `initialize` gives each member's entry another id, and a leader discards those.
fn first_entry(system: &System) -> EntryOf<Types> {
    let configuration = system.configuration();
    let nodes = configuration
        .nodes()
        .map(|node| (node.id().get().into(), BasicNode::new(node.address())));
    let nodes: BTreeMap<u64, _> = nodes.collect();

    Entry {
        log_id: log_id::<Types>(0, 0, 0),
        payload: EntryPayload::Membership(nodes.into()),
    }
}

async fn start(system: System, groups: Groups<Member>, (mut log, machine): (Log, StateMachine)) {
    let state = log.get_log_state().await.expect("a log in memory");
    if state.last_log_id.is_none() {
        let appended = log.blocking_append([first_entry(&system)]).await;
        appended.expect("a log in memory");
    }

    // A short log, so that lagging members need snapshots.
    let config = Config {
        snapshot_policy: SnapshotPolicy::LogsSinceLast(20),
        max_in_snapshot_log_to_keep: 5,
        ..config()
    };
    let builder = Member::builder(&system, GROUP, config, Encoding::MessagePack);
    let member = builder.start(log, machine).await;
    groups.insert(GROUP, member.expect("start"));
}

fn simulation() -> Simulation<impl Client> {
    // The example stores its state in memory. Keeping it across crashes models a disk that commits
    // instantly.
    let stored: [(Log, StateMachine); 3] = Default::default();
    let replica = move |system: &System, _| {
        let groups = Groups::default();
        let router = services(&groups);
        tokio::spawn(start(
            system.clone(),
            groups,
            stored[system.id().get() as usize - 1].clone(),
        ));
        router
    };
    Simulation::new(3, replica, Workload::default().clients(Registers::new))
        .tolerates(1)
        .time_scale(Duration::from_millis(config().election_timeout_max))
}

#[test]
fn store_is_linearizable_under_faults() {
    Simulation::seeds(0..10, |_| simulation());
}
