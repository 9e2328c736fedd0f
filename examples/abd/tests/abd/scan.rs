//! The scan, beside other calls and commands.

use std::cell::Cell;
use std::time::Duration;

use abd::proto::ScanRequest;
use abd::{Client, Replicas};
use gorums_faults::Failure;
use gorums_members::Operator;
use gorums_runtime::System;
use gorums_runtime::tonic::{Code, Status};
use gorums_store::Disk;
use harness::cluster::Cluster;
use harness::peer;

use crate::simulation::member;

/// The keys of [`write_large_keys`] exceed this, and also the buffers of a download.
const REPLY_LIMIT_BYTES: usize = 1 << 20;

const LARGE_KEYS: usize = 256;

const LARGE_KEY_BYTES: usize = 128 << 10;

async fn found(size: u32) -> Result<Cluster, Failure> {
    let replica = |system: &System, disk: Disk| Ok::<_, !>(member(system, disk, None));
    let cluster = Cluster::start(size, replica).await?;

    Operator::new(connect(&cluster).await?).init().await?;
    Ok(cluster)
}

async fn connect(cluster: &Cluster) -> Result<Replicas, Failure> {
    let manager = peer::manager(cluster.peers(), Cluster::NAME)
        .reply_limit(usize::MAX, REPLY_LIMIT_BYTES)
        .default_timeout(Duration::from_secs(30));
    Ok(abd::connect(manager.connect_lazy().await?))
}

async fn write_large_keys(client: &Client) -> Result<(), Failure> {
    for number in 0..LARGE_KEYS {
        let key = format!("{number}{}", "k".repeat(LARGE_KEY_BYTES));
        client.write(&key, "v").await?;
    }
    Ok(())
}

#[tokio::test]
async fn scan_exceeds_the_reply_limit() -> Result<(), Failure> {
    let cluster = found(1).await?;
    let replicas = connect(&cluster).await?;
    write_large_keys(&Client::new(1, replicas.clone())).await?;

    assert_eq!(abd::scan(&replicas).await?.len(), LARGE_KEYS);
    Ok(())
}

#[tokio::test]
async fn unread_scan_holds_up_neither_a_write_nor_a_change() -> Result<(), Failure> {
    let cluster = found(1).await?;
    let replicas = connect(&cluster).await?;
    let client = Client::new(1, replicas.clone());
    write_large_keys(&client).await?;

    let stalled = connect(&cluster).await?.current().await?;
    let response = stalled
        .node(1.into())?
        .client()
        .scan(ScanRequest {})
        .await?;
    let mut keys = response.into_inner();
    keys.message().await?;

    client.write("k", "v").await?;
    // Even the removal of a stranger makes a new view.
    Operator::new(replicas).remove(2).await?;

    let rest = async {
        while keys.message().await?.is_some() {}
        Ok::<_, Status>(())
    };
    let error = rest.await.expect_err("a part must not pass for the whole");
    assert_eq!(error.code(), Code::FailedPrecondition, "{error}");
    Ok(())
}

#[tokio::test]
async fn command_goes_on_after_another_has_overtaken_its_scan() -> Result<(), Failure> {
    let cluster = found(3).await?;
    let rival = Operator::new(connect(&cluster).await?);
    let is_first_copy = Cell::new(true);
    let overtaken_copy = async |replicas| {
        if is_first_copy.replace(false) {
            rival.remove(3).await.expect("all members run");
        }
        abd::scan(&replicas).await.map(drop)
    };

    let operator = Operator::with_copy(connect(&cluster).await?, &overtaken_copy);
    let view = operator.remove(2).await?;
    assert_eq!(view.members().len(), 1, "{view}");
    Ok(())
}
