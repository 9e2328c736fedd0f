//! Restarts of members whose files have been rejected as lost state.

mod cluster;

use std::fs;
use std::sync::Arc;
use std::time::Duration;

use gorums_runtime::NodeId;
use gorums_store::{RestoreError, RestoreOptions, StoreError, restore};
use tempfile::{NamedTempFile, TempDir};
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::layer::SubscriberExt;

use crate::cluster::{MEMBERS, open, run};

/// Returns the directory of a cluster whose members have met and have data.
fn used_directory() -> TempDir {
    let dir = TempDir::new().unwrap();
    run([1, 2, 3].map(|id| open(&dir, id)), async |run| {
        for id in 1..=MEMBERS {
            run.serve(id).await.unwrap();
        }
    });
    dir
}

/// Starts member 1 in a new directory beside member 2 of `right`. Returns that directory and the
/// error.
fn rejected_directory(right: &TempDir) -> (TempDir, String) {
    let wrong = TempDir::new().unwrap();
    let stores = [open(&wrong, 1), open(right, 2)];
    let error = run(stores, async |run| run.serve(1).await.unwrap_err());
    assert!(matches!(error, StoreError::Lost { .. }), "{error}");
    (wrong, error.to_string())
}

fn serve_alone(dir: &TempDir, id: u32) -> Result<(), StoreError> {
    run([open(dir, id)], async |run| run.serve(id).await)
}

#[test]
fn new_file_keeps_its_rejection_without_a_witness() {
    let (log, log_path) = NamedTempFile::new().unwrap().into_parts();
    let subscriber = tracing_subscriber::fmt().with_writer(Arc::new(log));
    // The manual and log queries rely on this name.
    let name = filter_fn(|event| event.name() == "file_rejected_before");
    tracing::subscriber::set_global_default(subscriber.finish().with(name)).unwrap();

    let right = used_directory();
    let (wrong, first_error) = rejected_directory(&right);
    let path = wrong.path().join("1.redb").display().to_string();
    let warnings = || fs::read_to_string(&log_path).unwrap();
    assert!(!warnings().contains(&path));

    for restarts in 1..=3 {
        let error = serve_alone(&wrong, 1).unwrap_err();
        assert_eq!(error.to_string(), first_error);
        assert_eq!(warnings().matches(&path).count(), restarts);
    }
}

#[test]
fn rejection_by_an_incoming_greeting_is_kept() {
    let right = used_directory();
    let wrong = TempDir::new().unwrap();
    run([open(&wrong, 1), open(&right, 2)], async |run| {
        run.serve(2).await.unwrap();
        run.systems.kill(NodeId::new(2));

        let error = run.store(1).watch(&run.system(1)).await;
        assert!(matches!(error, StoreError::Lost { .. }), "{error}");
    });

    serve_alone(&wrong, 1).unwrap_err();
}

#[test]
fn latest_file_or_a_declaration_ends_the_rejection() {
    let right = used_directory();
    let (wrong, _) = rejected_directory(&right);
    serve_alone(&right, 1).unwrap();

    let (_, declared) = open(&wrong, 1);
    declared.declare_new().unwrap();
    let stores = [(1, declared), open(&right, 2)];
    run(stores, async |run| run.serve(1).await.unwrap());
    serve_alone(&wrong, 1).unwrap();
}

/// A record in a rejected file could stop a member that has returned to its right file.
#[test]
fn rejected_file_is_no_witness() {
    let right = used_directory();
    let (wrong, _) = rejected_directory(&right);
    run([open(&wrong, 1), open(&wrong, 3)], async |run| {
        run.serve(3).await.unwrap();
    });

    let other = TempDir::new().unwrap();
    run([open(&wrong, 1), open(&other, 3)], async |run| {
        run.serve(3).await.unwrap();
    });
}

#[test]
fn member_with_data_serves_again_once_a_stray_has_gone() {
    let leftover = used_directory();
    for is_first_run in [true, false] {
        for is_watching in [true, false] {
            let dir = TempDir::new().unwrap();
            if !is_first_run {
                serve_alone(&dir, 1).unwrap();
            }

            run([open(&dir, 1), open(&leftover, 3)], async |run| {
                if is_first_run {
                    run.systems.cut_off(NodeId::new(3));
                    run.serve(1).await.unwrap();
                    run.systems.heal();
                    run.systems.connected().await;
                }

                let error = if is_watching {
                    run.store(1).watch(&run.system(1)).await
                } else {
                    run.meet(1).await.unwrap_err()
                };
                assert!(matches!(error, StoreError::Lost { .. }), "{error}");

                // This writes the label once more.
                run.store(1).flush(Duration::MAX).await.unwrap();
            });

            let served = serve_alone(&dir, 1);
            assert!(served.is_ok(), "{is_first_run}, {is_watching}: {served:?}");
        }
    }
}

#[test]
fn restore_refuses_a_rejected_file_although_its_witness_is_left_out() {
    let right = used_directory();
    let (wrong, _) = rejected_directory(&right);

    let options = RestoreOptions {
        without: vec![2, 3],
        accept_outdated: true,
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
