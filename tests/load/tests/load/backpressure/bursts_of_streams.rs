//! Many reply streams that start together end one after the other, and leave nothing behind.

use std::time::Duration;

use futures::future::join_all;
use gorums_runtime::Transport;
use tests::courier::{Host, MIB};
use tests::feed::{Feed, Reader, query};
use tests::generated::feed::Query;
use tests::{MS, SECOND};
use tokio::time::{Instant, sleep, timeout};

use super::replies::link;

const KIB: usize = 1024;

async fn connect(megabits: u64) -> Reader {
    let host = Host::behind(link(megabits), Feed::server());
    Reader::connect(&host, Transport::NodeStream).await
}

/// Starts `calls` streams at once, and returns their durations in ascending order.
async fn burst(reader: &Reader, calls: usize, query: Query) -> Vec<Duration> {
    let start = Instant::now();
    let calls = (0..calls).map(async |_| {
        reader.watch(query).await;
        start.elapsed()
    });

    let mut durations = join_all(calls).await;
    durations.sort();
    durations
}

#[tokio::test(start_paused = true)]
async fn most_scans_meet_a_timeout_that_the_whole_burst_misses() {
    let durations = burst(&connect(50).await, 100, query(64, KIB, 0)).await;
    let late = durations.iter().filter(|time| **time > SECOND).count();
    assert!((1..=12).contains(&late), "{late} scans are late");
}

#[tokio::test(start_paused = true)]
async fn half_of_the_objects_arrive_in_half_of_the_time() {
    let durations = burst(&connect(100).await, 30, query(16, 64 * KIB, 0)).await;
    assert!(durations[15] < 1500 * MS, "{durations:?}");
}

#[tokio::test(start_paused = true)]
async fn scans_end_in_turn_beside_an_older_download_and_do_not_wait_for_it() {
    let reader = connect(50).await;
    let scans = async {
        sleep(100 * MS).await;
        burst(&reader, 100, query(64, KIB, 0)).await
    };
    let ((), durations) = tokio::join!(reader.watch(query(14, MIB, 0)), scans);
    assert!(durations[50] < 900 * MS, "{durations:?}");
}

#[tokio::test(start_paused = true)]
async fn last_scan_keeps_the_share_of_its_burst_beside_downloads() {
    let reader = connect(100).await;
    let downloads = burst(&reader, 10, query(u32::MAX, 16 * KIB, 0));
    let scans = burst(&reader, 30, query(16, 16 * KIB, 0));
    let durations = tokio::select! {
        biased;
        _ = downloads => unreachable!("they are endless"),
        durations = scans => durations,
    };

    // In equal turns, 40 calls send 256 KiB each in 0.84 s, behind the first MiB of the downloads.
    assert!(durations[29] < 1100 * MS, "{durations:?}");
}

#[tokio::test(start_paused = true)]
async fn read_does_not_wait_for_cancelled_downloads() {
    let reader = connect(20).await;
    let downloads = burst(&reader, 40, query(u32::MAX, 64 * KIB, 0));
    timeout(SECOND, downloads)
        .await
        .expect_err("they are endless");
    // A read that arrives with the cancellations is answered before the sinks notice those.
    sleep(10 * MS).await;

    let start = Instant::now();
    reader.read(query(1, 10, 0)).await.expect("a reply");
    assert!(start.elapsed() < 200 * MS, "{:?}", start.elapsed());
}
