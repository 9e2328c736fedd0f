//! Files with a disk id, before and when a view first lists them.

use gorums_runtime::NodeId;
use tokio::time::{Instant, sleep};

use super::Log;
use super::cluster::{Cluster, SECOND, Setup, view, vote};
use super::guards::{with_node_keys, without_three};

#[test]
fn new_file_serves_at_once_beside_silent_members() {
    let cluster = Cluster::new(3);
    cluster.run_with_views(&[2], async |members| {
        members.systems.cut_off(NodeId::new(2));
        let started_at = Instant::now();
        members.serve(cluster.open_with_views(1)).await.unwrap();
        members.commit(1).await.unwrap();
        assert!(started_at.elapsed() < SECOND);
    });
}

#[test]
fn file_records_and_is_recorded_only_once_it_is_listed() {
    let log = Log::of(&["lost_state_check_off"]);
    let cluster = Cluster::listed();
    cluster.wipe(3);

    // The second run passes a check.
    for is_last_run in [false, true] {
        cluster.run_with_views(&[1, 2, 3], async |members| {
            members.commit_views(3, vote()).await.unwrap();
            members.commit(3).await.unwrap();
            sleep(20 * SECOND).await;
            assert_eq!(cluster.label(3).records().count(), 0);
            assert!(!cluster.label(1).has_met(&cluster.label(3)));

            if is_last_run {
                members.list(&[3]).await;
            }
        });
    }

    assert_eq!(cluster.label(3).records().count(), 2);
    assert!(cluster.label(1).has_met(&cluster.label(3)));
    assert_eq!(log.text(), "");
}

#[test]
fn run_is_announced_only_once_its_listing_is_durable() {
    let cluster = Cluster::listed();
    cluster.wipe(3);
    cluster.run_with_views(&[1, 2, 3], async |members| {
        members.serving().await;
        let new = cluster.label(3);

        members.stalled.set(Some(3));
        let stall = cluster.disks[2].stall().await;
        let durable = members.store(3).disk().commit_views(view());
        sleep(5 * SECOND).await;
        assert!(!cluster.label(1).has_met(&new));

        drop(stall);
        members.stalled.set(None);
        durable.await.unwrap();
        sleep(SECOND / 2).await;
        assert!(cluster.label(1).has_met(&new));
    });
}

#[test]
fn unlisted_file_vouches_for_no_member() {
    let cluster = Cluster::listed();
    cluster.wipe(3);
    assert_eq!(cluster.serving_with_views(&[1, 3]), [3]);
    assert_eq!(cluster.serving_with_views(&[1, 3]), [3]);
}

/// A program without views counts each reply.
#[test]
fn unlisted_files_are_no_witnesses_of_a_new_file_without_views() {
    let cluster = Cluster::new(3);
    cluster.run_with_views(&[1, 2], async |members| {
        members.start(cluster.open(3)).await.unwrap();
        assert_eq!(members.serving().await, [1, 2]);

        let problems = members.problems(members.client()).await;
        let expected = "has 0 of 2 required witnesses; missing members: 1 (Unavailable: no view";
        assert!(problems.contains(expected), "{problems}");
    });
}

/// Starts the members in `up` with node keys, and returns those that serve. Only member 3 lists
/// member 3.
fn serving_without_three(cluster: &Cluster, up: &[u32]) -> Vec<u32> {
    let setup = Setup::default()
        .configure(with_node_keys(3))
        .server(without_three);

    cluster.run_with(setup, &[], async |members| {
        for &id in up {
            members.start(cluster.open_with_views(id)).await.unwrap();
        }
        members.serving().await
    })
}

#[test]
fn refusal_by_an_unlisted_file_is_no_acceptance() {
    let cluster = Cluster::listed();
    cluster.wipe(1);
    assert_eq!(serving_without_three(&cluster, &[1, 3]), [1]);
}

#[test]
fn replacement_restarts_while_only_its_predecessor_is_remembered() {
    let cluster = Cluster::listed();
    assert_eq!(serving_without_three(&cluster, &[1, 2, 3]), [1, 2]);

    cluster.wipe(3);
    cluster.serving_with_views(&[3]);
    assert_eq!(serving_without_three(&cluster, &[1, 2, 3]), [1, 2, 3]);
}

#[test]
fn restarted_founders_wait_until_they_are_listed() {
    let log = Log::of(&["start_waits"]);
    let cluster = Cluster::new(3);
    assert_eq!(cluster.serving_with_views(&[1, 2, 3]), [1, 2, 3]);

    cluster.run_with_views(&[1, 2, 3], async |members| {
        for id in cluster.ids() {
            members.commit_views(id, vote()).await.unwrap();
        }
        assert_eq!(members.serving().await, []);

        let problems = members.problems(members.client()).await;
        for part in ["is in no view yet", "2 (Unavailable: no view has listed"] {
            assert!(problems.contains(part), "{problems}");
        }
        assert_eq!(log.count("run its `init`"), 3, "{}", log.text());

        members.list(&[1, 2, 3]).await;
        assert_eq!(members.serving().await, [1, 2, 3]);
    });
    assert_eq!(cluster.label(1).records().count(), 2);
}

#[test]
fn restarted_file_serves_alone_on_request() {
    let cluster = Cluster::new(3);
    cluster.serving_with_views(&[1]);
    cluster.run(&[], async |members| {
        let store = cluster.open_with_views(1);
        store.start_alone();
        members.serve(store).await.unwrap();
    });
}

/// The file could be a copy from before the cluster grew.
#[test]
fn only_member_restarts_only_on_request() {
    let log = Log::of(&["start_waits"]);
    let lone = Cluster::new(1);
    assert_eq!(lone.serving_with_views(&[1]), [1]);

    assert_eq!(lone.serving_with_views(&[1]), []);
    assert_eq!(log.count("--start-alone"), 1, "{}", log.text());

    lone.run(&[], async |members| {
        let store = lone.open_with_views(1);
        store.start_alone();
        members.serve(store).await.unwrap();
    });
}

#[test]
fn copy_from_before_the_listing_waits_and_is_rejected_without_a_mark() {
    let cluster = Cluster::new(3);
    let copy = cluster.run_with_views(&[1, 2, 3], async |members| {
        members.serving().await;
        let copy = cluster.label(1);
        members.list(&[1, 2, 3]).await;
        copy
    });

    cluster.set_label(1, &copy);
    assert_eq!(cluster.serving_with_views(&[1]), []);
    assert!(cluster.run_with_views(&[1, 2], async |members| members.is_rejected(1).await));
    assert_eq!(cluster.label(1).rejected_by, 0);
}
