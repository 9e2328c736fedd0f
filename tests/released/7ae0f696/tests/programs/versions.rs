//! The runtime's version in snapshots. Later releases report their own numbers.

use gorums_runtime::status::{ClusterStatus, Snapshot};
use gorums_runtime::{NodeId, Server, System, testing};

use crate::SECOND;

#[tokio::test(start_paused = true)]
async fn managers_and_members_report_their_version() {
    let systems = testing::systems(2, |system: &System| Server::new(system.status_service())).await.unwrap();
    let manager = systems.client(NodeId::new(100)).connect().await.unwrap();

    let version = manager.status().runtime_version.unwrap();
    let numbers = Vec::from_iter(version.split(['.', '-', '+']).take(3).map(|number| number.parse::<u32>().unwrap()));
    assert!(numbers >= vec![0, 1, 1], "{version}");

    let status = ClusterStatus::query(&manager.configuration(), SECOND).await;
    let versions = status.answers().values().map(|answer| answer.as_ref().unwrap().runtime_version.as_ref());
    assert_eq!(Vec::from_iter(versions), [Some(&version); 2]);
    assert!(format!("{status:#}").contains(&version), "{status:#}");

    assert_eq!(Snapshot::from_iter(manager.status().nodes).runtime_version, None);
}
