//! The start of a member with tables.

use gorums_faults::Failure;
use gorums_members::{Member, OpenError, Operators, Tables};
use gorums_runtime::System;
use gorums_runtime::prost::Message;
use gorums_store::{Batch, Disk};

use crate::lab::{Note, assert_fails, note};

async fn disk_with(keys: &[&str]) -> Disk {
    let disk = Disk::in_memory();
    for key in keys {
        let batch = Batch::new().put(*key, note(1, key).encode_to_vec());
        disk.commit(batch).await.unwrap();
    }
    disk
}

async fn start(tables: Tables) -> Result<Member, OpenError> {
    let system = System::builder(1, [(1, "member-1:4000")]);
    let system = system.listen("127.0.0.1:0").bind().await.unwrap();
    Member::with_tables(&system, tables, Operators::anyone())
}

#[tokio::test]
async fn member_does_not_start_with_a_key_outside_its_tables() -> Result<(), Failure> {
    let disk = disk_with(&["a", "a/1", "b/1", "b/2", "c/1"]).await;
    let mut tables = Tables::load(disk)?;
    tables.open::<Note, _>("b/")?;
    tables.open::<Note, _>("a/")?;

    assert_fails(start(tables).await, "stored key \"a\" (2 such keys in all)");
    Ok(())
}

#[tokio::test]
async fn member_does_not_start_without_a_table() -> Result<(), Failure> {
    let mut tables = Tables::load(Disk::in_memory())?;
    tables.local("cache/")?;

    assert_fails(start(tables).await, "the member has no table");
    Ok(())
}

#[tokio::test]
async fn prefixes_must_not_overlap() -> Result<(), Failure> {
    for (first, second) in [("a", "ab"), ("ab", "a"), ("a", "a"), ("", "b"), ("b", "")] {
        let mut tables = Tables::load(Disk::in_memory())?;
        tables.open::<Note, _>(first)?;

        assert_fails(tables.open::<Note, _>(second), "overlap");
        assert_fails(tables.local(second), "overlap");
    }
    Ok(())
}

#[tokio::test]
async fn undecodable_state_is_named_by_the_start_of_its_key() -> Result<(), Failure> {
    let disk = Disk::in_memory();
    let key = format!("notes/\n{}", "k".repeat(1 << 20));
    disk.commit(Batch::new().put(key, "no message")).await?;

    let error = Tables::load(disk)?.open::<Note, _>("notes/").unwrap_err();
    let message = error.to_string();
    assert!(message.contains("key \"notes/\\nkkk"), "{message}");
    assert!(message.len() < 300, "{message}");
    Ok(())
}

#[tokio::test]
async fn local_disk_has_only_the_keys_of_its_prefix() -> Result<(), Failure> {
    let disk = disk_with(&["cache/old", "notes/1"]).await;
    let mut tables = Tables::load(disk.clone())?;
    tables.open::<Note, _>("notes/")?;
    let cache = tables.local("cache/")?;
    start(tables).await?;

    cache
        .commit(Batch::new().put("new", "1").delete("old"))
        .await?;
    assert_eq!(cache.load()?, [(b"new".to_vec(), b"1".to_vec())]);

    let keys: Vec<Vec<u8>> = disk.load()?.into_iter().map(|(key, _)| key).collect();
    assert_eq!(keys, [&b"cache/new"[..], b"notes/1"]);
    Ok(())
}
