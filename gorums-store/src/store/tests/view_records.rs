//! The disk id and the view record in a file's label.

use futures::FutureExt;
use tempfile::TempDir;
use tokio::time::sleep;

use super::cluster::{Cluster, SECOND, Setup, open, view, vote};
use crate::{DiskFailed, Store, StoreError, StoredViews};

fn stored(cluster: &Cluster, id: u32) -> StoredViews {
    cluster.open(id).disk().open_views().unwrap()
}

#[test]
fn new_file_draws_an_id_that_is_durable_from_its_start() {
    let cluster = Cluster::new(2);
    let store = cluster.open(1);
    let drawn = store.disk().open_views().unwrap();
    assert_ne!(drawn.disk_id, 0);
    assert_ne!(drawn.disk_id, stored(&cluster, 2).disk_id);

    cluster.run(&[], async |members| {
        members.start(store).await.unwrap();
        assert_eq!(cluster.label(1).disk_id, drawn.disk_id);
    });
    assert_eq!(stored(&cluster, 1), drawn);
}

#[test]
fn file_that_has_served_without_views_keeps_the_id_0() {
    let cluster = Cluster::used();
    assert_eq!(stored(&cluster, 1), StoredViews::default());

    cluster.run_with_views(&[1, 2], async |members| members.list(&[1]).await);
    assert_eq!(stored(&cluster, 1).disk_id, 0);
    assert_eq!(stored(&cluster, 1).record, b"view");
    assert_eq!(cluster.serving_with_views(&[1]), []);
}

#[test]
fn first_record_raises_the_format_and_stays_outside_the_table() {
    let cluster = Cluster::new(1);
    cluster.run_with_views(&[1], async |members| {
        members.store(1).disk().ready().await.unwrap();
        assert_eq!(cluster.label(1).format, 2);

        members.commit_views(1, vote()).await.unwrap();
        assert_eq!(cluster.label(1).format, 3);
    });

    assert_eq!(stored(&cluster, 1).record, b"vote");
    assert_eq!(cluster.open(1).disk().load().unwrap(), []);
}

#[test]
fn program_without_views_is_refused_after_the_first_record() {
    let cluster = Cluster::new(1);
    cluster.run_with_views(&[1], async |members| {
        members.commit_views(1, vote()).await.unwrap();
    });
    let before = cluster.label(1);

    let started = cluster.run(&[], async |members| members.start(cluster.open(1)).await);

    let text = started.unwrap_err().to_string();
    assert!(text.contains("this program uses no views"), "{text}");
    assert_eq!(cluster.label(1), before);
}

#[test]
fn first_record_ties_a_file_to_its_cluster() {
    let cluster = Cluster::new(1);
    cluster.serving_with_views(&[1]);
    assert_eq!(cluster.open(1).label().cluster, "");

    cluster.run_with_views(&[1], async |members| {
        members.commit_views(1, vote()).await.unwrap();
    });
    assert_eq!(cluster.open(1).label().cluster, "test");
}

#[test]
fn views_are_refused_unless_they_were_opened_before_the_start() {
    let cluster = Cluster::new(1);
    cluster.run(&[1], async |members| {
        members.store(1).disk().open_views().unwrap_err();
        assert_eq!(members.commit_views(1, view()).await, Err(DiskFailed));
    });
    assert_eq!(cluster.label(1).format, 2);
}

#[test]
fn record_from_before_the_start_does_not_erase_the_run() {
    let cluster = Cluster::listed();
    let runs = cluster.label(1).runs.len();
    let store = cluster.open_with_views(1);
    let durable = store.disk().commit_views(view());

    cluster.run(&[], async |members| {
        members.start(store).await.unwrap();
        durable.await.unwrap();
    });
    assert_eq!(cluster.label(1).runs.len(), runs + 1);
}

#[test]
fn record_completes_during_the_check_but_only_once_it_is_durable() {
    let cluster = Cluster::listed();
    cluster.run_with_views(&[1], async |members| {
        members.stalled.set(Some(1));
        let stall = cluster.disks[0].stall().await;
        let mut durable = members.store(1).disk().commit_views(view());
        cluster.disks[0].wait_for_blocked_sync();
        assert_eq!((&mut durable).now_or_never(), None);

        drop(stall);
        members.stalled.set(None);
        assert!(members.ready(1).await.is_none());
        assert_eq!(durable.now_or_never(), Some(Ok(())));
    });
}

#[test]
fn copy_from_before_a_record_is_rejected_and_stores_no_further_one() {
    let cluster = Cluster::listed();
    let copy = cluster.run_with_views(&[1, 2], async |members| {
        members.serving().await;
        let copy = cluster.label(1);
        members.commit_views(1, view()).await.unwrap();
        sleep(2 * SECOND).await;
        copy
    });

    cluster.set_label(1, &copy);
    cluster.run_with_views(&[1, 2], async |members| {
        assert!(members.is_rejected(1).await);
        assert_eq!(members.commit_views(1, vote()).await, Err(DiskFailed));
    });
    assert_eq!(stored(&cluster, 1).record, b"view");
}

#[test]
fn queued_record_fails_if_the_file_is_sealed() {
    let cluster = Cluster::listed();
    cluster.run_with_views(&[1], async |members| {
        let stall = cluster.disks[0].stall().await;
        let durable = members.store(1).disk().commit_views(view());
        members.monitor(1).run.writer().seal();

        drop(stall);
        assert_eq!(durable.await, Err(DiskFailed));
    });
}

#[cfg(unix)]
#[test]
fn record_fails_in_a_deleted_file() {
    let dir = TempDir::new().unwrap();
    Setup::default().run(1, async |members| {
        let store = open(&dir, 1);
        store.disk().open_views().unwrap();
        members.serve(store).await.unwrap();

        std::fs::remove_file(dir.path().join("1.redb")).unwrap();
        for _ in 0..2 {
            assert_eq!(members.commit_views(1, view()).await, Err(DiskFailed));
        }
    });
}

#[test]
fn overrides_for_new_files_are_refused_with_views() {
    let cluster = Cluster::new(1);
    for call in [Store::found_alone, Store::declare_new] {
        let store = cluster.open(1);
        call(&store).unwrap();
        store.disk().open_views().unwrap();

        let started = cluster.run(&[], async |members| members.start(store).await);
        let error = started.unwrap_err();
        assert!(matches!(error, StoreError::Open { .. }), "{error}");
        assert!(error.to_string().contains("must not call"), "{error}");
    }
}
