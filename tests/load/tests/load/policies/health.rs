//! All calls share one view of a node's health.

use std::time::Duration;

use futures::future::join_all;
use futures::{FutureExt, StreamExt};
use gorums_runtime::interceptors::{CallWatch, ClientCall, ClientInterceptor, NodeOutcome};
use gorums_runtime::quorum::Quorums;
use gorums_runtime::{CallOptions, Thrifty, Transport};
use tests::disk_replica::{Cluster, EMPTY, FOREVER, IDS, ids, read};
use tests::generated::disk::Job;
use tests::{MS, SECOND, on_both};
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Status};

use crate::policies::hedging::read_in_turn;

#[tokio::test(start_paused = true)]
async fn calls_avoid_a_powered_off_host_until_it_is_back() {
    on_both(async |transport| {
        for options in [CallOptions::replace(), CallOptions::replace().cancel_rest()] {
            // The preferred node is the slowest, so calls end before it answers a probe.
            let cluster = Cluster::start(transport, [10, 2, 2]);
            let disk = cluster.client().await;
            let disk = disk.with_options(options.with_timeout(10 * SECOND));
            let thrifty = Thrifty::in_order(&Quorums::majority(IDS), IDS);
            cluster.set_powered_off(0, true);
            let calls = (0..600).map(async |number| {
                sleep(number * 100 * MS).await;
                let start = Instant::now();
                let call = disk.read(EMPTY).with_thrifty(&thrifty).majority();
                call.await.is_ok() && start.elapsed() < 10 * MS
            });
            let are_prompt = join_all(calls).await;
            assert!(!are_prompt[110..].contains(&false), "{are_prompt:?}");

            cluster.set_powered_off(0, false);
            read(&disk, &thrifty, 500).await;
            cluster.take_request_counts();
            read(&disk, &thrifty, 10).await;
            assert_eq!(cluster.take_request_counts(), [10, 10, 0]);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn failure_of_another_call_demotes_a_node_for_a_new_policy() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let disk = cluster.client().await;
        cluster.replica(0).delay = FOREVER;
        disk.write(EMPTY).majority().await.expect("a majority");
        sleep(SECOND).await;
        read(&disk, &Thrifty::in_order(&Quorums::majority(IDS), IDS), 10).await;
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn replies_to_other_methods_do_not_hide_a_hung_method() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let disk = cluster.client().await;
        let thrifty = Thrifty::in_order(&Quorums::majority(IDS), IDS);
        let mut failures = 0;
        for _ in 0..20 {
            cluster.replica(0).delay = FOREVER;
            let call = disk.read(EMPTY).with_thrifty(&thrifty).majority().start();
            sleep(5 * MS).await;
            cluster.replica(0).delay = Duration::ZERO;
            disk.poll(EMPTY).all().await.expect("only reads hang");
            failures += usize::from(call.await.is_err());
        }
        assert_eq!(failures, 1);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn slow_first_reply_displaces_the_nearest_node_for_few_reads() {
    on_both(async |transport| {
        for is_write in [true, false] {
            let cluster = Cluster::start(transport, [2, 4, 10]);
            let (_manager, disk) = cluster.connect().await;
            let thrifty = Thrifty::fastest(&Quorums::majority(IDS));
            cluster.replica(0).delay = 400 * MS;
            if is_write {
                disk.write(EMPTY).all().await.expect("slow");
            } else {
                read(&disk, &thrifty, 1).await;
            }
            cluster.replica(0).delay = Duration::ZERO;
            cluster.take_request_counts();
            read(&disk, &thrifty, 30).await;
            let counts = cluster.take_request_counts();
            assert!(counts[0] >= 25, "{counts:?}");
        }
    })
    .await;
}

/// An interceptor that rejects the replies of node 1.
struct Verifier;

impl ClientInterceptor for Verifier {
    fn start(&self, _: &mut ClientCall<'_>) -> Result<Option<Box<dyn CallWatch>>, Status> {
        Ok(Some(Box::new(Self)))
    }
}

impl CallWatch for Verifier {
    fn node(&mut self, outcome: &mut NodeOutcome<'_>) {
        if outcome.node_id() == IDS[0] {
            outcome.reject(Status::data_loss("bad signature"));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn rejected_reply_is_a_failure_of_its_node() {
    on_both(async |transport| {
        for round_trips in [[2, 4, 10], [10, 2, 4]] {
            let cluster = Cluster::start(transport, round_trips);
            let cluster = cluster.configured(|it| it.intercept(Verifier));
            let (manager, disk) = cluster.connect().await;
            let mut errors = manager.node_errors();
            let node = disk.node(IDS[0]).expect("a node");
            node.get(EMPTY).await.expect_err("rejected");
            disk.read(EMPTY).all().await.expect_err("rejected");
            for _ in 0..2 {
                let error = errors.next().now_or_never().flatten().expect("a report");
                assert_eq!((error.node_id(), error.code()), (IDS[0], Code::DataLoss));
            }
            let node = disk.configuration().node(IDS[0]).expect("a node");
            assert!(node.last_error().is_some() && node.latency().is_none());

            let majority = Quorums::majority(IDS);
            for thrifty in [Thrifty::fastest(&majority), Thrifty::uniform(&majority)] {
                cluster.take_request_counts();
                read(&disk, &thrifty, 200).await;
                let counts = cluster.take_request_counts();
                assert!(counts[0] < 20, "{counts:?}");
            }
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn demoted_spare_is_restored_or_tried_when_another_node_hangs() {
    on_both(async |transport| {
        for healthy_reads in [0, 100] {
            let cluster = Cluster::start(transport, [2; 3]);
            let disk = cluster.client().await;
            let thrifty = Thrifty::in_order(&Quorums::majority(IDS), IDS);
            read(&disk, &thrifty, 1).await;
            cluster.replica(2).failures = vec![Code::Unavailable];
            disk.read(EMPTY).all().await.expect_err("as injected");
            read(&disk, &thrifty, healthy_reads).await;
            let probes = cluster.take_request_counts()[2] - 1;
            assert_eq!(probes, healthy_reads.min(1) as usize);
            cluster.replica(0).delay = FOREVER;
            let first = disk.read(EMPTY).with_thrifty(&thrifty).majority();
            // It is not hedged, so only the probe of a spare that is still demoted can save it.
            assert_eq!(first.await.is_ok(), healthy_reads == 0);
            sleep(SECOND).await;
            read(&disk, &thrifty, 100).await;
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn fast_errors_do_not_improve_a_nodes_rank() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2, 4, 10]);
        let disk = cluster.client().await;
        (0..3).for_each(|index| cluster.replica(index).delay = 40 * MS);
        let thrifty = Thrifty::fastest(&Quorums::majority(IDS));
        read(&disk, &thrifty, 50).await;
        cluster.replica(2).failures = vec![Code::Internal; 1000];
        cluster.take_request_counts();
        read(&disk, &thrifty, 500).await;
        let counts = cluster.take_request_counts();
        assert!(counts[2] < 25, "{counts:?}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn late_replies_do_not_attract_calls_that_would_not_wait_for_them() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let disk = cluster.client().await;
        let thrifty = Thrifty::in_order(&Quorums::majority(IDS), IDS).hedge_after(20 * MS);
        cluster.replica(0).delay = 100 * MS;
        let latencies = read(&disk, &thrifty, 300).await;
        assert!(latencies[280] < 10 * MS, "{latencies:?}");

        cluster.replica(0).delay = Duration::ZERO;
        read(&disk, &thrifty, 60).await;
        cluster.take_request_counts();
        read(&disk, &thrifty, 10).await;
        assert_eq!(cluster.take_request_counts(), [10, 10, 0]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn calls_do_not_wait_while_a_far_node_is_measured() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2, 4, 6, 300, 400]);
        let disk = cluster.client().await;
        let thrifty = Thrifty::fastest(&Quorums::majority(ids::<5>()));
        let mut failures = 0;
        for _ in 0..100 {
            let call = disk.read(EMPTY).with_thrifty(&thrifty).majority();
            failures += usize::from(timeout(100 * MS, call).await.is_err());
        }
        // One call in 64 picks a random quorum.
        assert!(failures <= 5, "{failures}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn handler_that_is_unavailable_demotes_its_node_for_one_method() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let disk = cluster.client().await;
        cluster.replica(0).failures = vec![Code::Unavailable];
        disk.write(EMPTY).all().await.expect_err("not the leader");
        read(&disk, &Thrifty::in_order(&Quorums::majority(IDS), IDS), 1).await;
        assert_eq!(cluster.take_request_counts(), [2, 2, 1]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn slow_node_is_avoided_although_all_exceed_the_hedging_delay() {
    on_both(async |transport| {
        for round_trips in [[40; 3], [40, 2, 40]] {
            let cluster = Cluster::start(transport, round_trips);
            let disk = cluster.client().await;
            let thrifty = Thrifty::in_order(&Quorums::majority(IDS), IDS).hedge_after(20 * MS);
            read(&disk, &thrifty, 50).await;
            cluster.replica(0).delay = 300 * MS;
            let latencies = read(&disk, &thrifty, 500).await;
            assert!(latencies[450] < 50 * MS, "{latencies:?}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn timeout_on_all_nodes_keeps_their_order() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [300, 2, 4]);
        let disk = cluster.client().await;
        let thrifty = Thrifty::fastest(&Quorums::majority(IDS));
        read(&disk, &thrifty, 1).await;
        let endless = Job {
            wait_ms: 100_000,
            ..EMPTY
        };
        for is_poll in [true, false] {
            sleep(SECOND).await;
            let timed_out = if is_poll {
                disk.poll(endless).all().await
            } else {
                disk.read(endless).all().await
            };
            timed_out.expect_err("no node replies");
            assert!(read(&disk, &thrifty, 1).await[0] < 10 * MS, "{is_poll}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn nodes_that_no_hedge_would_overtake_share_the_load() {
    let cluster = Cluster::start(Transport::NodeStream, [2, 30, 31, 32, 33]);
    let disk = cluster.client().await;
    let thrifty =
        Thrifty::uniform(&Quorums::majority(ids::<5>())).hedge_at_percentile(0.95, 20 * MS);
    read(&disk, &thrifty, 500).await;
    let counts = cluster.take_request_counts();
    assert!(counts.iter().all(|count| *count > 250), "{counts:?}");
}

#[tokio::test(start_paused = true)]
async fn hung_node_does_not_hide_one_that_failed_once() {
    on_both(async |transport| {
        let majority = Quorums::majority(IDS);
        let policies = [
            Thrifty::in_order(&majority, IDS),
            Thrifty::fastest(&majority),
            Thrifty::uniform(&majority),
        ];
        for (thrifty, is_reset) in policies.iter().flat_map(|it| [(it, true), (it, false)]) {
            let cluster = Cluster::start(transport, [2, 4, 6]);
            let disk = cluster.client().await;
            read(&disk, thrifty, 20).await;
            cluster.replica(0).delay = FOREVER;
            disk.read(EMPTY).all().await.expect_err("one node hangs");
            let disk = disk.with_options(CallOptions::replace().with_timeout(10 * SECOND));
            let calls = (0..100).map(async |number| {
                sleep(number * 50 * MS).await;
                let call = disk.read(EMPTY).with_thrifty(thrifty).majority();
                call.await.is_err()
            });
            let fault = async {
                sleep(SECOND + 2 * MS).await;
                if is_reset {
                    cluster.reset(1);
                } else {
                    cluster.replica(1).failures = vec![Code::Unavailable];
                }
            };
            let (has_failed, ()) = tokio::join!(join_all(calls), fault);
            assert!(!has_failed[25..].contains(&true), "{has_failed:?}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn slow_node_is_measured_without_errors() {
    on_both(async |transport| {
        for options in [CallOptions::replace(), CallOptions::replace().cancel_rest()] {
            let cluster = Cluster::start(transport, [2, 4, 6]);
            let (manager, disk) = cluster.connect().await;
            let mut errors = manager.node_errors();
            let disk = disk.with_options(options.with_timeout(60 * SECOND));
            for (index, seconds) in [1, 1, 4].into_iter().enumerate() {
                cluster.replica(index).delay = seconds * SECOND;
            }
            read_in_turn(&disk, &Thrifty::fastest(&Quorums::majority(IDS)), 100).await;
            let counts = cluster.take_request_counts();
            assert!(counts[2] < 10, "{counts:?}");
            let error = errors.next().now_or_never();
            assert!(error.is_none(), "{error:?}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn probe_restores_a_slow_node() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let (_manager, disk) = cluster.connect().await;
        let thrifty = Thrifty::in_order(&Quorums::majority(IDS), IDS);
        cluster.replica(0).failures = vec![Code::Unavailable];
        for (index, seconds) in [4, 1, 1].into_iter().enumerate() {
            cluster.replica(index).delay = seconds * SECOND;
        }
        read_in_turn(&disk, &thrifty, 10).await;
        cluster.take_request_counts();
        read(&disk, &thrifty, 10).await;
        assert_eq!(cluster.take_request_counts(), [10, 10, 0]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn stragglers_of_a_long_poll_do_not_delay_the_next_call() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2, 4, 300]);
        let disk = cluster.client().await;
        (0..2).for_each(|index| cluster.replica(index).delay = FOREVER);
        disk.poll(EMPTY).first().await.expect("the far node");
        (0..2).for_each(|index| cluster.replica(index).delay = Duration::ZERO);
        sleep(SECOND).await;
        let thrifty = Thrifty::in_order(&Quorums::majority(IDS), IDS);
        assert!(read(&disk, &thrifty, 1).await[0] < 10 * MS);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn call_to_removed_nodes_names_the_cause() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let (manager, disk) = cluster.connect().await;
        IDS.into_iter().for_each(|id| drop(manager.remove_node(id)));
        let thrifty = Thrifty::in_order(&Quorums::majority(IDS), IDS);
        let call = disk.read(EMPTY).with_thrifty(&thrifty).majority();
        let error = call.await.expect_err("no node is left").to_string();
        assert!(error.contains("removed"), "{error}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn earlier_slow_replies_do_not_protect_a_hung_node() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 3]);
        let disk = cluster.client().await;
        let scan = Job {
            wait_ms: 1000,
            ..EMPTY
        };
        let thrifty = Thrifty::in_order(&Quorums::majority(IDS), IDS);
        let patient = || disk.read(scan).with_timeout(10 * SECOND);
        let first = patient().with_thrifty(&thrifty).majority();
        first.await.expect("slow, but in time");
        patient().all().await.expect("slow, but in time");
        cluster.replica(0).delay = FOREVER;
        let first = disk.read(EMPTY).with_thrifty(&thrifty).majority();
        first.await.expect_err("it is not hedged");
        read(&disk, &thrifty, 100).await;
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn call_with_too_short_a_timeout_does_not_fail_the_next() {
    on_both(async |transport| {
        let plain = Thrifty::in_order(&Quorums::majority(IDS), IDS);
        for thrifty in [plain.clone(), plain.hedge_after(200 * MS)] {
            let cluster = Cluster::start(transport, [2, 4, 200]);
            let (_manager, disk) = cluster.connect().await;
            (0..3).for_each(|index| cluster.replica(index).delay = 100 * MS);
            for timeout_ms in [250, 250, 50].repeat(20) {
                let call = disk.read(EMPTY).with_timeout(timeout_ms * MS);
                let result = call.with_thrifty(&thrifty).majority().await;
                assert_eq!(result.is_ok(), timeout_ms == 250, "{result:?}");
            }
        }
    })
    .await;
}
