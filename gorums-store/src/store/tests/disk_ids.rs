//! Several disks of one member, and programs that know no disk ids.

use super::cluster::{Cluster, owner, view};
use crate::store::Label;
use crate::store::label::{MAX_MEMBERS, NO_DISK_ID, Runs};

/// Restarts all members with views, and stores a view at each.
fn restart_and_list(cluster: &Cluster) {
    cluster.run_with_views(&[1, 2, 3], async |members| {
        members.list(&[1, 2, 3]).await;
        assert_eq!(members.serving().await, [1, 2, 3]);
    });
}

fn listed(member: u32, disk_id: u64) -> Label {
    let mut label = Label::new(&owner(member));
    label.disk_id = disk_id;
    label.set_view_record(view());
    label.push_run(7);
    label
}

#[test]
fn each_disk_of_a_member_is_checked_against_its_own_record() {
    for cluster in [Cluster::used(), Cluster::listed()] {
        let mut outdated = vec![cluster.label(1)];
        restart_and_list(&cluster);
        let original = cluster.label(1);

        cluster.wipe(1);
        restart_and_list(&cluster);
        outdated.push(cluster.label(1));
        restart_and_list(&cluster);
        let replacement = cluster.label(1);

        for copy in outdated {
            cluster.set_label(1, &copy);
            assert!(cluster.run_with_views(&[1, 2], async |members| members.is_rejected(1).await));
        }
        for latest in [original, replacement] {
            cluster.set_label(1, &latest);
            assert_eq!(cluster.serving_with_views(&[1, 2]), [1, 2]);
        }
    }
}

#[test]
fn greeting_has_the_disk_id_0_and_other_ids_in_separate_fields() {
    let mut witness = listed(1, 11);
    for (disk_id, senders) in [(22, (0, 2)), (NO_DISK_ID, (2, 0)), (33, (0, 2))] {
        let greeting = listed(2, disk_id).greeting(Some(0), Runs::All);
        assert_eq!((greeting.sender, greeting.disk_sender), senders);
        assert!(witness.record(2, &greeting));
    }

    let greeting = witness.greeting(Some(0), Runs::All);
    assert_eq!((greeting.met.len(), greeting.disk_met.len()), (1, 2));
}

#[test]
fn file_is_new_again_after_a_rollback() {
    let cluster = Cluster::used();
    cluster.wipe(1);
    assert_eq!(cluster.serving_with_views(&[1, 2, 3]), [1, 2, 3]);
    let unlisted = cluster.label(1);
    // A program without views takes a file as new only with this flag.
    assert!(unlisted.awaits_witnesses);

    // It waits for witnesses, which compare it with the member's earlier file.
    cluster.run(&[], async |members| {
        let store = cluster.open(1);
        store.start_alone();
        members.start(store).await.unwrap();
        assert!(members.ready(1).await.is_none());

        members.start(cluster.open(2)).await.unwrap();
        assert!(members.is_rejected(1).await);
    });
    assert_eq!(cluster.label(1).rejected_by, 2);

    // That verdict does not concern its next disk id.
    assert_eq!(cluster.serving_with_views(&[1, 2, 3]), [1, 2, 3]);
    assert!(![NO_DISK_ID, unlisted.disk_id].contains(&cluster.label(1).disk_id));
}

#[test]
fn recorded_disks_are_bounded_and_leave_room_for_the_disk_id_0() {
    let mut witness = listed(1, 1);
    for disk_id in 1..2000 {
        witness.record(2, &listed(2, disk_id).greeting(Some(0), Runs::All));
    }
    assert_eq!(witness.records().count(), MAX_MEMBERS);
    assert!(witness.is_too_full_for(2, 2000));

    assert!(witness.record(2, &listed(2, NO_DISK_ID).greeting(Some(0), Runs::All)));
}
