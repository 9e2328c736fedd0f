//! A follower catches up over a slow link.

use std::time::Duration;

use gorums_faults::{Cluster, Failure, seeds, simulate};
use gorums_runtime::NodeId;
use raft::proto::clients_gorums::ClientsConfiguration;
use raft::{Client, Replica};

#[test]
fn leader_stays_while_a_follower_catches_up_over_a_saturated_link() {
    seeds::all_hold(0..3, |seed| simulate(catch_up(seed)));
}

async fn catch_up(seed: u64) -> Result<(), Failure> {
    let cluster = Cluster::start(3, seed, |system, disk| {
        Replica::new(system, disk.into())
            .expect("a valid disk")
            .services()
    })
    .await?;
    let servers = ClientsConfiguration::new(cluster.client(1).await?.configuration());
    let client = Client::new(servers.clone(), Duration::from_secs(30));
    client.put("k", "a").await?;
    let before = servers.node(NodeId::new(1))?.inspect(()).await?;
    let [leader, slow, other] =
        [2, 0, 1].map(|offset| NodeId::new((before.leader + offset) % 3 + 1));
    cluster.kill(slow);
    for _ in 0..100 {
        client.put("k", &"x".repeat(5000)).await?;
    }
    // One batch of entries takes longer than an election timeout.
    let _ = cluster.systems().link(leader, slow).with_rate(500_000);
    cluster.restart(slow).await?;
    cluster.systems().connected().await;
    // From now on, the leader needs the slow follower's replies to its heartbeats.
    cluster.kill(other);
    client.put("k", "b").await?;
    let after = servers.node(leader)?.inspect(()).await?;
    assert_eq!((after.is_leader, after.term), (true, before.term));
    Ok(())
}
