//! The wait of a file that has served for one other member.

use gorums_runtime::NodeId;
use tokio::time::{Instant, sleep};

use super::Log;
use super::cluster::{Cluster, SECOND, Setup};

#[test]
fn restart_needs_one_other_member() {
    let cluster = Cluster::used();
    assert_eq!(cluster.serving(&[1]), []);
    assert_eq!(cluster.serving(&[1, 3]), [1, 3]);
}

#[test]
fn lone_member_and_one_that_starts_alone_do_not_wait() {
    let lone = Cluster::new(1);
    for _ in 0..2 {
        assert_eq!(lone.serving(&[1]), [1]);
    }

    let cluster = Cluster::used();
    cluster.run(&[], async |members| {
        let store = cluster.open(1);
        store.start_alone();
        members.serve(store).await.unwrap();
    });
}

#[test]
fn wait_ends_when_the_others_leave_the_list() {
    Cluster::used().run(&[1], async |members| {
        assert!(members.ready(1).await.is_none());
        members.system(1).remove_member(2).unwrap();
        members.system(1).remove_member(3).unwrap();
        members.ready(1).await.unwrap().unwrap();
    });
}

#[test]
fn wait_is_shown_and_logged() {
    let log = Log::of(&["start_waits"]);
    let expected = "until one of these members has accepted it: 2 (Unavailable";

    Cluster::used().run(&[1], async |members| {
        for (seconds, warnings) in [(4, 0), (4, 1), (60, 2)] {
            sleep(seconds * SECOND).await;
            assert_eq!(log.count(expected), warnings, "{}", log.text());

            let problems = members.problems(members.client()).await;
            assert!(problems.contains(expected), "{problems}");
        }
    });
}

/// Returns a cluster in which member 1 has an outdated file.
fn with_an_outdated_file() -> Cluster {
    let cluster = Cluster::used();
    let outdated = cluster.label(1);
    assert_eq!(cluster.serving(&[1, 2, 3]), [1, 2, 3]);
    cluster.set_label(1, &outdated);
    cluster
}

#[test]
fn outdated_file_does_not_serve_while_its_witnesses_are_hidden() {
    let cluster = with_an_outdated_file();
    cluster.run(&[], async |members| {
        members.systems.cut_off(NodeId::new(1));
        for id in cluster.ids() {
            members.start(cluster.open(id)).await.unwrap();
        }
        assert_eq!(members.serving().await, [2, 3]);

        members.systems.heal();
        assert!(members.is_rejected(1).await);
    });
}

#[test]
fn member_that_has_lost_its_own_state_accepts_no_other() {
    let cluster = with_an_outdated_file();
    cluster.wipe(2);
    cluster.run(&[2], async |members| {
        // The empty member's greeting then arrives first.
        members
            .systems
            .slow(NodeId::new(1), NodeId::new(2), SECOND / 10);
        members.start(cluster.open(1)).await.unwrap();
        assert_eq!(members.serving().await, []);
    });
}

#[test]
fn slow_witness_is_heard_although_another_member_has_accepted() {
    let cluster = Cluster::used();
    let outdated = cluster.label(1);
    assert_eq!(cluster.serving(&[1, 2]), [1, 2]);
    cluster.set_label(1, &outdated);

    cluster.run(&[], async |members| {
        members
            .systems
            .slow(NodeId::new(2), NodeId::new(1), SECOND / 5);
        for id in [2, 3, 1] {
            members.start(cluster.open(id)).await.unwrap();
        }
        assert_eq!(members.serving().await, [2, 3]);
    });
}

#[test]
fn silent_member_delays_a_restart_by_one_timeout() {
    let cluster = Cluster::used();
    cluster.run(&[2, 3], async |members| {
        members.systems.cut_off(NodeId::new(3));

        let started_at = Instant::now();
        members.serve(cluster.open(1)).await.unwrap();
        assert!(started_at.elapsed() < 3 * SECOND);
    });
}

#[test]
fn greeting_of_an_unlisted_member_ends_each_wait() {
    let cluster = Cluster::used();
    let setup = Setup::default().server(|system, router| {
        if system.id().get() == 1 {
            system.remove_member(3).unwrap();
        }
        router.into()
    });

    cluster.run_with(setup, &[1, 3], async |members| {
        assert_eq!(members.serving().await, [1, 3]);

        members.kill(1);
        sleep(SECOND).await;
        members.serve(cluster.open(1)).await.unwrap();
    });
}
