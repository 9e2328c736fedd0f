//! The pause and the snapshot of a running member.

use std::fs;
use std::path::Path;

use futures::FutureExt;
use gorums_runtime::System;

use super::cluster::{CLUSTER, open, owner, view};
use crate::snapshot::{self, Snapshot};
use crate::store::label::NO_BACKUP;
use crate::{Batch, Disk, RestoreOptions, RunningMember, Store};

async fn serve(store: &Store) -> RunningMember {
    let builder = System::builder(1, [(1, "127.0.0.1:1")]).listen("127.0.0.1:0");
    let system = builder.cluster(CLUSTER).bind().await.unwrap();
    store.start_alone();

    let member = store.serve(&system, system.status_service()).unwrap();
    member.ready().await.unwrap();
    member
}

/// Gives 200 keys a value of `fill`s.
async fn fill(disk: &Disk, fill: u8) {
    let batch = (0..200).fold(Batch::new(), |batch, key| batch.put([key], [fill; 3000]));
    disk.commit(batch).await.unwrap();
}

/// Returns the content of `snapshot`, which it reads in blocks that split the header.
fn content(snapshot: &Snapshot) -> Vec<u8> {
    let mut bytes = snapshot.read(0, 100).unwrap();
    while (bytes.len() as u64) < snapshot.bytes() {
        bytes.extend(snapshot.read(bytes.len() as u64, 100_000).unwrap());
    }
    bytes
}

async fn save(store: &Store, path: &Path, backup: u64) {
    let (_, snapshot) = snapshot::pause(store).await.unwrap();
    fs::write(path, content(&snapshot)).unwrap();
    snapshot::stamp(path, backup).unwrap();
}

#[tokio::test]
async fn snapshot_outlasts_later_commits() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(&dir, 1);
    let _member = serve(&store).await;
    let disk = store.disk();

    for round in 1..=4 {
        // The pause waits for this commit.
        let before = disk.commit(Batch::new().put("round", [round]));
        let (pause, snapshot) = snapshot::pause(&store).await.unwrap();
        assert_eq!(before.now_or_never(), Some(Ok(())));
        let expected = disk.load().unwrap();
        assert!(pause.resume().await);

        for value in 0..round {
            fill(&disk, value).await;
        }

        let path = dir.path().join("copy");
        fs::write(&path, content(&snapshot)).unwrap();
        snapshot::stamp(&path, 7).unwrap();
        let copy = Store::open(&path, owner(1)).unwrap();
        assert!(copy.disk().load().unwrap() == expected, "round {round}");
    }
}

#[tokio::test]
async fn commits_and_view_records_complete_only_after_the_pause() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(&dir, 1);
    let disk = store.disk();
    disk.open_views().unwrap();
    let _member = serve(&store).await;

    let (pause, _snapshot) = snapshot::pause(&store).await.unwrap();
    disk.commit_views(view()).await.unwrap();
    assert!(!pause.resume().await);

    let (pause, _snapshot) = snapshot::pause(&store).await.unwrap();
    fill(&disk, 1).await;
    assert!(!pause.resume().await);
}

#[tokio::test]
async fn damaged_latest_commit_does_not_pass_for_the_one_before() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(&dir, 1);
    let _member = serve(&store).await;
    fill(&store.disk(), 1).await;
    let latest = Batch::new().put("key", "the latest value");
    store.disk().commit(latest).await.unwrap();

    let (_, snapshot) = snapshot::pause(&store).await.unwrap();
    let mut bytes = content(&snapshot);
    let position = bytes
        .array_windows()
        .position(|text| text == b"the latest value");
    bytes[position.unwrap()] ^= 1;

    let path = dir.path().join("copy");
    fs::write(&path, bytes).unwrap();
    let error = snapshot::stamp(&path, 7).unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::InvalidData, "{error}");
}

#[tokio::test]
async fn restore_keeps_the_stamp_and_a_start_erases_it() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(&dir, 1);
    let _member = serve(&store).await;
    let path = dir.path().join("copy");
    save(&store, &path, 7).await;

    crate::restore("map", [&path], &RestoreOptions::default()).unwrap();
    let copy = Store::open(&path, owner(1)).unwrap();
    assert_eq!(copy.label().backup, 7);

    let _restored = serve(&copy).await;
    assert_eq!(copy.label().backup, NO_BACKUP);
}
