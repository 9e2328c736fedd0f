//! `verify`, `matching`, `grace`, and the cause on which errors agree.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::StreamExt;
use gorums_runtime::errors::{NodeError, QuorumCallErrorKind};
use gorums_runtime::quorum::Quorums;
use gorums_runtime::{NodeId, Replies, Thrifty, Transport};
use tests::disk_replica::{Cluster, EMPTY, FOREVER, IDS, TIMEOUT, ids};
use tests::generated::disk::Job;
use tests::generated::disk::disk_gorums::DiskConfiguration;
use tests::{MS, SECOND, on_both};
use tokio::time::{Instant, sleep};
use tonic::{Code, Status};

pub(crate) fn senders<T>(replies: &Replies<T>) -> Vec<u32> {
    replies.node_ids().map(NodeId::get).collect()
}

/// Returns a key function that yields `keys` in order, and so panics if it runs twice for a reply.
fn keys<const N: usize>(keys: [char; N]) -> impl FnMut(&Job) -> char {
    let mut keys = keys.into_iter();
    move |_| keys.next().expect("one key per reply")
}

async fn reject_node_1(node: NodeId, _: &Job) -> Result<(), Status> {
    match node.get() {
        1 => Err(Status::data_loss("forged")),
        _ => Ok(()),
    }
}

#[tokio::test(start_paused = true)]
async fn rejected_reply_is_a_visible_failure_of_its_node() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2, 4, 6]);
        let (manager, disk) = cluster.connect().await;
        let mut errors = manager.node_errors();
        let replies = disk.write(EMPTY).verify(reject_node_1).majority().await;
        assert_eq!(senders(&replies.unwrap()), [2, 3]);
        let reported = errors.next().await.unwrap();
        assert_eq!(
            (reported.node_id(), reported.code()),
            (IDS[0], Code::DataLoss)
        );

        let error = disk
            .write(EMPTY)
            .all()
            .verify(reject_node_1)
            .await
            .unwrap_err();
        assert_eq!(error.kind(), QuorumCallErrorKind::Incomplete);
        assert!(error.errors()[0].may_be_handled() && error.to_string().contains("forged"));

        let panics = async |node, _: &Job| {
            assert_ne!(node, IDS[1]);
            Ok(())
        };
        let call = disk.write(EMPTY).verify(reject_node_1).verify(panics);
        let codes = call.responses().map(|(_, it)| it.map_err(|it| it.code()));
        let codes: Vec<_> = codes.collect().await;
        assert_eq!(codes, [Err(Code::DataLoss), Err(Code::Internal), Ok(EMPTY)]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn slow_check_delays_no_other_node_and_ends_with_the_call() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2, 4, 6]);
        let disk = cluster.client().await;
        let runs = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&runs);
        let call = disk.write(EMPTY).verify(async move |node, _| {
            counter.fetch_add(1, Ordering::Relaxed);
            sleep(if node == IDS[0] { FOREVER } else { 50 * MS }).await;
            Ok(())
        });
        let start = Instant::now();
        assert_eq!(senders(&call.majority().await.unwrap()), [2, 3]);
        assert!(start.elapsed() < 60 * MS);
        assert_eq!(
            (runs.load(Ordering::Relaxed), Arc::strong_count(&runs)),
            (3, 1)
        );

        let call = disk.write(EMPTY).verify(async |_, _| pending().await);
        let error = call.first().await.unwrap_err();
        assert_eq!(error.kind(), QuorumCallErrorKind::DeadlineExceeded);
        assert_eq!(error.unanswered(), IDS);
        assert!(
            disk.configuration()
                .nodes()
                .all(|it| it.last_error().is_none())
        );
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn matching_accepts_keys_without_eq_and_nan_agrees_with_no_other() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2, 4, 6, 8]);
        let disk = cluster.client().await;
        let two = Quorums::at_least(2, ids::<4>()).unwrap();

        let mut keys = [f64::NAN, f64::NAN, 0.5, 0.5].into_iter();
        let call = disk.write(EMPTY).matching(&two, move |_| keys.next());
        assert_eq!(senders(&call.await.unwrap()), [3, 4]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn rest_is_verified_and_has_the_replies_that_disagree() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [8, 2, 4, 6]);
        let disk = cluster.client().await;
        let two = Quorums::at_least(2, ids::<4>()).unwrap();
        let call = disk.write(EMPTY).verify(reject_node_1);
        let call = call.matching(&two, keys(['a', 'b', 'b']));
        let (replies, rest) = call.with_rest().await.unwrap();
        assert_eq!(senders(&replies), [3, 4]);
        let rest: Vec<_> = rest
            .map(|(node, it)| (node.get(), it.is_ok()))
            .collect()
            .await;
        assert_eq!(rest, [(2, true), (1, false)]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn thrifty_call_replaces_a_node_whose_reply_is_rejected() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2, 4, 6]);
        let disk = cluster.client().await;
        let thrifty = Thrifty::in_order(&disk.configuration().majority(), IDS);
        let call = disk
            .read(EMPTY)
            .with_thrifty(&thrifty)
            .verify(reject_node_1);
        assert_eq!(senders(&call.majority().await.unwrap()), [2, 3]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn demoted_node_recovers_although_its_probes_are_never_verified() {
    let cluster = Cluster::start(Transport::NodeStream, [6, 4, 4]);
    let disk = cluster.client().await;
    let thrifty = Thrifty::in_order(&disk.configuration().majority(), IDS);
    cluster.replica(0).failures = vec![Code::Unavailable];
    for _ in 0..300 {
        cluster.take_request_counts();
        let call = disk
            .read(EMPTY)
            .with_thrifty(&thrifty)
            .verify(async |_, _| {
                sleep(5 * MS).await;
                Ok(())
            });
        call.majority().grace(|_| 50 * MS).await.unwrap();
        sleep(200 * MS).await;
    }
    assert_eq!(cluster.take_request_counts(), [1, 1, 0]);
}

#[tokio::test(start_paused = true)]
async fn grace_after_a_failure_waits_for_the_replacements_of_a_thrifty_call() {
    let cluster = Cluster::start(Transport::NodeStream, [2; 5]);
    let disk = cluster.client().await;
    let majority = disk.configuration().majority();
    for index in 0..5 {
        cluster.replica(index).failures = vec![if index == 0 {
            Code::Aborted
        } else {
            Code::NotFound
        }];
    }
    let call = disk
        .read(EMPTY)
        .with_thrifty(&Thrifty::in_order(&majority, ids::<5>()));
    let error = call.majority().grace(|_| 100 * MS).await.unwrap_err();
    assert_eq!(
        error.agreed_cause(&majority, NodeError::code),
        Some(Code::NotFound)
    );
}

#[tokio::test(start_paused = true)]
async fn thrifty_call_that_can_never_succeed_has_no_grace_period() {
    let cluster = Cluster::start(Transport::NodeStream, [2, 4, 6]);
    let disk = cluster.client().await;
    let thrifty = Thrifty::in_order(&disk.configuration().majority(), IDS);
    let call = disk.read(EMPTY).with_thrifty(&thrifty).threshold(4);
    let start = Instant::now();
    call.grace(|_| SECOND).await.unwrap_err();
    assert_eq!(start.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn shutdown_waits_for_a_check_and_closing_ends_it() {
    on_both(async |transport| {
        for (delay, is_decided) in [(100 * MS, true), (FOREVER, false)] {
            let cluster = Cluster::start(transport, [2, 4, 6]);
            let (manager, disk) = cluster.connect().await;
            let call = disk.write(EMPTY).verify(async move |_, _| {
                sleep(delay).await;
                Ok(())
            });
            let call = call.all().start();
            assert_eq!(manager.shutdown(SECOND).await.is_ok(), is_decided);
            let kind = call.await.err().map(|error| error.kind());
            assert_eq!(kind, (!is_decided).then_some(QuorumCallErrorKind::Closed));
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn split_vote_fails_without_waiting_for_a_silent_node() {
    let cluster = Cluster::start(Transport::NodeStream, [2, 4, 6, 8, 10, 12, 14]);
    let disk = cluster.client().await;
    cluster.replica(6).delay = FOREVER;
    let five = Quorums::at_least(5, ids::<7>()).unwrap();
    let start = Instant::now();
    let call = disk
        .poll(EMPTY)
        .matching(&five, keys(['a', 'b', 'a', 'b', 'a', 'b']));
    let error = call.await.unwrap_err();
    assert!(start.elapsed() < 20 * MS);
    assert_eq!(error.replies_of::<Job>().map(Replies::len), Some(6));
    assert!(error.to_string().contains("2 different values"), "{error}");

    // Nodes 1 and 2 belong to the system, but are not called.
    let rest = DiskConfiguration::new(disk.configuration().without(ids::<2>()).unwrap());
    let error = rest.poll(EMPTY).matching(&five, keys(['a', 'b'])).await;
    assert_eq!(error.unwrap_err().replies(), 2);
}

/// Compares the end of a call with a search through all outcomes of its remaining nodes.
#[tokio::test(start_paused = true)]
async fn matching_ends_at_the_first_response_that_settles_it() {
    let cluster = Cluster::start(Transport::NodeStream, [2, 4, 6, 8, 10]);
    let (disk, nodes) = (cluster.client().await, ids::<5>());
    for seed in 0..200 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let weights = nodes.map(|node| (node, rng.u64(1..5)));
        let share = gorums_runtime::quorum::Share::more_than(rng.u64(1..3), 3);
        let system = Quorums::weights(weights, share).unwrap();
        // Key 0 stands for a failure.
        let votes = nodes.map(|_| rng.u8(..4));
        let supporters = |key, seen: usize, has_rest| -> Vec<NodeId> {
            let supports = |at: &usize| {
                if *at < seen {
                    votes[*at] == key
                } else {
                    has_rest
                }
            };
            (0..5).filter(supports).map(|at| nodes[at]).collect()
        };
        let winner = |seen, has_rest| {
            (1..4).find(|&key| system.is_quorum_of(&supporters(key, seen, has_rest)))
        };
        let seen = (1..=5).find(|&it| winner(it, false).is_some() || winner(it, true).is_none());
        let seen = seen.unwrap();

        for (at, _) in votes.iter().enumerate().filter(|(_, key)| **key == 0) {
            cluster.replica(at).failures = vec![Code::Aborted];
        }
        let mut keys = votes.into_iter().filter(|key| *key != 0);
        match disk
            .poll(EMPTY)
            .matching(&system, move |_| keys.next())
            .await
        {
            Ok(replies) => {
                let expected = supporters(winner(seen, false).unwrap(), seen, false);
                assert_eq!(Vec::from_iter(replies.node_ids()), expected, "seed {seed}");
            }
            Err(error) => {
                assert_eq!(winner(seen, false), None, "seed {seed}");
                assert_eq!(error.unanswered(), &nodes[seen..], "seed {seed}");
            }
        }
        sleep(20 * MS).await;
    }
}

#[tokio::test(start_paused = true)]
async fn grace_adds_replies_until_its_end_the_last_reply_or_the_deadline() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [100, 110, 200]);
        let disk = cluster.client().await;
        for (divisor, expected, millis) in [(5, &[1, 2][..], 120), (1000, &[1], 100)] {
            let start = Instant::now();
            let replies = disk.poll(EMPTY).threshold(1).grace(move |it| it / divisor);
            assert_eq!(senders(&replies.await.unwrap()), expected);
            assert!((millis * MS..(millis + 4) * MS).contains(&start.elapsed()));
            sleep(SECOND).await;
        }
        for (delay, expected, time) in [(MS, 3, 201 * MS), (FOREVER, 2, TIMEOUT)] {
            cluster.replica(2).delay = delay;
            let start = Instant::now();
            let replies = disk.poll(EMPTY).majority().grace(|_| Duration::MAX);
            assert_eq!(replies.await.unwrap().len(), expected);
            assert!((time..time + 4 * MS).contains(&start.elapsed()));
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn grace_keeps_the_first_of_two_matching_quorums() {
    let cluster = Cluster::start(Transport::NodeStream, [2, 4, 6, 8, 10, 12]);
    let disk = cluster.client().await;
    let two = Quorums::at_least(2, ids::<6>()).unwrap();
    let call = disk
        .poll(EMPTY)
        .matching(&two, keys(['b', 'a', 'a', 'b', 'b', 'a']));
    assert_eq!(senders(&call.grace(|_| SECOND).await.unwrap()), [2, 3, 6]);
}

#[tokio::test(start_paused = true)]
async fn panic_during_the_grace_period_leaves_out_one_reply() {
    let cluster = Cluster::start(Transport::NodeStream, [2, 4, 6]);
    let majority = Quorums::majority(IDS[..3].to_vec());
    let call = cluster.client().await.write(EMPTY);
    let call = call.matching(&majority, keys(['a', 'a'])).grace(|_| SECOND);
    assert_eq!(senders(&call.await.unwrap()), [1, 2]);
}

#[tokio::test(start_paused = true)]
async fn grace_after_a_failure_collects_the_errors_that_agree() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2, 4, 6, 8, 10]);
        let disk = cluster.client().await;
        let majority = disk.configuration().majority();
        cluster.replica(4).delay = FOREVER;
        for (grace, expected) in [(Duration::ZERO, None), (50 * MS, Some(Code::NotFound))] {
            cluster.replica(0).failures = vec![Code::Internal];
            (1..4).for_each(|at| cluster.replica(at).failures = vec![Code::NotFound]);
            let error = disk.poll(EMPTY).majority().grace(move |_| grace).await;
            let error = error.unwrap_err();
            assert_eq!(error.kind(), QuorumCallErrorKind::Incomplete);
            assert_eq!(error.agreed_cause(&majority, NodeError::code), expected);
            assert_eq!(Status::from(error).code(), Code::Unavailable);
            sleep(SECOND).await;
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn quorum_of_a_subset_does_not_count_on_the_other_nodes() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 5]);
        let (manager, _) = cluster.connect().await;
        let majority = manager.configuration().majority();
        let subset = |size| DiskConfiguration::new(manager.configuration().first(size).unwrap());
        cluster.replica(0).failures = vec![Code::Aborted; 2];
        cluster.replica(1).delay = SECOND;

        // Too few nodes for any quorum still get the write.
        let write = subset(2).write(EMPTY).quorum_of(&majority);
        assert_eq!(write.await.unwrap_err().replies(), 1);

        let write = subset(3).write(EMPTY).with_timeout(TIMEOUT);
        let error = write.quorum_of(&majority).await.unwrap_err();
        assert_eq!(error.kind(), QuorumCallErrorKind::Incomplete);
    })
    .await;
}
