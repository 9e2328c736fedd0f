//! Witnesses whose views have the same epoch, another one, or none.

use gorums_runtime::NodeId;

use super::Log;
use super::cluster::{Cluster, Members};
use crate::Store;
use crate::store::Label;
use crate::store::label::Runs;

/// The epoch in the greetings of 0.2.0.
const NO_EPOCH: u64 = 0;

fn open_in(cluster: &Cluster, id: u32, epoch: u64) -> Store {
    let store = cluster.open_with_views(id);
    store.disk().set_epoch(epoch);
    store
}

/// Runs `script` with members that each have an epoch.
fn run_in<T>(cluster: &Cluster, up: &[(u32, u64)], script: impl AsyncFnOnce(&Members) -> T) -> T {
    cluster.run(&[], async |members| {
        for &(id, epoch) in up {
            members.start(open_in(cluster, id, epoch)).await.unwrap();
        }
        script(members).await
    })
}

fn may_start(cluster: &Cluster, id: u32) -> bool {
    cluster.run(&[], async |members| {
        members.start(open_in(cluster, id, 7)).await.is_ok()
    })
}

/// Returns a cluster whose member 1 has an outdated file, and that member's latest label.
fn with_an_outdated_file() -> (Cluster, Label) {
    let cluster = Cluster::listed();
    let copy = cluster.label(1);
    assert_eq!(cluster.serving_with_views(&[1, 2, 3]), [1, 2, 3]);

    let latest = cluster.label(1);
    cluster.set_label(1, &copy);
    (cluster, latest)
}

#[test]
fn files_of_two_epochs_neither_reject_nor_accept_each_other() {
    let log = Log::of(&["lost_state_check_off"]);
    let (cluster, _) = with_an_outdated_file();
    let records = cluster.label(2).disk_met;

    run_in(&cluster, &[(1, 8), (2, 7)], async |members| {
        assert!(members.ready(1).await.is_none());
        assert!(members.ready(2).await.is_none());
        let problems = members.problems(members.client()).await;
        assert!(problems.contains("another `init`"), "{problems}");
        assert_eq!(cluster.label(2).disk_met, records);

        members.serve(open_in(&cluster, 3, 7)).await.unwrap();
        assert_eq!(members.serving().await, [2, 3]);
    });
    assert_eq!(log.text(), "");
}

#[test]
fn rejection_is_remembered_only_within_an_epoch() {
    for (own, witness) in [(7, 7), (7, NO_EPOCH), (NO_EPOCH, 7), (NO_EPOCH, NO_EPOCH)] {
        let (cluster, latest) = with_an_outdated_file();
        let up = [(1, own), (2, witness)];
        assert!(run_in(&cluster, &up, async |members| members
            .is_rejected(1)
            .await));
        assert_eq!(may_start(&cluster, 1), (own, witness) != (7, 7));

        cluster.set_label(1, &latest);
        assert!(may_start(&cluster, 1));
    }
}

/// The witness lists only its current run, because the latest file has recorded that.
#[test]
fn short_greeting_is_no_sign_of_an_outdated_witness() {
    let (cluster, _) = with_an_outdated_file();
    let copy = cluster.label(1);
    let short = cluster.label(2).greeting(Some(0), Runs::Current);

    assert!(copy.is_outdated_by(&short) && copy.rejects_greeting(2, &short));
    assert!(!copy.disputes(2, &short));
}

#[test]
fn files_that_reject_each_other_remember_nothing() {
    let cluster = Cluster::listed();
    let start = [1, 2].map(|id| cluster.label(id));
    assert_eq!(cluster.serving_with_views(&[1, 2]), [1, 2]);
    let original = cluster.label(1);

    // A trial of the backup has gone its own way.
    cluster.set_label(1, &start[0]);
    cluster.set_label(2, &start[1]);
    assert_eq!(cluster.serving_with_views(&[1, 2]), [1, 2]);

    cluster.set_label(1, &original);
    run_in(&cluster, &[(1, 7), (2, 7)], async |members| {
        assert!(members.is_rejected(1).await || members.is_rejected(2).await);
    });
    assert!(may_start(&cluster, 1) && may_start(&cluster, 2));
}

/// The witness's last greeting was short, because the member's previous process had recorded it.
#[test]
fn latest_file_remembers_no_rejection_by_a_running_outdated_witness() {
    let cluster = Cluster::listed();
    let old = [1, 2].map(|id| cluster.label(id));
    assert_eq!(cluster.serving_with_views(&[1, 2]), [1, 2]);
    let latest = cluster.label(1);

    cluster.set_label(1, &old[0]);
    cluster.set_label(2, &old[1]);
    run_in(&cluster, &[(1, 7), (2, 7)], async |members| {
        assert_eq!(members.serving().await, [1, 2]);
        members.kill(1);
        cluster.set_label(1, &latest);

        // Only the witness greets.
        members.start(open_in(&cluster, 1, 7)).await.unwrap();
        members.system(1).remove_member(NodeId::new(2)).unwrap();
        assert!(members.is_rejected(1).await);
    });
    assert!(may_start(&cluster, 1));
}

#[test]
fn mark_from_before_the_disk_id_stays_void() {
    let cluster = Cluster::listed();
    let mut label = cluster.label(1);
    label.rejected_by = 2;
    cluster.set_label(1, &label);

    let serving = run_in(&cluster, &[(1, 7), (2, 7)], async |members| {
        members.serving().await
    });
    assert_eq!(serving, [1, 2]);
}
