//! Programs that use the features added since 2f6c8fcc.

mod names;
mod public_items;
mod raft;
mod raft_storage;

use std::time::Duration;

use gorums_runtime::status::ClusterStatus;
use gorums_runtime::tonic::Code;
use gorums_runtime::{NodeId, System, testing};
use gorums_store::{Batch, Owner, Peer, Store, StoreError};
use tempfile::TempDir;

const SECOND: Duration = Duration::from_secs(1);
const FIRST: NodeId = NodeId::new(1);

fn open(dir: &TempDir) -> Store {
    let founders = vec![Peer { id: 1, address: "one.test:4000".to_owned() }];
    let owner = Owner { system: "map", member: 1, founders, replacement: "replace it" };
    Store::open(dir.path().join("1.redb"), owner).unwrap()
}

#[tokio::test(start_paused = true)]
async fn member_refuses_a_client_of_another_cluster() {
    let systems = testing::systems_with(1, |_, system| system.cluster("prod"), System::status_service).await.unwrap();

    let own = systems.client(NodeId::new(100)).cluster("prod").connect().await.unwrap();
    let status = ClusterStatus::query(&own.configuration(), SECOND).await;
    assert!(status.is_healthy(), "{status:#}");

    let foreign = systems.client(NodeId::new(101)).cluster("staging").connect_lazy().await.unwrap();
    let status = ClusterStatus::query(&foreign.configuration(), SECOND).await;
    let error = status.answers()[&FIRST].as_ref().unwrap_err().status();
    assert_eq!(error.code(), Code::FailedPrecondition);
    assert!(error.message().contains("prod") && error.message().contains("staging"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn status_shows_a_problem_until_it_is_dropped() {
    let systems = testing::systems(1, System::status_service).await.unwrap();
    let system = systems.system(FIRST);

    let problem = system.report_problem("out of space");
    let status = ClusterStatus::query(&system.configuration(), SECOND).await;
    assert!(!status.is_healthy());
    assert_eq!(status.answers()[&FIRST].as_ref().unwrap().problems, ["out of space"]);

    drop(problem);
    let status = ClusterStatus::query(&system.configuration(), SECOND).await;
    assert!(status.is_healthy(), "{status:#}");
}

#[test]
fn store_keeps_its_cluster_name_until_it_is_forgotten() {
    let dir = TempDir::new().unwrap();
    let store = open(&dir);
    store.set_cluster("prod").unwrap();
    store.start().unwrap();
    drop(store);

    let store = open(&dir);
    assert_eq!(store.cluster().as_deref(), Some("prod"));
    assert_eq!(store.founders_name().as_deref(), Some("map:1"));
    assert!(matches!(store.set_cluster("staging"), Err(StoreError::Open { .. })));

    store.forget_cluster();
    store.set_cluster("staging").unwrap();
}

#[tokio::test]
async fn flush_writes_earlier_commits() {
    let dir = TempDir::new().unwrap();
    let store = open(&dir);
    store.start().unwrap();

    let _commit = store.disk().commit(Batch::new().put([1], [2]));
    store.flush(600 * SECOND).await.unwrap();
    assert_eq!(store.disk().load().unwrap(), [(vec![1], vec![2])]);
}
