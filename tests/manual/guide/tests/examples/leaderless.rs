// The test of the section on leaderless stores, which includes this file.

use std::sync::Arc;

const NODES: u32 = 12;
const KEYS: u32 = 120;

/// The duration of the request that keeps a replica busy. It is shorter than the grace period.
const BUSY_TIME: Duration = Duration::from_millis(100);

/// Places a key, which is a number, on three neighbours of a ring.
fn replica_set(key: &str) -> [NodeId; 3] {
    let position: u32 = key.parse().expect("a number");
    [0, 1, 2].map(|offset| NodeId::new((position + offset) % NODES + 1))
}

fn batch_of(keys: std::ops::Range<u32>) -> Batch {
    let entries = keys.map(|key| Entry {
        key: key.to_string(),
        ..entry("value", 1)
    });
    Batch {
        entries: entries.collect(),
    }
}

/// A replica that an empty batch keeps busy.
#[derive(Default)]
struct Shard(Entries);

impl BatchesReplica for Shard {
    async fn write_batch(&self, _: &Context, batch: Batch) -> Result<(), Status> {
        if batch.entries.is_empty() {
            tokio::time::sleep(BUSY_TIME).await;
        }
        for entry in batch.entries {
            self.0.put(entry);
        }
        Ok(())
    }
}

struct Ring {
    shards: Vec<Arc<Shard>>,
    all: BatchesConfiguration,
    _servers: testing::Servers,
}

impl Ring {
    async fn start(down: &[u32]) -> crate::Result<Self> {
        let shards: Vec<Arc<Shard>> = (0..NODES).map(|_| Arc::default()).collect();
        let services = shards.iter().cloned().map(BatchesReplicaServer::shared);
        let servers = testing::Servers::start(services.map(|service| {
            let link = testing::Link::new();
            link.set_delay(Duration::from_millis(1));
            (service, link)
        }));
        for id in down {
            servers.kill(NodeId::new(*id));
        }

        let builder = servers.client().default_timeout(Duration::from_secs(1));
        let manager = builder.connect_lazy().await?;
        let ring = Self {
            shards,
            all: BatchesConfiguration::new(manager.configuration()),
            _servers: servers,
        };

        // Open the streams.
        ring.keep_busy();
        tokio::time::sleep(2 * BUSY_TIME).await;
        Ok(ring)
    }

    fn keep_busy(&self) {
        let empty = Batch::default();
        let call = self.all.write_batch(empty, |empty, _| Some(empty.clone()));
        call.first().start().detach();
    }

    /// Waits for queued requests, and counts the keys that have at least `copies` copies.
    async fn keys_with(&self, copies: usize) -> usize {
        tokio::time::sleep(2 * BUSY_TIME).await;

        let has_copies = |name: &String| {
            let key = Key { name: name.clone() };
            let entries = self.shards.iter().map(|shard| shard.0.get(&key));
            entries.filter(|entry| entry.version > 0).count() >= copies
        };
        let names = (0..KEYS).map(|key| key.to_string());
        names.filter(has_copies).count()
    }
}

#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn test() -> crate::Result {
    assert_majority_per_key_suffices().await?;
    assert_grace_collects_the_other_replies().await?;

    assert_eq!(keys_without_grace(|_| {}).await?, 100);
    assert_eq!(keys_without_grace(Ring::keep_busy).await?, 100);
    Ok(())
}

async fn assert_majority_per_key_suffices() -> crate::Result {
    for keys in [0, 1, KEYS] {
        let ring = Ring::start(&[1, 4, 7, 10]).await?;
        write(&ring.all, batch_of(0..keys)).await?;

        assert_eq!(ring.keys_with(2).await, keys as usize);
        assert_eq!(ring.keys_with(3).await, 0);
    }
    Ok(())
}

async fn assert_grace_collects_the_other_replies() -> crate::Result {
    let ring = Ring::start(&[1, 2]).await?;
    ring.keep_busy();

    let outcome = write(&ring.all, batch_of(0..KEYS)).await;
    let error = outcome.expect_err("20 keys have no majority");
    assert_eq!(error.replied().len(), 10);
    assert_eq!(ring.keys_with(2).await, 100);
    Ok(())
}

/// Returns the number of keys that a failed batch writes to a majority, after `prepare`.
async fn keys_without_grace(prepare: fn(&Ring)) -> crate::Result<usize> {
    let ring = Ring::start(&[1, 2]).await?;
    prepare(&ring);

    let batch = batch_of(0..KEYS);
    let quorums = quorums_for(&batch).ok_or("an empty batch")?;
    let call = ring.all.write_batch(batch, part_for).quorum_of(&quorums);
    call.await.expect_err("20 keys have no majority");
    Ok(ring.keys_with(2).await)
}
