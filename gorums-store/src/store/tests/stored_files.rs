//! Opens the files in `tests/data/`. Each directory is named after the release that wrote them.

use std::fs::File;
use std::io;
use std::path::Path;

use flate2::read::GzDecoder;
use tempfile::TempDir;

use super::cluster::{Setup, open, owner};
use crate::{Owner, Store, StoreError};

/// Returns a directory in which the stored file `name` is the file of member `id`.
fn unpack(name: &str, id: u32) -> TempDir {
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data");
    let packed = File::open(data.join(format!("{name}.redb.gz"))).unwrap();

    let dir = TempDir::new().unwrap();
    let mut file = File::create(dir.path().join(format!("{id}.redb"))).unwrap();
    io::copy(&mut GzDecoder::new(packed), &mut file).unwrap();
    dir
}

/// Opens a stored file that member 1 of the `reconfigurable` example wrote.
fn open_reconfigurable(dir: &TempDir) -> Store {
    let system = "reconfigurable";
    Store::open(dir.path().join("1.redb"), Owner { system, ..owner(1) }).unwrap()
}

#[test]
fn file_that_has_served_keeps_its_data_and_takes_the_given_name() {
    let dir = unpack("0.1.2/served", 2);

    Setup::default().run(3, async |members| {
        let store = open(&dir, 2);
        let pairs = store.disk().load().unwrap();
        assert_eq!(pairs, [(b"key".to_vec(), b"value".to_vec())]);

        store.found_alone().unwrap_err();
        store.start_alone();
        members.serve(store).await.unwrap();
        members.commit(2).await.unwrap();
    });

    assert_eq!(open(&dir, 2).label().cluster, "test");
}

#[test]
fn file_that_has_served_rejects_a_member_with_an_empty_disk() {
    let dir = unpack("0.1.2/served", 2);

    Setup::default().run(3, async |members| {
        members.start(open(&dir, 2)).await.unwrap();
        let error = members.serve(open(&dir, 1)).await.unwrap_err();
        assert!(matches!(error, StoreError::Lost { .. }), "{error}");
    });
}

#[test]
fn rejected_file_stays_rejected_without_its_witness() {
    let dir = unpack("0.1.2/rejected", 1);

    let served = Setup::default().run(3, async |members| members.serve(open(&dir, 1)).await);

    let text = served.unwrap_err().to_string();
    assert!(text.contains("member 2 has seen a later state"), "{text}");
}

#[test]
fn file_that_awaits_witnesses_serves_only_after_they_answer() {
    let dir = unpack("0.1.2/awaiting", 1);

    Setup::default().run(3, async |members| {
        for (id, serving) in [(1, &[][..]), (2, &[]), (3, &[1, 2, 3])] {
            members.start(open(&dir, id)).await.unwrap();
            assert_eq!(members.serving().await, serving);
        }
    });
}

#[test]
fn only_a_file_that_has_not_served_draws_a_disk_id() {
    for (name, id, is_new) in [
        ("served", 2, false),
        ("awaiting", 1, true),
        ("rejected", 1, true),
    ] {
        let dir = unpack(&format!("0.1.2/{name}"), id);
        let stored = open(&dir, id).disk().open_views().unwrap();
        assert_eq!(stored.disk_id != 0, is_new, "{name}");
    }
}

#[test]
fn listed_file_keeps_its_disk_id_and_its_records() {
    let dir = unpack("0.2.0/listed", 1);
    let store = open(&dir, 1);

    let stored = store.disk().open_views().unwrap();
    assert_eq!(stored.disk_id, 0x357b_1faf_641a_7373);
    assert_eq!(stored.record, b"view");
    assert!(!store.label().awaits_view());
    assert!(store.label().has_record_of(2, 0x15c5_b2eb_659a_0f9e));

    let pairs = store.disk().load().unwrap();
    assert_eq!(pairs, [(b"key".to_vec(), b"value".to_vec())]);
}

#[test]
fn new_file_of_0_2_0_serves_only_after_witnesses_answer() {
    let dir = unpack("0.2.0/new", 1);

    Setup::default().run(3, async |members| {
        members.start(open_reconfigurable(&dir)).await.unwrap();
        for (id, serving) in [(2, &[][..]), (3, &[1, 2, 3])] {
            members.start(open(&dir, id)).await.unwrap();
            assert_eq!(members.serving().await, serving);
        }
    });
}

#[test]
fn rejected_file_of_0_2_0_stays_rejected_without_its_witness() {
    let dir = unpack("0.2.0/rejected", 1);
    let store = open_reconfigurable(&dir);

    let served = Setup::default().run(3, async |members| members.serve(store).await);

    let text = served.unwrap_err().to_string();
    assert!(text.contains("member 2 has seen a later state"), "{text}");
}
