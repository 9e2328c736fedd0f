//! Restarts of members whose files have been rejected as lost state.

use gorums_runtime::NodeId;
use tempfile::TempDir;

use super::Log;
use super::cluster::{Cluster, Members, Setup, open};
use crate::{RestoreError, RestoreOptions, StoreError, restore};

/// Returns a cluster whose member 1 has been rejected on an empty file, and the error.
fn with_a_rejected_file() -> (Cluster, String) {
    let cluster = Cluster::used();
    cluster.wipe(1);
    let error = cluster.run(&[2], async |members| {
        members.serve(cluster.open(1)).await.unwrap_err()
    });
    assert!(matches!(error, StoreError::Lost { .. }), "{error}");
    (cluster, error.to_string())
}

fn serve_alone(cluster: &Cluster, id: u32) -> Result<(), StoreError> {
    cluster.run(&[], async |members| {
        members.serve(cluster.open_alone(id)).await
    })
}

#[test]
fn new_file_keeps_its_rejection_without_a_witness() {
    let log = Log::of(&["file_rejected_before"]);
    let (cluster, first_error) = with_a_rejected_file();
    assert_eq!(log.text(), "");

    for restarts in 1..=3 {
        let error = serve_alone(&cluster, 1).unwrap_err();
        assert_eq!(error.to_string(), first_error);
        assert_eq!(log.count("state.redb"), restarts);
    }
}

#[test]
fn rejection_by_an_incoming_greeting_is_kept() {
    let cluster = Cluster::used();
    cluster.wipe(1);
    let setup = Setup::default().server(|system, router| {
        if system.id().get() == 1 {
            system.remove_member(2).unwrap();
        }
        router.into()
    });
    assert!(cluster.run_with(setup, &[1, 2], async |members| members.is_rejected(1).await));

    serve_alone(&cluster, 1).unwrap_err();
}

#[test]
fn stalled_disk_does_not_hide_a_rejection_and_is_marked_later() {
    let cluster = Cluster::used();
    cluster.wipe(1);
    cluster.run(&[1], async |members| {
        members.stalled.set(Some(1));
        let _stall = cluster.disks[0].stall().await;
        members.start(cluster.open(2)).await.unwrap();
        assert!(members.is_rejected(1).await);
    });

    serve_alone(&cluster, 1).unwrap_err();
}

#[test]
fn declaration_ends_the_rejection() {
    let (cluster, _) = with_a_rejected_file();
    cluster.run(&[2, 3], async |members| {
        let declared = cluster.open(1);
        declared.declare_new().unwrap();
        members.serve(declared).await.unwrap();
    });
    serve_alone(&cluster, 1).unwrap();
}

/// A record in a rejected file could stop a member that has returned to its right file.
#[test]
fn rejected_file_is_no_witness() {
    let cluster = Cluster::used();
    cluster.wipe(1);
    cluster.run(&[1, 2], async |members| {
        assert!(members.is_rejected(1).await);
        members.kill(2);

        members.start(cluster.open(3)).await.unwrap();
        assert!(members.ready(3).await.is_none());
    });
    assert_eq!(cluster.label(1).met, []);
}

#[test]
fn member_with_data_serves_again_once_a_stray_has_gone() {
    let leftover = Cluster::used();
    for is_first_run in [true, false] {
        let cluster = Cluster::new(3);
        if !is_first_run {
            serve_alone(&cluster, 1).unwrap();
        }

        cluster.run(&[], async |members| {
            members.serve(cluster.open_alone(1)).await.unwrap();
            members.start(leftover.open(3)).await.unwrap();
            assert!(members.is_rejected(1).await);
        });
        serve_alone(&cluster, 1).unwrap();
    }
}

#[test]
fn lost_state_first_points_to_the_witness_directory() {
    let (_, text) = with_a_rejected_file();
    let (before_replacement, _) = text.split_once("replace this member").unwrap();
    let advice = "First check that member 2 uses the right directory";
    assert!(before_replacement.contains(advice), "{text}");
}

/// Starts member 1 in `dir` beside a witness of its earlier file.
async fn reject_in(dir: &TempDir, members: &Members) {
    members.start(open(dir, 1)).await.unwrap();
    assert!(members.is_rejected(1).await);
    members.systems.kill(NodeId::new(2));
}

#[test]
fn restore_refuses_a_rejected_file_although_its_witness_is_left_out() {
    let wrong = TempDir::new().unwrap();
    Cluster::used().run(&[2], async |members| reject_in(&wrong, members).await);

    let options = RestoreOptions {
        without: vec![2, 3],
        accept_outdated: true,
        accept_unclosed: true,
    };
    let error = restore("map", [wrong.path().join("1.redb")], &options).unwrap_err();
    let RestoreError::NotABackup {
        member, witness, ..
    } = error
    else {
        panic!("{error}");
    };
    assert_eq!((member, witness), (1, 2));
}

#[cfg(unix)]
#[test]
fn rejected_file_may_be_deleted_while_its_process_runs() {
    let wrong = TempDir::new().unwrap();
    let path = wrong.path().join("1.redb");
    Cluster::used().run(&[2], async |members| {
        reject_in(&wrong, members).await;
        std::fs::remove_file(&path).unwrap();
        members.monitor(1).run.writer().sync_label().await.unwrap();
    });
    assert!(!path.exists());
}
