//! A test with more writes than the disks can take, on a simulated clock.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future::join_all;
use gorums_store::{Backend, Batch, Completion, Disk, DiskError, Pair, StoredViews, ViewRecord};
use tokio::time::{Instant, sleep, sleep_until};

use crate::client::Client;
use crate::test_cluster::TestCluster;

const WRITE_TIME: Duration = Duration::from_millis(5);

/// A disk that writes one batch at a time, and is busy until the given instant.
#[derive(Debug)]
struct SlowDisk(Mutex<Instant>);

impl Backend for SlowDisk {
    fn load(&self) -> Result<Vec<Pair>, DiskError> {
        Ok(Vec::new())
    }

    fn commit(&self, batch: Batch, completion: Completion) {
        let mut busy_until = self.0.lock().unwrap();
        if batch != Batch::new() {
            *busy_until = Instant::now().max(*busy_until) + WRITE_TIME;
        }

        let written = sleep_until(*busy_until);
        tokio::spawn(async move {
            written.await;
            completion.succeed();
        });
    }

    fn open_views(&self) -> Result<StoredViews, DiskError> {
        Ok(StoredViews {
            disk_id: 1,
            record: Vec::new(),
        })
    }

    fn commit_views(&self, _: ViewRecord, completion: Completion) {
        completion.succeed();
    }
}

#[tokio::test(start_paused = true)]
async fn overloaded_disks_still_complete_writes() {
    let slow_disk = || Disk::new(Arc::new(SlowDisk(Mutex::new(Instant::now()))));
    let cluster = TestCluster::found(slow_disk).await.unwrap();
    let managers = join_all((0..200).map(|_| cluster.connect())).await;
    let managers: Vec<_> = managers.into_iter().map(Result::unwrap).collect();

    // Twice the capacity, for 12 seconds.
    let mut writes = Vec::new();
    for (number, manager) in managers.iter().cycle().take(4800).enumerate() {
        let mut client = Client::new(manager.clone());
        let write = async move { client.write("value".into()).await.is_ok() };
        writes.push(tokio::spawn(write));
        if number % 2 == 1 {
            sleep(WRITE_TIME).await;
        }
    }

    // The disks can take 1,000 of the last 2,000 writes.
    let results = join_all(writes.split_off(2800)).await;
    let successes = results
        .iter()
        .filter(|result| matches!(result, Ok(true)))
        .count();
    assert!(successes >= 800, "{successes} writes succeeded");
}
