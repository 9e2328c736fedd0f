//! Messages that are invalid, oversized, unanswered, or from an older member.

use std::time::Duration;

use gorums_openraft::InMemory;
use gorums_runtime::NodeId;
use gorums_runtime::tonic::Code;
use openraft_kv::proto::raft::Body;
use tokio::time::timeout;

use crate::Result;
use crate::cluster::{Cluster, GROUP, call_each_method, raw_client};

#[tokio::test(start_paused = true)]
async fn invalid_messages_get_errors_and_stop_no_member() -> Result {
    let cluster = Cluster::start(InMemory, |_, it| it).await?;
    cluster.grow().await?;
    let client = raw_client(cluster.system(3).manager(), 2)?;
    let mut rng = fastrand::Rng::with_seed(1);
    for len in 0..100 {
        // No variant or `bool` has such a value.
        let data: Vec<_> = (0..len).map(|_| rng.u8(5..)).collect();
        let codes = call_each_method(&client, &data).await;
        assert_eq!(codes, [Code::InvalidArgument; 3], "{data:?}");
    }
    // A vote, the previous log id, the entries, and the commit.
    let impossible: [&[&[u8]]; 3] = [
        &[&[9, 3, 0], &[0], &[0], &[0]],
        &[&[9, 3, 1], &[0], &[1, 9, 3, 77, 0], &[0]],
        &[&[9, 3, 1], &[0], &[1, 10, 3, 0, 0], &[0]],
    ];
    for data in impossible.map(<[_]>::concat) {
        let error = client
            .append(Body { data })
            .await
            .expect_err("it is invalid");
        assert!(error.to_string().contains("impossible"), "{error}");
    }
    let codes = call_each_method(&client, &vec![0; 5 << 20]).await;
    assert!(!codes.contains(&Code::Ok), "{codes:?}");
    cluster.put(2, "second").await?;
    assert_eq!(cluster.get(2).await?, "second");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn oversized_write_is_rejected_and_blocks_no_other() -> Result {
    const MAX_BYTES: usize = 200_000;
    let cluster = Cluster::start(InMemory, |_, it| {
        it.manager(|it| it.max_message_size(MAX_BYTES))
    })
    .await?;
    // The new members get these entries in messages within the limit.
    for _ in 0..5 {
        cluster.put(1, &"x".repeat(MAX_BYTES / 3)).await?;
    }
    cluster.grow().await?;
    for id in [1, 2] {
        let error = cluster
            .put(id, &"x".repeat(MAX_BYTES - 10))
            .await
            .expect_err("it is too large");
        assert!(error.to_string().contains("max_message_size"), "{error}");
        cluster.put(id, &"x".repeat(MAX_BYTES - 140)).await?;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn read_moves_on_from_a_silent_leader() -> Result {
    let cluster = Cluster::start(InMemory, |_, it| it).await?;
    cluster.grow().await?;
    cluster.put(2, "second").await?;
    cluster.systems.cut_off(NodeId::new(1));
    assert_eq!(
        timeout(Duration::from_secs(5), cluster.get(2)).await??,
        "second"
    );
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn vote_request_of_openraft_alpha_37_is_understood() -> Result {
    let cluster = Cluster::start(InMemory, |_, it| it).await?;
    cluster.grow().await?;
    let client = raw_client(cluster.system(3).manager(), 2)?;
    for is_transfer in [0, 1] {
        // The variant, the vote, the last log id, and the flag that overrides the leader's lease.
        let data = [&[1][..], &[9, 3, 0], &[1, 1, 1, 99], &[is_transfer]].concat();
        let is_granted = client.ask(Body { data }).await?.data[3];
        assert_eq!(is_granted, is_transfer);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn reads_and_writes_move_on_from_a_leader_that_has_shut_down() -> Result {
    let cluster = Cluster::start(InMemory, |_, it| it).await?;
    cluster.grow().await?;
    cluster.put(2, "second").await?;
    cluster.member(1).raft.shutdown().await?;
    let (read, ()) = tokio::try_join!(cluster.get(2), cluster.put(3, "second"))?;
    assert_eq!(read, "second");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn member_list_applies_if_the_log_has_no_valid_address() -> Result {
    let cluster = Cluster::start(InMemory, |_, it| it).await?;
    let endpoint = "localhost".to_owned();
    let change = openraft::ChangeMembers::SetNodes([(1, crate::Site { endpoint })].into());
    cluster
        .member(1)
        .raft
        .change_membership(change, false)
        .await?;
    cluster.grow().await?;
    cluster.put(2, "second").await?;
    assert_eq!(cluster.get(3).await?, "second");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn snapshot_of_a_member_without_end_markers_is_installed() -> Result {
    let cluster = Cluster::start(InMemory, |_, it| it).await?;
    let client = raw_client(cluster.system(3).manager(), 2)?;
    // The vote, the last log id, an empty membership, and an empty snapshot id.
    let header = [&[9, 3, 1][..], &[1, 9, 3, 99], &[0, 0, 0], &[0]].concat();
    let bodies = [header, vec![0]].map(|data| Body { data });
    client.install(futures::stream::iter(bodies)).await?;
    let installed = cluster.member(2).raft.get_snapshot().await?;
    assert_eq!(installed.ok_or("no snapshot")?.snapshot, [0]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn write_moves_on_from_a_process_that_has_removed_the_group() -> Result {
    let cluster = Cluster::start(InMemory, |_, it| it).await?;
    cluster.grow().await?;
    let leader = cluster.groups[0].remove(GROUP).ok_or("no member")?;
    leader.raft.shutdown().await?;
    cluster.put(2, "second").await?;
    assert_eq!(cluster.get(3).await?, "second");
    Ok(())
}
