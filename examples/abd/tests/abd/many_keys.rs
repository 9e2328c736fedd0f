//! Changes of members with many keys, while a writer runs.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use abd::proto::QueryRequest;
use abd::{Client, Replicas};
use futures::{StreamExt, TryStreamExt, stream};
use gorums_faults::Failure;
use harness::peer;
use harness::processes::{CLUSTER, Processes};
use tokio::task::block_in_place;

use crate::site::{ABD, success};

/// The number of keys. The `KEYS` environment variable overrides it.
const KEYS: usize = 3_000;

const MAX_CONCURRENT_CALLS: usize = 256;

#[tokio::test(flavor = "multi_thread")]
async fn members_change_without_a_failed_or_lost_write() -> Result<(), Failure> {
    let keys = std::env::var("KEYS").map_or(Ok(KEYS), |keys| keys.parse())?;
    let dir = tempfile::tempdir()?;
    let mut processes = Processes::start(ABD, dir.path(), 3)?;
    processes.init()?;

    // The only seed is the member that the test removes.
    let manager = peer::manager(&processes.peers()[..1], CLUSTER);
    let manager = manager.default_timeout(Duration::from_secs(30));
    let replicas = abd::connect(manager.connect_lazy().await?);
    let client = Client::new(1, replicas.clone());
    for_each_key("old", keys, async |key| {
        Ok(client.write(&key, &key).await?)
    })
    .await?;

    let is_done = Arc::new(AtomicBool::new(false));
    let writer = Client::new(2, replicas.clone());
    let writer = tokio::spawn(write_until(writer, Arc::clone(&is_done)));

    processes.add(&[])?;
    change(&processes, &["add", "4"])?;
    assert_member_has(&replicas, 4, keys).await?;

    processes.kill(1)?;
    fs::remove_file(dir.path().join("2.redb"))?;
    processes.restart(1)?;
    change(&processes, &["replace", "2"])?;
    assert_member_has(&replicas, 2, keys).await?;

    change(&processes, &["remove", "1"])?;
    is_done.store(true, Ordering::Relaxed);
    let written = writer.await??;
    assert!(written > 0);

    // Only the two new files remain.
    processes.kill(0)?;
    processes.kill(2)?;
    let assert_read = async |key: String| {
        assert_eq!(client.read(&key).await?, Some(key));
        Ok(())
    };
    for_each_key("old", keys, &assert_read).await?;
    for_each_key("new", written, &assert_read).await
}

/// Writes one new key after another, and returns their number.
async fn write_until(client: Client, is_done: Arc<AtomicBool>) -> Result<usize, abd::ClientError> {
    let mut written = 0;
    while !is_done.load(Ordering::Relaxed) {
        let key = format!("new {written}");
        client.write(&key, &key).await?;
        written += 1;
    }
    Ok(written)
}

/// Runs a command of `members`, and prints its time.
fn change(processes: &Processes, command: &[&str]) -> Result<(), Failure> {
    let start = Instant::now();
    let output = block_in_place(|| processes.run(&[&["members"], command].concat(), ""))?;
    println!("{command:?} took {:.1?}", start.elapsed());

    success(output);
    Ok(())
}

/// Asserts that the member `id` itself has the old keys.
async fn assert_member_has(replicas: &Replicas, id: u32, keys: usize) -> Result<(), Failure> {
    let member = replicas.current().await?.node(id.into())?;
    let assert_stored = async |key: String| {
        let stored = member.query(QueryRequest { key: key.clone() }).await?;
        assert_eq!(stored.value, key, "member {id}");
        Ok(())
    };
    for_each_key("old", keys, assert_stored).await
}

async fn for_each_key(
    prefix: &str,
    keys: usize,
    step: impl AsyncFn(String) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let steps = stream::iter(0..keys).map(|number| step(format!("{prefix} {number}")));
    steps
        .buffer_unordered(MAX_CONCURRENT_CALLS)
        .try_collect()
        .await
}
