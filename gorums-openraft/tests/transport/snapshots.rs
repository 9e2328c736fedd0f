//! Snapshots that are large, slow, or fail halfway.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

use gorums_openraft::{InMemory, SnapshotCodec};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::sleep;

use crate::cluster::{Cluster, Setup};
use crate::{Result, SECOND};

const MIB: usize = 1 << 20;
const PADDING_MIB: usize = 150;

/// A codec that pads snapshots, and decodes one MiB a second.
#[derive(Clone, Default)]
struct Padded {
    unread_mib: Arc<AtomicUsize>,
    max_unread_mib: Arc<AtomicUsize>,
}

impl SnapshotCodec<Vec<u8>> for Padded {
    async fn encode(
        &self,
        data: Vec<u8>,
        mut to: impl AsyncWrite + Send + Unpin,
    ) -> io::Result<()> {
        for _ in 0..PADDING_MIB {
            let unread = self.unread_mib.fetch_add(1, Relaxed);
            self.max_unread_mib.fetch_max(unread, Relaxed);
            to.write_all(&vec![0; MIB]).await?;
        }
        to.write_all(&data).await
    }

    async fn decode(&self, mut from: impl AsyncRead + Send + Unpin) -> io::Result<Vec<u8>> {
        for _ in 0..PADDING_MIB {
            from.read_exact(&mut vec![0; MIB]).await?;
            self.unread_mib.fetch_sub(1, Relaxed);
            sleep(Duration::from_secs(1)).await;
        }
        SnapshotCodec::<Vec<u8>>::decode(&InMemory, from).await
    }
}

#[tokio::test(start_paused = true)]
async fn slow_snapshot_has_backpressure_and_outlasts_all_timeouts() -> Result {
    let codec = Padded::default();
    let cluster = Cluster::with_codec(codec.clone())
        .configure(move |_, system| system.manager(|manager| manager.default_timeout(SECOND)))
        .one_voter(Setup::default())
        .await?;
    cluster.compact(1).await?;
    cluster.add_learner(2, 2).await?;
    assert_eq!(cluster.get(2).await?, "first");
    let buffered = codec.max_unread_mib.load(Relaxed);
    // The server's window and backlog.
    assert!((1..=20 + 64).contains(&buffered), "{buffered} MiB");
    Ok(())
}

#[derive(Clone, Copy)]
enum Fault {
    Fail,
    Hang,
    Truncate,
}

/// A codec whose first attempts to encode have faults.
#[derive(Clone)]
struct Faulty(&'static [Fault], Arc<AtomicUsize>);

impl SnapshotCodec<Vec<u8>> for Faulty {
    async fn encode(
        &self,
        data: Vec<u8>,
        mut to: impl AsyncWrite + Send + Unpin,
    ) -> io::Result<()> {
        let Self(faults, attempts) = self;
        to.write_all(&data[..1]).await?;
        sleep(Duration::from_secs(1)).await;
        match faults.get(attempts.fetch_add(1, Relaxed)) {
            Some(Fault::Fail) => Err(io::Error::other("a bad sector")),
            Some(Fault::Hang) => std::future::pending().await,
            Some(Fault::Truncate) => Ok(()),
            None => to.write_all(&data[1..]).await,
        }
    }

    async fn decode(&self, from: impl AsyncRead + Send + Unpin) -> io::Result<Vec<u8>> {
        SnapshotCodec::<Vec<u8>>::decode(&InMemory, from).await
    }
}

#[tokio::test(start_paused = true)]
async fn failed_or_stalled_snapshot_is_sent_again() -> Result {
    let codec = Faulty(&[Fault::Fail, Fault::Hang], Arc::default());
    let cluster = Cluster::with_codec(codec.clone())
        .one_voter(Setup::default())
        .await?;
    cluster.compact(1).await?;
    cluster.add_learner(2, 2).await?;
    cluster.assert_problem("a bad sector").await?;
    assert_eq!(cluster.impaired().await?, [1]);

    assert_eq!(cluster.get(2).await?, "first");
    assert_eq!(codec.1.load(Relaxed), 3);
    cluster.assert_healthy().await
}

#[tokio::test(start_paused = true)]
async fn status_shows_a_failed_state_machine() -> Result {
    let cluster = Cluster::with_codec(Faulty(&[Fault::Truncate], Arc::default()))
        .one_voter(Setup::default())
        .await?;
    cluster.compact(1).await?;
    cluster.add_learner(2, 2).await?;
    cluster
        .assert_problem("2 cannot serve: Raft group 7 has failed")
        .await
}

/// A codec that stores the snapshots that it receives on a disk.
#[derive(Clone, Default)]
struct Spooling {
    has_room: Arc<AtomicBool>,
}

impl SnapshotCodec<Vec<u8>> for Spooling {
    async fn encode(&self, data: Vec<u8>, to: impl AsyncWrite + Send + Unpin) -> io::Result<()> {
        InMemory.encode(data, to).await
    }

    async fn decode(&self, from: impl AsyncRead + Send + Unpin) -> io::Result<Vec<u8>> {
        if !self.has_room.load(Relaxed) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        SnapshotCodec::<Vec<u8>>::decode(&InMemory, from).await
    }
}

#[tokio::test(start_paused = true)]
async fn status_blames_only_the_follower_that_cannot_store_a_snapshot() -> Result {
    let codec = Spooling::default();
    let cluster = Cluster::with_codec(codec.clone())
        .one_voter(Setup::default())
        .await?;
    cluster.compact(1).await?;
    cluster.add_learner(2, 2).await?;
    cluster
        .assert_problem("cannot receive the snapshot")
        .await?;
    assert_eq!(cluster.impaired().await?, [2]);

    codec.has_room.store(true, Relaxed);
    assert_eq!(cluster.get(2).await?, "first");
    cluster.assert_healthy().await
}
