//! Opens the files in `data/0.1.2/`, which that release wrote.

mod cluster;

use std::fs::File;
use std::io;
use std::path::Path;
use std::time::Duration;

use flate2::read::GzDecoder;
use gorums_store::{Store, StoreError};
use tempfile::TempDir;
use tokio::time::timeout;

use crate::cluster::{open, run};

const MINUTE: Duration = Duration::from_secs(60);

/// Returns a directory in which the stored file `name` is the file of member `id`.
fn unpack(name: &str, id: u32) -> TempDir {
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/0.1.2");
    let packed = File::open(data.join(format!("{name}.redb.gz"))).unwrap();

    let dir = TempDir::new().unwrap();
    let mut file = File::create(dir.path().join(format!("{id}.redb"))).unwrap();
    io::copy(&mut GzDecoder::new(packed), &mut file).unwrap();
    dir
}

fn open_with_witnesses(dir: &TempDir, id: u32) -> (u32, Store) {
    let (id, store) = open(dir, id);
    store.require_witnesses();
    (id, store)
}

#[test]
fn file_that_has_served_keeps_its_data_and_needs_no_witness() {
    let dir = unpack("served", 2);

    run([open_with_witnesses(&dir, 2)], async |run| {
        let pairs = run.store(2).disk().load().unwrap();
        assert_eq!(pairs, [(b"key".to_vec(), b"value".to_vec())]);

        timeout(MINUTE, run.meet(2)).await.unwrap().unwrap();
        run.serve(2).await.unwrap();
    });
}

#[test]
fn file_that_has_served_rejects_a_member_with_an_empty_disk() {
    let dir = unpack("served", 2);

    let stores = [open(&dir, 1), open(&dir, 2)];
    let error = run(stores, async |run| run.serve(1).await.unwrap_err());

    assert!(matches!(error, StoreError::Lost { .. }), "{error}");
}

#[test]
fn rejected_file_stays_rejected_without_its_witness() {
    let dir = unpack("rejected", 1);

    let error = run([open(&dir, 1)], async |run| run.serve(1).await.unwrap_err());

    let text = error.to_string();
    assert!(text.contains("member 2 has seen a later state"), "{text}");
}

#[test]
fn file_that_awaits_witnesses_serves_only_after_they_answer() {
    let dir = unpack("awaiting", 1);

    run([open_with_witnesses(&dir, 1)], async |run| {
        timeout(MINUTE, run.meet(1)).await.unwrap_err();
    });

    let stores = [1, 2, 3].map(|id| open_with_witnesses(&dir, id));
    run(stores, async |run| run.serve(1).await.unwrap());
}
