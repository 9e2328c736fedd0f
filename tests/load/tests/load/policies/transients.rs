//! Stalls, bursts and stray timeouts that pass by themselves. They may cost only the calls that
//! miss their deadline.

use gorums_runtime::{CallOptions, Transport};
use tests::disk_replica::{Cluster, EMPTY};
use tests::generated::disk::Job;
use tests::generated::disk::disk_gorums::DiskConfiguration;
use tests::{MS, SECOND};
use tokio::time::sleep;
use tonic::Code;

use crate::policies::healthy::{client, closed_loop, failures, pause, waiting};
use crate::policies::load::{Call, concurrent, offer, ordered, results, spawn};

type Method = fn(&DiskConfiguration, u32) -> Call;

fn write(disk: &DiskConfiguration, disk_ms: u32) -> Call {
    spawn(disk.write(Job { disk_ms, ..EMPTY }).majority().start())
}

fn read(disk: &DiskConfiguration, disk_ms: u32) -> Call {
    spawn(disk.read(Job { disk_ms, ..EMPTY }).majority().start())
}

fn cluster() -> Cluster {
    Cluster::start(Transport::NodeStream, [10; 3])
}

/// Returns a cluster whose clients send no cancellations, if `is_legacy` is set.
fn cluster_with(is_legacy: bool) -> Cluster {
    cluster().configured(|it| if is_legacy { it.legacy_protocol() } else { it })
}

#[track_caller]
fn assert_only_timeouts(mut errors: Vec<Code>) {
    assert!(!errors.is_empty());
    errors.retain(|code| *code != Code::DeadlineExceeded);
    assert_eq!(errors.len(), 0, "{:?}", errors.first());
}

#[tokio::test(start_paused = true)]
async fn cheap_calls_behind_a_slow_one_succeed_after_a_stall() {
    for call in [write as Method, read] {
        for (warm_up, slow_ms, stall_ms) in [(0, 550, 1200), (0, 750, 1200), (5, 550, 5000)] {
            let cluster = cluster().with_semaphores();
            let [disk] = client(&cluster, SECOND).await;
            for round in 0..20 {
                if round == warm_up {
                    results(vec![call(&disk, 550), call(&disk, stall_ms)]).await;
                    sleep((stall_ms - 400) * MS).await;
                }
                let batch = [slow_ms, 1, 1, 1, 1, 1].map(|ms| call(&disk, ms));
                assert_eq!(failures(batch.into()).await, 0, "{stall_ms} ms, {round}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn slow_replica_that_drains_each_burst_handles_every_write() {
    for (is_legacy, delay_ms, burst, period_ms) in [
        (false, 300, 4, 1300),
        (false, 110, 10, 1200),
        (true, 300, 8, 2500),
    ] {
        let cluster = cluster_with(is_legacy);
        let [disk] = client(&cluster, SECOND).await;
        cluster.replica(2).delay = delay_ms * MS;
        for _ in 0..20 {
            (0..burst).for_each(|_| drop(write(&disk, 0)));
            sleep(period_ms * MS).await;
        }
        assert_eq!(cluster.take_request_counts(), [20 * burst; 3]);
    }
}

#[tokio::test(start_paused = true)]
async fn replica_that_catches_up_after_a_stall_misses_only_cancelled_writes() {
    for (is_legacy, stall_ms, handled) in [
        (false, 1005, 600),
        (false, 2000, 510),
        (true, 1100, 600),
        (true, 2000, 600),
    ] {
        let cluster = cluster_with(is_legacy);
        let [disk] = client(&cluster, SECOND).await;
        for index in 0..600 {
            cluster.replica(2).delay = if index == 100 { stall_ms } else { 9 } * MS;
            write(&disk, 0);
            sleep(11 * MS).await;
        }
        sleep(5 * SECOND).await;
        assert_eq!(cluster.take_request_counts(), [600, 600, handled]);
    }
}

#[tokio::test(start_paused = true)]
async fn semaphore_skips_nothing_after_a_long_stall() {
    let cluster = cluster().with_semaphores();
    let clients = client(&cluster, SECOND).await;
    let mut calls = vec![read(&clients[0], 1), read(&clients[0], 6000)];
    calls.extend(offer(&clients, 0.5, 9, concurrent).await);
    assert_only_timeouts(results(calls).await.1);
}

#[tokio::test(start_paused = true)]
async fn closed_loop_near_its_timeout_recovers_from_a_stall() {
    for (disk_ms, width, count, max_lost) in
        [(5, 185, 3000, 185), (300, 3, 99, 6), (100, 9, 200, 18)]
    {
        let cluster = cluster();
        let [disk] = client(&cluster, SECOND).await;
        let stall_ms = |index| if index == count / 5 { 500 } else { 0 };
        let errors = closed_loop(count, width, |it| write(&disk, disk_ms + stall_ms(it))).await;
        assert!(errors.len() <= max_lost, "{} of {width}", errors.len());
        assert_only_timeouts(errors);
    }
}

#[tokio::test(start_paused = true)]
async fn closed_loop_near_its_timeout_recovers_from_an_overload() {
    for call in [write as Method, read] {
        let cluster = cluster().with_semaphores();
        let clients = client(&cluster, SECOND).await;
        let (_, _, errors) = tokio::join!(
            closed_loop(3000, 45, |_| call(&clients[0], 20)),
            offer(&clients, 0.25, 8, |disk| call(disk, 20)),
            async {
                sleep(12 * SECOND).await;
                failures(offer(&clients, 0.01, 10, |disk| call(disk, 1)).await).await
            }
        );
        assert_eq!(errors, 0);
    }
}

#[tokio::test(start_paused = true)]
async fn expiring_probes_do_not_fail_calls_with_a_longer_timeout() {
    for (call, probe_ms) in [
        (write as Method, 200),
        (read, 200),
        (write, 700),
        (read, 700),
    ] {
        let cluster = cluster_with(true).with_semaphores();
        let [disk] = client(&cluster, SECOND).await;
        let hasty = [disk.with_options(CallOptions::replace().with_timeout(probe_ms * MS))];
        let (errors, _) = tokio::join!(
            closed_loop(1000, 46, |_| call(&disk, 20)),
            offer(&hasty, 0.1, 20, |disk| call(disk, 1))
        );
        assert_eq!(errors.len(), 0, "{probe_ms} ms");
    }
}

#[tokio::test(start_paused = true)]
async fn slow_handshake_does_not_fail_later_calls() {
    let cluster = cluster();
    let ([disk], ()) = tokio::join!(client(&cluster, SECOND), async {
        sleep(3 * MS).await;
        pause(&cluster, 600 * MS).await;
    });
    let mut calls = vec![write(&disk, 450)];
    for _ in 0..10 {
        calls.extend((0..35).map(|_| write(&disk, 20)));
        sleep(SECOND).await;
    }
    assert_only_timeouts(results(calls).await.1);
}

#[tokio::test(start_paused = true)]
async fn late_cancellation_is_no_expiry() {
    let cluster = Cluster::start(Transport::NodeStream, [2, 2, 10]);
    let [disk] = client(&cluster, SECOND).await;
    let job = Job {
        disk_ms: 20,
        ..EMPTY
    };
    for _ in 0..20 {
        let call = |_| spawn(disk.write(job).cancel_rest().majority().start());
        let (failures, ()) = tokio::join!(failures((0..48).map(call).collect()), sleep(SECOND));
        assert_eq!(failures, 0);
    }
    assert_eq!(cluster.take_request_counts(), [960; 3]);
}

#[tokio::test(start_paused = true)]
async fn admission_control_sheds_nothing_after_a_burst() {
    for (width, gap_seconds) in [(8, 0), (8, 5), (64, 5), (16, 9)] {
        let cluster = cluster().with_admission_control();
        let [disk] = client(&cluster, SECOND).await;
        assert_only_timeouts(results((0..205).map(|_| ordered(&disk)).collect()).await.1);
        sleep(gap_seconds * SECOND).await;
        assert_eq!(closed_loop(1000, width, |_| ordered(&disk)).await.len(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn admission_control_sheds_nothing_once_an_overload_is_over() {
    let cluster = cluster().with_admission_control();
    let clients = client(&cluster, SECOND).await;
    let (_, errors) = results(offer(&clients, 2.0, 4, concurrent).await).await;
    assert!(errors.contains(&Code::ResourceExhausted));
    sleep(5 * SECOND).await;
    let errors = closed_loop(1000, 150, |_| concurrent(&clients[0])).await;
    assert_eq!(errors.len(), 0);
}

#[tokio::test(start_paused = true)]
async fn admission_control_sheds_nothing_for_a_tail_of_timeouts() {
    let cluster = Cluster::start(Transport::NodeStream, [2; 3]).with_admission_control();
    let [disk] = client(&cluster, SECOND).await;
    let (mut rng, mut calls) = (fastrand::Rng::with_seed(3), Vec::new());
    for _ in 0..1500 {
        calls.push(waiting(&disk, rng.u32(..1050)));
        sleep(175 * MS).await;
    }
    assert_only_timeouts(results(calls).await.1);
}
