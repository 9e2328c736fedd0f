//! A cluster on `gorums-openraft`.

use std::collections::BTreeSet;
use std::{error::Error, sync::Arc};

use gorums_openraft::{Member, TypeConfig};
use gorums_runtime::server::{Groups, Router};
use gorums_runtime::testing::{self, Systems};
use gorums_runtime::tonic::Code;
use gorums_runtime::{RunningSystem, System};
use openraft::EmptyNode;
use openraft::storage::{RaftLogStorage, RaftStateMachine};
use tokio::time::timeout;

use crate::raft_storage::{Storage, Types};
use crate::{FIRST, SECOND};

const GROUP: u64 = 1;

/// The README's example. It is only compiled, because the tests use a network in memory.
async fn start<C: TypeConfig, M: RaftStateMachine<C, SnapshotData = Vec<u8>>>(
    id: u32,
    members: Vec<(u32, &str)>,
    (log, machine): (impl RaftLogStorage<C>, M),
) -> Result<(Arc<Member<C, M>>, RunningSystem), Box<dyn Error>> {
    let system = System::builder(id, members).cluster("prod").bind().await?;
    let config = openraft::Config {
        enable_pre_vote: Some(true),
        ..Default::default()
    };
    let member = Arc::new(Member::start(&system, GROUP, config, log, machine).await?);
    let groups = Groups::new();
    groups.insert(GROUP, Arc::clone(&member));
    let services = Router::new()
        .add_replica(gorums_openraft::service(&groups))
        .add_replica(system.status_service());
    Ok((member, system.serve(services)?))
}

struct Process {
    member: Arc<Member<Types, Storage>>,
    storage: Storage,
}

async fn cluster(size: u32) -> (Systems, Vec<Process>) {
    let groups: Vec<Groups<Member<Types, Storage>>> = (0..size).map(|_| Groups::new()).collect();
    let served = groups.clone();
    let service = move |system: &System| gorums_openraft::service(&served[system.id().get() as usize - 1]);
    let systems = testing::systems(size, service).await.unwrap();

    let mut processes = Vec::new();
    for (id, groups) in systems.ids().zip(groups) {
        let config = openraft::Config { enable_pre_vote: Some(true), max_in_snapshot_log_to_keep: 0, ..Default::default() };
        let storage = Storage::default();
        let member = Member::start(&systems.system(id), GROUP, config, storage.clone(), storage.clone()).await;

        let member = Arc::new(member.unwrap());
        groups.insert(GROUP, Arc::clone(&member));
        processes.push(Process { member, storage });
    }
    (systems, processes)
}

#[tokio::test(start_paused = true)]
async fn any_member_writes_and_reads() {
    let test = async {
        let (systems, processes) = cluster(3).await;
        processes[0].member.raft.initialize(BTreeSet::from([1, 2, 3])).await.unwrap();

        let oversized = "x".repeat(systems.system(FIRST).manager().max_message_size());
        let error = processes[0].member.client_write(oversized).await.unwrap_err();
        assert_eq!(error.code(), Code::OutOfRange);

        for (number, process) in (1..).zip(&processes) {
            assert_eq!(process.member.client_write(format!("{number}")).await.unwrap(), number);
        }

        for process in &processes {
            process.member.ensure_linearizable().await.unwrap();
            assert_eq!(process.storage.text(), b"123");
        }
    };
    timeout(60 * SECOND, test).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn new_member_catches_up_from_a_snapshot() {
    let test = async {
        let (_systems, processes) = cluster(2).await;
        let leader = &processes[0].member;
        leader.raft.initialize(BTreeSet::from([1])).await.unwrap();
        leader.client_write("old".to_owned()).await.unwrap();

        leader.raft.trigger().snapshot().await.unwrap();
        leader.raft.wait(None).metrics(|metrics| metrics.purged.is_some(), "the purge").await.unwrap();

        leader.raft.add_learner(2, EmptyNode {}, true).await.unwrap();
        processes[1].member.ensure_linearizable().await.unwrap();
        assert_eq!(processes[1].storage.text(), b"old");
    };
    timeout(60 * SECOND, test).await.unwrap();
}
