//! Flow control, keepalive, compression and reconnection on simulated links.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures::future::join_all;
use gorums_runtime::server::Clients;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{ManagerBuilder, Server, Transport};
use tests::network::Network;
use tests::numbered::Request;
use tests::numbered::numbered_gorums::NumberedNode;
use tests::numbered_replica::{self, began_at, request};
use tests::register::ReadRequest;
use tests::register::register_gorums::RegisterConfiguration;
use tests::replica::{Behaviour, Cluster};
use tests::spec::{Count, state};
use tests::{MS, SECOND, on_both, sample};
use tokio::time::{Instant, sleep, timeout};
use tonic::Code;
use tonic::codec::CompressionEncoding::{Gzip, Zstd};

const KIB: usize = 1024;
const MIB: usize = 1024 * KIB;

type Register = RegisterConfiguration<Count>;

fn link(kilobits: u64, round_trip_ms: u32) -> Link {
    Link::new()
        .with_rate(kilobits * 1000)
        .with_delay(round_trip_ms * MS / 2)
}

/// Starts `server` at the far end of `link`, and returns a builder for its client.
fn serve(server: Server, link: &Link) -> ManagerBuilder {
    Servers::start([(server, link.clone())]).client()
}

/// Returns a register server whose reads return `bytes`.
fn register_server(bytes: usize) -> Server {
    Server::new(
        Cluster::answering(Transport::NodeStream, 0).services(1, Behaviour::AnswerLarge(bytes)),
    )
}

async fn connect(builder: ManagerBuilder) -> Register {
    let builder = builder.default_timeout(std::time::Duration::MAX);
    let manager = builder.connect().await.expect("the server is up");
    RegisterConfiguration::new(manager.configuration()).with_spec(Count(1))
}

async fn transfer(register: &Register, is_upload: bool, bytes: usize) {
    if is_upload {
        register
            .write(state(&"x".repeat(bytes), 1))
            .await
            .expect("an upload");
    } else {
        let state = register.read(ReadRequest {}).await.expect("a download");
        assert_eq!(state.value.len(), bytes);
    }
}

/// Returns the share of a 1 Gbit/s link with a round trip of 100 ms that a node stream uses.
async fn link_share(window: Option<usize>, is_upload: bool) -> f64 {
    const BYTES: usize = 256 * KIB;
    let server = window
        .into_iter()
        .fold(register_server(BYTES), Server::window_size);
    let builder = serve(server, &link(1_000_000, 100));
    let register = connect(
        window
            .into_iter()
            .fold(builder, ManagerBuilder::window_size),
    )
    .await;
    let (start, calls) = (Instant::now() + SECOND / 2, Cell::new(0));
    let callers = (0..128).map(async |_| {
        loop {
            transfer(&register, is_upload, BYTES).await;
            calls.update(|calls| calls + usize::from(Instant::now() > start));
        }
    });
    timeout(SECOND * 3 / 2, join_all(callers))
        .await
        .expect_err("the callers never stop");
    (calls.get() * BYTES) as f64 / 125e6
}

#[tokio::test(start_paused = true)]
async fn default_window_fills_a_long_link_and_window_size_limits_it() {
    for is_upload in [true, false] {
        let (default, small) = (
            link_share(None, is_upload).await,
            link_share(Some(MIB), is_upload).await,
        );
        assert!(default >= 0.9, "{default}");
        assert!((0.04..0.1).contains(&small), "{small}");
    }
}

#[tokio::test(start_paused = true)]
async fn keepalive_spares_slow_transfers() {
    on_both(async |transport| {
        // The larger buffer takes the whole message, so the sender cannot see its progress.
        for buffer in [16 * KIB, 4 * MIB] {
            let link = link(200, 100).with_buffer(buffer).with_random_splits(1);
            let builder = serve(register_server(MIB), &link).transport(transport);
            for builder in [builder.clone(), builder.keep_alive(2 * SECOND, SECOND)] {
                let register = connect(builder).await;
                for is_upload in [true, false] {
                    transfer(&register, is_upload, MIB).await;
                }
            }
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn both_ends_detect_a_partition_during_a_slow_transfer() {
    for (buffer, is_upload) in [16 * KIB, 4 * MIB]
        .into_iter()
        .flat_map(|it| [(it, true), (it, false)])
    {
        let (link, clients) = (link(200, 100).with_buffer(buffer), Clients::new());
        let builder = serve(register_server(MIB).clients(clients.clone()), &link)
            .serve(numbered_replica::Cluster::start(0).router(1))
            .stream_keep_alive(None)
            .keep_alive(10 * SECOND, 5 * SECOND);
        let register = connect(builder).await;
        let call = if is_upload {
            let write = register.write(state(&"x".repeat(MIB), 1));
            tokio::spawn(async { write.await.map(drop) })
        } else {
            let read = register.read(ReadRequest {});
            tokio::spawn(async { read.await.map(drop) })
        };
        sleep(20 * SECOND).await;
        link.set_paused(true);
        link.reversed().set_paused(true);
        // On a direct stream, the client's last keepalive may be 5 s older than the partition.
        let unnoticed = if tests::has_direct_streams() {
            9 * SECOND
        } else {
            13 * SECOND
        };
        sleep(unnoticed).await;
        assert_eq!(
            (call.is_finished(), clients.configuration().size()),
            (false, 1),
            "{buffer}, {is_upload}"
        );
        sleep(17 * SECOND - unnoticed).await;
        assert_eq!(
            (call.is_finished(), clients.configuration().size()),
            (true, 0),
            "{buffer}, {is_upload}"
        );
        let error = call.await.expect("no panic").expect_err("a partition");
        assert_eq!(error.errors()[0].code(), Code::Unavailable);
    }
}

#[tokio::test(start_paused = true)]
async fn keepalive_timeout_set_through_tonic_is_respected() {
    let link = link(1000, 10);
    let server = register_server(1).configure(|it| it.http2_keepalive_timeout(Some(60 * SECOND)));
    let register = connect(serve(server, &link)).await;
    transfer(&register, false, 1).await;
    link.set_paused(true);
    tokio::join!(transfer(&register, false, 1), async {
        sleep(50 * SECOND).await;
        link.set_paused(false);
    });
}

#[tokio::test(start_paused = true)]
async fn node_streams_compress_only_if_both_ends_agree() {
    // A second on the link, unless it is compressed.
    const BYTES: usize = 125_000;
    for (at_client, at_server) in [
        (Gzip, Some(Gzip)),
        (Zstd, Some(Zstd)),
        (Gzip, Some(Zstd)),
        (Zstd, None),
    ] {
        let mut numbered = numbered_replica::Cluster::start(0).service(1);
        if let Some(encoding) = at_server {
            numbered = numbered
                .accept_compressed(encoding)
                .send_compressed(encoding);
        }
        let router = Cluster::answering(Transport::NodeStream, 0).services(1, Behaviour::Answer);
        let builder = serve(
            Server::new(router.add_replica(numbered)),
            &link(1000, 10).with_random_splits(1),
        );
        let register = connect(
            builder
                .send_compressed(at_client)
                .accept_compressed(at_client),
        )
        .await;
        let node = NumberedNode::new(
            register
                .configuration()
                .nodes()
                .next()
                .expect("a node")
                .clone(),
        );
        let agree = at_server == Some(at_client);

        let start = Instant::now();
        let reply = node
            .call(Request {
                size: BYTES as u32,
                ..request(1)
            })
            .await;
        assert!(reply.expect("a reply").padding == [0; BYTES]);
        assert_eq!(start.elapsed() < SECOND, agree);

        let start = Instant::now();
        join_all([BYTES, 1, 2000, 1].map(|bytes| transfer(&register, true, bytes))).await;
        assert_eq!(start.elapsed() < SECOND, agree);

        let start = Instant::now();
        transfer(&register, false, BYTES).await;
        assert!(
            start.elapsed() > SECOND,
            "this service does not compress its replies"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn size_limit_applies_after_decompression_and_fails_one_call() {
    let numbered = numbered_replica::Cluster::start(0).service(1);
    let router = Cluster::answering(Transport::NodeStream, 0)
        .services(1, Behaviour::Answer)
        .add_replica(numbered.accept_compressed(Zstd).send_compressed(Zstd));
    let builder = serve(Server::new(router).max_message_size(MIB), &link(1000, 10));
    let builder = builder.send_compressed(Zstd).accept_compressed(Zstd);
    let (register, strict) = (
        connect(builder.clone()).await,
        connect(builder.max_message_size(KIB)).await,
    );
    let strict = NumberedNode::new(
        strict
            .configuration()
            .nodes()
            .next()
            .expect("a node")
            .clone(),
    );
    let start = Instant::now();
    for excess in [1, 500 * KIB] {
        transfer(&register, true, 1).await;
        let write = register.write(state(&"x".repeat(MIB + excess), 1)).await;
        assert_eq!(
            write.expect_err("too large").errors()[0].code(),
            Code::OutOfRange
        );
        let read = strict
            .call(Request {
                size: (KIB + excess) as u32,
                ..request(1)
            })
            .await;
        assert_eq!(read.expect_err("too large").code(), Code::OutOfRange);
    }
    assert!(start.elapsed() < SECOND, "the messages were compressed");
}

#[tokio::test(start_paused = true)]
async fn rolling_restart_fails_no_majority_call() {
    on_both(async |transport| {
        fastrand::seed(1);
        let mut cluster = numbered_replica::Cluster::start_on(transport, 3);
        let numbered = numbered_replica::connect(cluster.network.manager(3), Count(2)).await;
        let calls = async {
            for number in 0..=u64::MAX {
                numbered
                    .quorum(request(number))
                    .await
                    .expect("two replicas are up");
                sleep(fastrand::u32(1..200) * MS).await;
            }
        };
        let restarts = async {
            for replica in [1, 2, 3].repeat(3) {
                cluster.network.kill(replica);
                sleep(4 * SECOND).await;
                cluster.network.serve(replica, cluster.router(replica));
                sleep(300 * MS).await;
            }
        };
        tokio::select! {
            biased;
            () = restarts => {}
            () = calls => {}
        }
        let events = cluster.past_events();
        assert!((1..=3).all(|replica| began_at(replica, &events).is_sorted_by(|a, b| a < b)));
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn early_dials_are_bounded_and_only_made_when_a_quorum_depends_on_them() {
    on_both(async |transport| {
        let cases = [(3, 2, 40..=51), (5, 5, 40..=51), (5, 3, 5..=10)];
        for (nodes, quorum, expected) in sample(cases, 2) {
            let cluster = numbered_replica::Cluster::start_on(transport, nodes - 1);
            let (network, dials) = (cluster.network.clone(), Arc::new(AtomicUsize::new(0)));
            let counter = Arc::clone(&dials);
            let builder = network.manager(nodes).connector(move |address| {
                let is_down = address.to_string() == Network::address(nodes);
                counter.fetch_add(is_down.into(), Ordering::Relaxed);
                network.clone().connect(address)
            });
            let numbered = numbered_replica::connect(builder, Count(quorum)).await;
            for number in 0..250 {
                assert_eq!(
                    numbered.quorum(request(number)).await.is_ok(),
                    quorum < nodes.into()
                );
                sleep(20 * MS).await;
            }
            let dials = dials.load(Ordering::Relaxed);
            assert!(
                expected.contains(&dials),
                "{dials} dials for {quorum} of {nodes}"
            );
        }
    })
    .await;
}
