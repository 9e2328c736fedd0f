//! Admission control after a pause or a slowdown. Once the nodes are healthy again, a limit must
//! not cost calls.

use std::ops::Range;
use std::time::Duration;

use gorums_runtime::Transport;
use tests::disk_replica::{Cluster, EMPTY};
use tests::generated::disk::disk_gorums::DiskConfiguration;
use tests::{MS, SECOND};
use tokio::time::{Instant, sleep};
use tonic::Code;

use crate::policies::healthy::{client, failures, pause, waiting};
use crate::policies::load::{Call, offer, results, spawn};

/// 40 calls per second.
const LOAD: f64 = 0.2;
/// The percentage of cache hits, and the duration of the other handlers in milliseconds. They never
/// queue.
const HANDLERS: [(u32, Range<u32>); 9] = [
    (0, 100..101),
    (0, 450..451),
    (0, 520..521),
    (0, 700..701),
    (0, 50..850),
    (0, 300..800),
    (30, 780..781),
    (50, 700..701),
    (80, 700..701),
];

fn cluster() -> Cluster {
    Cluster::start(Transport::NodeStream, [10; 3]).with_admission_control()
}

fn read(disk: &DiskConfiguration, (hit_percent, miss_ms): &(u32, Range<u32>)) -> Call {
    let is_hit = fastrand::u32(..100) < *hit_percent;
    waiting(
        disk,
        if is_hit {
            1
        } else {
            fastrand::u32(miss_ms.clone())
        },
    )
}

/// Slows the handlers down for `seconds`, by half a second in each, and then restores them.
async fn slow_down(cluster: &Cluster, seconds: u32) {
    for delay_ms in (0..500 * seconds).step_by(50) {
        (0..3).for_each(|index| cluster.replica(index).release_for = delay_ms * MS);
        sleep(100 * MS).await;
    }
    (0..3).for_each(|index| cluster.replica(index).release_for = Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn pause_starts_no_limit_for_slow_or_varying_handlers() {
    for handlers in &HANDLERS[3..] {
        for is_link in [false, true] {
            let cluster = cluster();
            let clients = client(&cluster, SECOND).await;
            let pause = async {
                sleep(8 * SECOND).await;
                if is_link {
                    pause(&cluster, 3 * SECOND).await;
                } else {
                    let end = Some(Instant::now() + 3 * SECOND);
                    (0..3).for_each(|index| cluster.replica(index).stalled_until = end);
                }
            };
            let (calls, ()) =
                tokio::join!(offer(&clients, LOAD, 14, |it| read(it, handlers)), pause);
            let (_, errors) = results(calls).await;
            assert!(errors.contains(&Code::DeadlineExceeded));
            assert!(
                !errors.contains(&Code::ResourceExhausted),
                "{handlers:?}, link: {is_link}"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn no_call_fails_from_two_timeouts_after_a_slowdown() {
    for handlers in &HANDLERS {
        let cluster = cluster();
        let clients = client(&cluster, SECOND).await;
        let offer = |seconds| offer(&clients, LOAD, seconds, |it| read(it, handlers));
        offer(4).await;
        tokio::join!(offer(6), slow_down(&cluster, 4));
        assert_eq!(failures(offer(6).await).await, 0, "{handlers:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn reads_do_not_displace_bursts_of_writes_after_a_slowdown() {
    let cluster = cluster();
    let clients = client(&cluster, SECOND).await;
    let write = |disk: &DiskConfiguration| spawn(disk.write(EMPTY).majority().start());
    let (calls, ()) = tokio::join!(offer(&clients, LOAD, 6, write), slow_down(&cluster, 6));
    assert!(results(calls).await.1.contains(&Code::ResourceExhausted));
    sleep(SECOND + 10 * MS).await;
    for _ in 0..5 {
        let writes = (0..50).map(|_| write(&clients[0])).collect();
        clients[0].read(EMPTY).majority().await.expect("idle nodes");
        assert_eq!(failures(writes).await, 0);
        sleep(SECOND).await;
    }
}

#[tokio::test(start_paused = true)]
async fn batches_are_not_shed_after_a_pause() {
    for handlers in &HANDLERS[3..] {
        let cluster = cluster();
        let clients = client(&cluster, SECOND).await;
        let batches = async |seconds| {
            let mut calls = Vec::new();
            for _ in 0..2 * seconds {
                calls.extend((0..20).map(|_| read(&clients[0], handlers)));
                sleep(SECOND / 2).await;
            }
            calls
        };
        batches(10).await;
        let end = Some(Instant::now() + 3 * SECOND);
        (0..3).for_each(|index| cluster.replica(index).stalled_until = end);
        batches(3).await;
        assert_eq!(failures(batches(5).await).await, 0, "{handlers:?}");
    }
}
