//! A client that keeps reading is slowed down, and is neither failed nor starved.

use futures::future::{join_all, try_join_all};
use gorums_runtime::Transport;
use gorums_runtime::errors::NodeError;
use gorums_runtime::server::StreamLimits;
use gorums_runtime::testing::Link;
use tests::courier::{Host, MIB};
use tests::feed::{Feed, Reader, query};
use tests::generated::feed::Query;
use tests::{MS, SECOND, on_both, soon};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

pub(super) fn link(megabits: u64) -> Link {
    Link::new()
        .with_rate(megabits * 1_000_000)
        .with_delay(5 * MS)
}

/// Keeps `calls` reads in flight.
pub(super) fn keep_reading(reader: &Reader, calls: usize, query: Query) -> JoinSet<()> {
    let readers = vec![reader.clone(); calls].into_iter();
    JoinSet::from_iter(readers.map(move |reader| async move {
        loop {
            reader.read(query).await.expect("a read succeeds");
        }
    }))
}

#[tokio::test(start_paused = true)]
async fn watch_advances_beside_large_reads() {
    on_both(async |transport| {
        // In the last two cases, the reads fill the stream's queue or the address's share.
        for (reads, budget) in [(32, 1024 * MIB), (100, 1024 * MIB), (32, 16 * MIB)] {
            let host = Host::behind(link(200), Feed::server().memory_budget(budget));
            let reader = Reader::connect(&host, transport).await;
            let mut reading = keep_reading(&reader, reads, query(1, MIB, 0));
            sleep(SECOND).await;
            let watch = timeout(8 * SECOND, reader.watch(query(100, 100, 10))).await;
            assert!(watch.is_ok(), "{reads} reads, a budget of {budget}");
            assert!(reading.try_join_next().is_none());
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn small_call_waits_for_little_of_a_download() {
    on_both(async |transport| {
        let reader = Reader::connect(&Host::behind(link(100), Feed::server()), transport).await;
        let calls = async {
            for _ in 0..10 {
                sleep(SECOND / 10).await;
                let call = timeout(SECOND / 4, reader.read(query(1, 10, 0))).await;
                call.expect("it is in time").expect("it succeeds");
            }
        };
        tokio::join!(reader.watch(query(1000, MIB / 16, 0)), calls);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn downloads_in_large_chunks_all_complete() {
    on_both(async |transport| {
        let reader = Reader::connect(&Host::behind(link(1000), Feed::server()), transport).await;
        let downloads = (0..5).map(|_| reader.watch(query(20, 4_000_000, 0)));
        soon("the downloads", join_all(downloads)).await;
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn reads_of_many_hosts_exceed_the_budget_and_succeed() {
    for delay_ms in [0, 10] {
        let (host, link) = (Host::start(Feed::server()), link(1000));
        let hosts = Vec::from_iter((0..50).map(|number| host.seen_from(number, link.clone())));
        let readers = join_all(hosts.iter().map(|it| Reader::connect(it, Transport::Grpc))).await;
        let reads = readers.iter().flat_map(|reader| [reader; 8]);
        let reads = reads.map(|reader| reader.read(query(1, 3 * MIB, delay_ms)));
        let reads = soon("the reads", try_join_all(reads)).await;
        reads.expect("none fails");
    }
}

#[tokio::test(start_paused = true)]
async fn reads_of_many_clients_at_one_address_succeed() {
    on_both(async |transport| {
        for delay_ms in [0, 10] {
            let host = Host::behind(link(1000), Feed::server());
            let readers = join_all((0..100).map(|_| Reader::connect(&host, transport))).await;
            let reads = (readers.iter()).map(|reader| reader.read(query(1, 3 * MIB, delay_ms)));
            let reads = soon("the reads", try_join_all(reads)).await;
            reads.expect("none fails");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn any_mix_of_reads_and_streams_completes_within_tight_limits() {
    for seed in 0..40 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let limits = StreamLimits::new()
            .replies(1 << rng.u8(..12), 1 << rng.u8(10..24))
            .peer_reply_bytes(1 << rng.u8(10..26));
        let server = Feed::server().stream_limits(limits);
        let server = server.memory_budget(MIB << rng.u8(..6));
        let host = Host::behind(link(100).with_random_splits(seed), server);
        let (mut calls, bytes) = (JoinSet::new(), MIB >> rng.u8(..6));
        for _ in 0..rng.u8(1..4) {
            let transport = [Transport::NodeStream, Transport::Grpc][rng.usize(..2)];
            let reader = Reader::connect(&host, transport).await;
            // The server learns the size of each method's replies.
            let first = query(1, bytes, 0);
            reader.read(first).await.expect("it succeeds");
            reader.node.read_in_order(first).await.expect("it succeeds");
            for _ in 0..rng.u8(10..40) {
                let (reader, kind) = (reader.clone(), rng.u8(..4));
                let query = query(rng.u32(..5), rng.usize(bytes / 2..bytes), rng.u32(..3) * 10);
                calls.spawn(async move {
                    match kind {
                        0 => reader.watch(query).await,
                        1 => drop(reader.node.read_in_order(query).await?),
                        _ => reader.read(query).await?,
                    }
                    Ok(())
                });
            }
        }
        let results = soon(format!("seed {seed}"), calls.join_all()).await;
        for result in results {
            result.unwrap_or_else(|error: NodeError| panic!("seed {seed}: {error}"));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn paused_downloads_hold_up_neither_small_calls_nor_other_clients() {
    let host = Host::behind(link(1000), Feed::server().memory_budget(64 * MIB));
    let reader = Reader::connect(&host, Transport::Grpc).await;
    let mut client = reader.node.client();
    let mut events = client.watch(query(100, 100, 50)).await.expect("it starts");
    let mut paused = Vec::new();
    for _ in 0..3 {
        paused.push(client.watch(query(100, MIB, 0)).await.expect("it starts"));
    }
    let start = Instant::now();
    while events
        .get_mut()
        .message()
        .await
        .expect("no error")
        .is_some()
    {}
    client.read(query(1, 100, 0)).await.expect("it succeeds");
    on_both(async |transport| {
        let other = Reader::connect(&host, transport).await;
        let reads = (0..10).map(|_| other.read(query(1, 3 * MIB, 10)));
        other.read(query(1, 3 * MIB, 0)).await.expect("it succeeds");
        try_join_all(reads).await.expect("none fails");
        other.watch(query(10, 3 * MIB, 0)).await;
    })
    .await;
    assert!(start.elapsed() < 10 * SECOND, "{:?}", start.elapsed());
}

#[tokio::test(start_paused = true)]
async fn stream_that_is_read_passes_those_that_wait_their_turn() {
    // In the second case, the unread streams fill their address's share.
    for (downloads, bytes, budget) in [(6, 4_000_000, 1024 * MIB), (20, MIB, 32 * MIB)] {
        let host = Host::behind(link(1000), Feed::server().memory_budget(budget));
        let reader = Reader::connect(&host, Transport::Grpc).await;
        let (mut client, mut streams) = (reader.node.client(), Vec::new());
        let events = client.watch(query(50, 2000, 100)).await;
        for _ in 0..downloads {
            streams.push(client.watch(query(20, bytes, 0)).await);
        }
        for (replies, count) in
            std::iter::once((events, 50)).chain(streams.into_iter().zip([20; 20]))
        {
            let mut replies = replies.expect("it starts").into_inner();
            for _ in 0..count {
                let reply = timeout(SECOND, replies.message()).await;
                assert!(reply.expect("it is in time").expect("no error").is_some());
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn streams_that_are_merged_start_beside_the_unread_ones() {
    let host = Host::behind(link(1000), Feed::server().memory_budget(64 * MIB));
    let reader = Reader::connect(&host, Transport::Grpc).await;
    let (mut client, mut streams) = (reader.node.client(), Vec::new());
    for _ in 0..8 {
        let replies = client.watch(query(3, 4_000_000, 0)).await;
        streams.push(replies.expect("it starts").into_inner());
    }
    for _ in 0..3 {
        for replies in &mut streams {
            let reply = timeout(SECOND, replies.message()).await;
            assert!(reply.expect("it is in time").expect("no error").is_some());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn long_polls_of_a_method_with_large_replies_hold_up_small_calls_only_briefly() {
    on_both(async |transport| {
        for (small_replies, max_delay) in [(0, SECOND / 5), (100, SECOND / 50)] {
            let reader = Reader::connect(&Host::start(Feed::server()), transport).await;
            for bytes in std::iter::once(3 * MIB).chain(vec![16; small_replies]) {
                reader.read(query(1, bytes, 0)).await.expect("it succeeds");
            }
            let _polls = keep_reading(&reader, 1000, query(1, 16, 3_600_000));
            sleep(MS).await;
            let read = timeout(max_delay, reader.read(query(1, 16, 0))).await;
            read.expect("it is in time").expect("it succeeds");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn long_polls_within_two_shares_hold_up_no_call() {
    on_both(async |transport| {
        for polls in [100, 170] {
            let reader = Reader::connect(&Host::start(Feed::server()), transport).await;
            reader
                .read(query(1, 3 * MIB, 600))
                .await
                .expect("it succeeds");
            let _polls = keep_reading(&reader, polls, query(1, 16, 3_600_000));
            sleep(10 * MS).await;
            let read = timeout(10 * MS, reader.read(query(1, 16, 0))).await;
            read.expect("it is in time").expect("it succeeds");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn slow_reads_set_aside_at_most_one_more_share() {
    on_both(async |transport| {
        let limits = StreamLimits::new().peer_reply_bytes(10 * MIB);
        // A share of the budget is a third of the memory that is left.
        for (server, expected) in [
            (Feed::server().stream_limits(limits), 20..=20),
            (Feed::server().memory_budget(30 * MIB), 15..=18),
        ] {
            let host = Host::start(server);
            let (reader, read) = (Reader::connect(&host, transport).await, query(1, MIB, 400));
            reader.read(read).await.expect("it succeeds");
            let reads = join_all((0..50).map(|_| timeout(700 * MS, reader.read(read)))).await;
            let first_wave = reads.into_iter().flatten().flatten().count();
            assert!(expected.contains(&first_wave), "{first_wave}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn first_reads_of_several_clients_at_one_address_succeed() {
    on_both(async |transport| {
        let host = Host::behind(link(1000), Feed::server().memory_budget(256 * MIB));
        let readers = join_all((0..4).map(|_| Reader::connect(&host, transport))).await;
        let reads = readers.iter().flat_map(|reader| [reader; 50]);
        let reads = join_all(reads.map(|reader| reader.read(query(1, MIB, 10)))).await;
        assert_eq!(reads.into_iter().filter(Result::is_err).count(), 0);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn slow_handlers_with_large_replies_wait_for_each_other() {
    on_both(async |transport| {
        let host = Host::behind(link(1000), Feed::server().memory_budget(16 * MIB));
        let (reader, read) = (Reader::connect(&host, transport).await, query(1, MIB, 400));
        reader.read(read).await.expect("it succeeds");
        let reads = try_join_all((0..100).map(|_| reader.read(read)));
        soon("the reads", reads).await.expect("none fails");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn aged_connection_stays_open_while_its_client_receives_buffered_replies() {
    let server = Feed::server().grace(SECOND / 2).max_connection_age(SECOND);
    let host = Host::behind(link(8).with_buffer(4 * MIB), server);
    let reader = Reader::connect(&host, Transport::Grpc).await;
    let reads = try_join_all((0..16).map(|_| reader.read(query(1, MIB / 8, 1500))));
    reads.await.expect("none fails");
}
