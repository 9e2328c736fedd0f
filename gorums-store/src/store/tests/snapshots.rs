//! Copies of a file that were made while its member ran.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use gorums_runtime::NodeId;
use gorums_runtime::interceptors::{AnyMessage, Next, ServerCall, ServerInterceptor};
use gorums_runtime::tonic::Status;
use tokio::time::sleep;

use super::cluster::{Cluster, SECOND, Setup};
use crate::store::Label;
use crate::store::proto::Greeting;

/// Runs all members. Returns the label of member 1 from before a commit.
fn copy_before_a_commit(cluster: &Cluster) -> Label {
    cluster.run(&[1, 2, 3], async |members| {
        members.serving().await;
        let copy = cluster.label(1);
        members.commit(1).await.unwrap();
        sleep(2 * SECOND).await;
        copy
    })
}

/// Makes a file like one from version 0.1.2, which has no counters.
fn erase_counters(cluster: &Cluster, id: u32) {
    let mut label = cluster.label(id);
    label.counters.clear();
    label.met.iter_mut().for_each(|met| met.counter = 0);
    cluster.set_label(id, &label);
}

#[test]
fn copy_from_before_a_commit_is_rejected_by_each_witness() {
    let cluster = Cluster::new(3);
    let copy = copy_before_a_commit(&cluster);
    let latest = cluster.label(1);

    for witness in [2, 3] {
        cluster.set_label(1, &copy);
        assert!(cluster.run(&[1, witness], async |members| members.is_rejected(1).await));
    }

    cluster.set_label(1, &latest);
    assert_eq!(cluster.serving(&[1, 2, 3]), [1, 2, 3]);
}

#[test]
fn copy_stays_rejected_after_starts_of_its_own() {
    let cluster = Cluster::new(3);
    cluster.set_label(1, &copy_before_a_commit(&cluster));

    cluster.run(&[], async |members| {
        members.serve(cluster.open_alone(1)).await.unwrap();
        for _ in 0..3 {
            members.commit(1).await.unwrap();
            sleep(2 * SECOND).await;
        }
    });
    assert!(cluster.run(&[1, 2], async |members| members.is_rejected(1).await));
}

#[test]
fn silent_member_does_not_delay_the_record_of_a_commit() {
    let cluster = Cluster::used();
    cluster.run(&[1, 2, 3], async |members| {
        members.serving().await;
        members.systems.cut_off(NodeId::new(3));

        for _ in 0..5 {
            let copy = cluster.label(1);
            members.commit(1).await.unwrap();
            sleep(SECOND + SECOND / 4).await;
            assert!(cluster.label(2).rejects(&copy));
        }
    });
}

#[test]
fn idle_member_writes_nothing() {
    let cluster = Cluster::used();
    cluster.run(&[1, 2, 3], async |members| {
        members.serving().await;
        members.commit(1).await.unwrap();
        sleep(2 * SECOND).await;

        let before = [1, 2].map(|id| cluster.label(id));
        members.store(1).disk().ready().await.unwrap();
        sleep(10 * SECOND).await;
        assert_eq!([1, 2].map(|id| cluster.label(id)), before);
    });
}

#[test]
fn counter_is_announced_only_once_it_is_durable() {
    let cluster = Cluster::used();
    cluster.run(&[1, 2], async |members| {
        members.serving().await;
        members.commit(1).await.unwrap();
        let durable = cluster.label(1);

        members.stalled.set(Some(1));
        let stall = cluster.disks[0].stall().await;
        sleep(3 * SECOND).await;
        // This member hears of the first one in greetings and in replies.
        members.start(cluster.open(3)).await.unwrap();
        sleep(10 * SECOND).await;
        for witness in [2, 3] {
            assert!(!cluster.label(witness).rejects(&durable));
        }

        drop(stall);
        members.stalled.set(None);
        sleep(2 * SECOND).await;
        assert!(cluster.label(2).rejects(&durable));
    });
}

#[test]
fn rollback_and_second_upgrade_are_admitted_by_a_witness_that_missed_them() {
    for is_upgraded_at_once in [false, true] {
        let cluster = Cluster::new(3);
        copy_before_a_commit(&cluster);

        erase_counters(&cluster, 1);
        erase_counters(&cluster, 2);
        if !is_upgraded_at_once {
            let mut label = cluster.label(1);
            label.runs.push(7);
            cluster.set_label(1, &label);
        }
        assert_eq!(cluster.serving(&[1, 3]), [1, 3]);

        // The new runs have counters again.
        cluster.set_label(1, &copy_before_a_commit(&cluster));
        assert!(cluster.run(&[1, 3], async |members| members.is_rejected(1).await));
    }
}

/// An interceptor that counts the runs in greetings and in their replies.
struct CountRuns(Arc<AtomicUsize>);

impl ServerInterceptor for CountRuns {
    fn admit_client(&self, _: &gorums_runtime::Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        let count = |greeting: Option<&Greeting>| {
            let runs = greeting.map_or(0, |greeting| greeting.runs.len());
            self.0.fetch_add(runs, Ordering::Relaxed);
        };

        count(call.request_as());
        let reply = next.run(call).await?;
        count(reply.downcast_ref());
        Ok(reply)
    }
}

#[test]
fn announcement_of_a_counter_lists_only_the_current_run() {
    let cluster = Cluster::used();
    let runs = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&runs);
    let setup = Setup::default()
        .server(move |_, router| router.intercept(CountRuns(Arc::clone(&counted))).into());

    cluster.run_with(setup, &[1, 2], async |members| {
        members.serving().await;
        sleep(2 * SECOND).await;
        runs.store(0, Ordering::Relaxed);

        members.commit(1).await.unwrap();
        sleep(10 * SECOND).await;
        assert_eq!(runs.load(Ordering::Relaxed), 2);
    });
}
