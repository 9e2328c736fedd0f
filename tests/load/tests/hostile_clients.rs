//! Server memory use with clients that never read. This has its own binary because it measures the
//! whole process.

use std::time::Duration;

use futures::future::join_all;
use gorums_runtime::Server;
use gorums_runtime::codegen::ProstCodec;
use gorums_runtime::server::{RunningServer, StreamLimits};
use peak_alloc::PeakAlloc;
use tests::numbered::Request;
use tests::numbered::numbered_client::NumberedClient;
use tests::numbered_replica::{Cluster, Event, ONE_LARGE_REPLY};
use tests::wire::StreamMessage;
use tokio::sync::Mutex;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::{Channel, Endpoint};

#[global_allocator]
static MEMORY: PeakAlloc = PeakAlloc;

const MIB: usize = 1024 * 1024;

/// The per-peer limit on unread replies.
const MAX_UNREAD_BYTES: usize = 64 * MIB;

/// Serializes the tests, which share the allocator's statistics.
static SERIAL: Mutex<()> = Mutex::const_new(());

/// A request for a reply of 1 MiB.
fn mebibyte(number: u64) -> Request {
    Request {
        number,
        size: 1024 * 1024,
        ..Request::default()
    }
}

async fn serve(cluster: &Cluster) -> RunningServer {
    let limits = StreamLimits::new()
        .peer_reply_bytes(MAX_UNREAD_BYTES)
        .stall_timeout(Duration::from_secs(2));
    let router = cluster.router(1).stream_limits(limits);
    let server = Server::new(router).bind("127.0.0.1:0").await;
    server.expect("a free port").start()
}

/// Connects with a stream window of zero.
async fn closed_window(server: &RunningServer) -> Channel {
    let endpoint = Endpoint::from_shared(format!("http://{}", server.address()));
    let endpoint = endpoint.expect("a URI").initial_stream_window_size(0);
    endpoint.connect().await.expect("it is up")
}

/// Waits until at most `bytes` are allocated.
async fn memory_falls_to(bytes: usize) {
    let fallen = async {
        while MEMORY.current_usage() > bytes {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    let waited = tokio::time::timeout(Duration::from_secs(30), fallen).await;
    assert!(
        waited.is_ok(),
        "{} bytes are in use",
        MEMORY.current_usage()
    );
}

/// Waits until this many handlers have ended.
async fn ended(cluster: &mut Cluster, handlers: usize) {
    let mut ended = 0;
    while ended < handlers {
        ended += usize::from(matches!(cluster.event().await, Event::Ended { .. }));
    }
}

#[tokio::test]
async fn unread_replies_on_half_closed_streams_are_bounded_and_time_out() {
    let _serial = SERIAL.lock().await;
    let mut cluster = Cluster::start(0);
    let server = serve(&cluster).await;
    let before = MEMORY.current_usage();
    MEMORY.reset_peak_usage();
    let channel = closed_window(&server).await;
    let (mut streams, mut refused) = (Vec::new(), 0);
    for _ in 0..70 {
        let requests = (1..=20)
            .map(|number| StreamMessage::call(number, "numbered.Numbered.Call", &mebibyte(number)));
        let mut grpc = tonic::client::Grpc::new(channel.clone());
        grpc.ready().await.expect("connected");
        let codec = ProstCodec::<StreamMessage, StreamMessage>::default();
        let requests = tonic::Request::new(futures::stream::iter(requests));
        let path = PathAndQuery::from_static("/stream.Gorums/NodeStream");
        match grpc.streaming(requests, path, codec).await {
            Ok(replies) => streams.push(replies),
            Err(_) => refused += 1,
        }
    }
    assert_eq!(
        refused,
        70 - 64,
        "half-closed streams count towards the limit"
    );
    ended(&mut cluster, 64).await;
    // Each stream may have one reply beyond the limit.
    assert!(
        MEMORY.peak_usage() < before + 3 * MAX_UNREAD_BYTES,
        "{} bytes",
        MEMORY.peak_usage()
    );
    memory_falls_to(before + MAX_UNREAD_BYTES / 2).await;
    drop(streams);
}

#[tokio::test]
async fn unread_grpc_replies_are_bounded_and_time_out() {
    const CALLS: usize = 1000;
    let _serial = SERIAL.lock().await;
    let mut cluster = Cluster::start(0);
    let server = serve(&cluster).await;
    let before = MEMORY.current_usage();
    MEMORY.reset_peak_usage();
    let client = NumberedClient::new(closed_window(&server).await);
    let calls: Vec<_> = (0..CALLS as u64)
        .map(|number| {
            let mut client = client.clone();
            tokio::spawn(async move { client.call(mebibyte(number)).await })
        })
        .collect();
    // The handlers wait for room, so the last of these start after the stall timeout.
    ended(&mut cluster, 2 * MAX_UNREAD_BYTES / MIB).await;
    assert!(
        MEMORY.peak_usage() < before + 2 * MAX_UNREAD_BYTES,
        "{} bytes",
        MEMORY.peak_usage()
    );
    calls.iter().for_each(tokio::task::JoinHandle::abort);
    memory_falls_to(before + MAX_UNREAD_BYTES / 2).await;
}

#[tokio::test]
async fn unread_grpc_reply_streams_are_bounded_and_time_out() {
    const CALLS: usize = 500;
    let _serial = SERIAL.lock().await;
    let mut cluster = Cluster::start(0);
    let server = serve(&cluster).await;
    let before = MEMORY.current_usage();
    MEMORY.reset_peak_usage();
    let client = NumberedClient::new(closed_window(&server).await);
    let calls = (0..CALLS).map(|_| {
        let mut client = client.clone();
        async move { client.watch(mebibyte(ONE_LARGE_REPLY)).await }
    });
    let responses = tokio::spawn(join_all(calls));
    ended(&mut cluster, MAX_UNREAD_BYTES / MIB / 2).await;
    assert!(
        MEMORY.peak_usage() < before + 3 * MAX_UNREAD_BYTES,
        "{} bytes",
        MEMORY.peak_usage()
    );
    memory_falls_to(before + MAX_UNREAD_BYTES / 2).await;
    responses.abort();
}
