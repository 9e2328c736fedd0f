//! Members that start on an outdated file, or on a file of another epoch.

use std::fs;

use gorums_faults::Failure;
use gorums_members::RestoreOptions;
use gorums_store::StoreError;
use tokio::time::timeout;

use super::site::{SYSTEM, Site, TIMEOUT};
use crate::abd;
use crate::lab::{KEY, assert_fails};

/// Starts a member, which must be rejected, and stops it.
async fn assert_is_rejected(site: &mut Site, id: u32) -> Result<(), Failure> {
    site.start([id]).await?;
    let outcome = site.members[&id].running.ready().await;
    assert!(
        matches!(outcome, Err(StoreError::Lost { .. })),
        "{outcome:?}"
    );
    site.stop([id]).await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn old_file_stops_no_restored_member() -> Result<(), Failure> {
    let mut site = Site::founded(3).await?;
    let backup = site.back_up().await;
    site.start(1..=3).await?;
    site.listed().await;
    site.stop(1..=3).await;

    for id in [1, 2] {
        fs::copy(backup.path(id), site.path(id))?;
    }
    site.restore(&[1, 2], false)?;
    site.start([3, 1, 2]).await?;
    for id in [1, 2] {
        site.members[&id].running.ready().await?;
    }
    timeout(TIMEOUT, site.members[&3].member.unlisted()).await?;
    assert_eq!(site.read().await?, 1);
    Ok(())
}

/// Otherwise that file and the old one of member 3 would be a majority of the earlier epoch.
#[tokio::test(flavor = "multi_thread")]
async fn restored_member_rejects_a_file_that_the_restore_has_replaced() -> Result<(), Failure> {
    let mut site = Site::founded(3).await?;
    site.stop(1..=3).await;
    let replaced = fs::read(site.path(2))?;

    site.restore(&[1, 2], false)?;
    site.start([1, 2]).await?;
    site.listed().await;
    abd::write(&site.client().await?, KEY, 2).await?;
    site.stop([2]).await;
    let latest = fs::read(site.path(2))?;

    fs::write(site.path(2), replaced)?;
    site.start([3]).await?;
    assert_is_rejected(&mut site, 2).await?;

    fs::write(site.path(2), latest)?;
    site.start([2]).await?;
    site.members[&2].running.ready().await?;
    assert_eq!(site.read().await?, 2);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn second_restore_refuses_a_file_that_has_missed_the_first() -> Result<(), Failure> {
    let mut site = Site::founded(3).await?;
    let backup = site.back_up().await;
    site.start(1..=3).await?;
    site.listed().await;
    abd::write(&site.client().await?, KEY, 2).await?;
    site.stop(1..=3).await;

    for id in [1, 2] {
        fs::copy(backup.path(id), site.path(id))?;
    }
    site.restore(&[1, 2], false)?;
    assert_fails(site.restore(&[1, 2, 3], false), "different times");
    Ok(())
}

/// Returns a stopped cluster whose member 3 has been rejected on a snapshot, and that member's
/// latest file. Member 2 has missed the snapshot's later run, and the value 2.
async fn with_a_rejected_snapshot() -> Result<(Site, Vec<u8>), Failure> {
    let mut site = Site::founded(3).await?;
    site.stop(1..=3).await;
    let snapshot = fs::read(site.path(3))?;

    site.start([1, 3]).await?;
    site.listed().await;
    abd::write(&site.client().await?, KEY, 2).await?;
    site.stop([3]).await;
    let latest = fs::read(site.path(3))?;

    fs::write(site.path(3), snapshot)?;
    assert_is_rejected(&mut site, 3).await?;
    site.stop([1]).await;
    Ok((site, latest))
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_snapshot_stays_out_without_its_witness() -> Result<(), Failure> {
    let (mut site, latest) = with_a_rejected_snapshot().await?;
    site.start([2]).await?;
    for remedy in ["latest file", "run `replace`"] {
        assert_fails(site.start([3]).await, remedy);
        site.closed(3).await;
    }

    fs::write(site.path(3), latest)?;
    site.start([3]).await?;
    site.listed().await;
    assert_eq!(site.read().await?, 2);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_snapshot_is_restored_only_on_request() -> Result<(), Failure> {
    let (mut site, _) = with_a_rejected_snapshot().await?;
    assert_fails(site.restore(&[2, 3], false), "--accept-outdated");

    let mut options = RestoreOptions::default();
    options.files.accept_outdated = true;
    gorums_members::restore(SYSTEM, [site.path(2), site.path(3)], &options)?;
    site.start([2, 3]).await?;
    site.listed().await;
    site.read().await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_from_just_before_a_clean_stop_is_rejected() -> Result<(), Failure> {
    // After a restart, the members write nothing until a call does.
    let mut site = Site::founded(3).await?;
    site.stop(1..=3).await;
    site.start(1..=3).await?;
    site.listed().await;
    let client = site.client().await?;
    let copy = fs::read(site.path(3))?;

    let write = client.current().await?.accept(abd::slot(KEY, 9, 9));
    write.all().await?;
    site.stop([3]).await;

    fs::write(site.path(3), copy)?;
    assert_is_rejected(&mut site, 3).await
}
