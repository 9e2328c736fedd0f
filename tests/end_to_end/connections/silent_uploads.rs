//! An upload notices a silent host, and waits for a host that is only slow.

use std::future::ready;
use std::io;
use std::time::Duration;

use futures::channel::mpsc;
use futures::{StreamExt, stream};
use gorums_runtime::errors::NodeError;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{Manager, ManagerBuilder, Server, Transport};
use tests::courier::{Courier, Host, MIB, parcel};
use tests::generated::courier::courier_gorums::CourierNode;
use tests::generated::courier::{Parcel, Task};
use tests::{MS, SECOND, on_both};
use tokio::time::{Instant, sleep, timeout};
use tonic::Code;

use crate::connections::fixture;

const DETECTION_TIME: Duration = Duration::from_millis(15_100);
const HOUR: Duration = Duration::from_secs(3600);

fn parts(count: usize, bytes: usize) -> impl futures::Stream<Item = Parcel> + Send + 'static {
    stream::repeat(parcel(Task::Answer, bytes)).take(count)
}

async fn connect(builder: ManagerBuilder, transport: Transport) -> (Manager, CourierNode) {
    let manager = builder.transport(transport).connect().await.unwrap();
    let node = CourierNode::new(manager.nodes().next().unwrap());
    (manager, node)
}

fn set_silent(link: &Link, is_silent: bool) {
    link.set_paused(is_silent);
    link.reversed().set_paused(is_silent);
}

async fn assert_fails_within(
    limit: Duration,
    upload: impl Future<Output = Result<Parcel, NodeError>>,
) {
    let outcome = timeout(limit, upload).await.expect("the upload ends");
    let error = outcome.expect_err("the host is silent");
    assert_eq!(error.code(), Code::Unavailable, "{error}");
}

/// Returns a host whose open connections can go silent while it accepts new ones.
fn host_with_separate_links(courier: &Courier) -> (fixture::Host, ManagerBuilder) {
    let server = Host::start(Server::new(courier.router()));
    fixture::Host::start(move |mut socket| {
        let mut inner = server.connect();
        async move { drop(tokio::io::copy_bidirectional(&mut socket, &mut inner).await) }
    })
}

/// Returns a client of a plain tonic server, which does not report the progress of an upload.
fn tonic_server_behind(link: &Link, courier: &Courier) -> ManagerBuilder {
    let (accept, incoming) = mpsc::unbounded();
    let server = tonic::transport::Server::builder().add_routes(courier.router().into_routes());
    tokio::spawn(server.serve_with_incoming(incoming));

    let link = link.clone();
    Manager::builder()
        .address("127.0.0.1:1")
        .connector(move |_| {
            let (client, mut far) = link.connect();
            let (mut near, server) = tokio::io::duplex(64 * 1024);
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut far, &mut near).await });
            accept.unbounded_send(io::Result::Ok(server)).unwrap();
            ready(Ok(client))
        })
}

#[tokio::test(start_paused = true)]
async fn first_call_fails_if_the_host_goes_silent_before_its_reply() {
    on_both(async |transport| {
        let courier = Courier::default();
        let link = Link::new().with_delay(MS);
        let servers = Servers::start([(courier.router(), link.clone())]);
        let (_manager, node) = connect(servers.client(), transport).await;

        let upload = node.upload(parts(4, MIB)).start();
        sleep(100 * SECOND).await;
        set_silent(&link, true);
        assert_fails_within(DETECTION_TIME, upload).await;

        set_silent(&link, false);
        courier.gate.open();
        node.upload(parts(1, 1)).await.unwrap();
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn first_call_fails_if_the_host_goes_silent_during_the_transfer() {
    on_both(async |transport| {
        let courier = Courier::default();
        courier.gate.open();
        let link = Link::new().with_delay(20 * MS).with_rate(8_000_000);
        let servers = Servers::start([(courier.router(), link.clone())]);
        let (_manager, node) = connect(servers.client(), transport).await;

        let upload = node.upload(parts(usize::MAX, 100_000)).start();
        sleep(3 * SECOND).await;
        set_silent(&link, true);
        let limit = DETECTION_TIME + ManagerBuilder::DEFAULT_CONNECT_TIMEOUT;
        assert_fails_within(limit, upload).await;
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn silent_connection_fails_although_the_host_accepts_new_ones() {
    on_both(async |transport| {
        for (count, limit) in [(1, DETECTION_TIME), (usize::MAX, 600 * SECOND)] {
            let courier = Courier::default();
            courier.gate.open();
            let (host, builder) = host_with_separate_links(&courier);
            let (_manager, node) = connect(builder, transport).await;
            node.upload(parts(1, 1)).await.unwrap();

            sleep(100 * SECOND).await;
            host.silence();
            assert_fails_within(limit, node.upload(parts(count, 10_000)).start()).await;
            node.upload(parts(1, 1)).await.unwrap();
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn uploads_with_short_timeouts_leave_a_silent_connection() {
    on_both(async |transport| {
        let courier = Courier::default();
        courier.gate.open();
        let (host, builder) = host_with_separate_links(&courier);
        let (_manager, node) = connect(builder, transport).await;
        let upload = || node.upload(parts(1, 1)).with_timeout(SECOND);
        upload().await.unwrap();

        host.silence();
        let recovery = async {
            while upload().await.is_err() {
                sleep(SECOND).await;
            }
        };
        let limit = DETECTION_TIME + 2 * SECOND;
        timeout(limit, recovery).await.expect("a new connection");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn tonic_client_notices_a_silent_host() {
    on_both(async |transport| {
        let link = Link::new().with_delay(MS);
        let servers = Servers::start([(Courier::default().router(), link.clone())]);
        let (_manager, node) = connect(servers.client(), transport).await;

        let upload = tokio::spawn(async move { node.client().upload(parts(1, 1)).await });
        sleep(SECOND).await;
        set_silent(&link, true);
        let outcome = timeout(DETECTION_TIME, upload).await.expect("it ends");
        assert_eq!(outcome.unwrap().unwrap_err().code(), Code::Unavailable);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn handler_may_reply_ten_minutes_after_the_last_part() {
    on_both(async |transport| {
        for is_tonic in [false, true] {
            let courier = Courier::default();
            let link = Link::new().with_delay(200 * MS);
            let builder = match is_tonic {
                true => tonic_server_behind(&link, &courier),
                false => Servers::start([(courier.router(), link)]).client(),
            };
            let (_manager, node) = connect(builder, transport).await;

            let upload = node.upload(parts(5, 100_000)).start();
            sleep(600 * SECOND).await;
            courier.gate.open();
            assert_eq!(upload.await.unwrap().reply_bytes, 5);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn slow_link_to_a_tonic_server_is_not_mistaken_for_silence() {
    on_both(async |transport| {
        let courier = Courier::default();
        courier.gate.open();
        // The link needs over 30 s to deliver its buffer.
        let link = Link::new().with_rate(128_000).with_buffer(512 * 1024);
        let (_manager, node) = connect(tonic_server_behind(&link, &courier), transport).await;

        for count in [10, 40, 300] {
            let reply = node.upload(parts(count, 10_000)).await.unwrap();
            assert_eq!(reply.reply_bytes as usize, count);
            sleep(HOUR).await;
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn idle_time_between_uploads_does_not_close_the_connection() {
    on_both(async |transport| {
        let courier = Courier::default();
        courier.gate.open();
        let (host, builder) = host_with_separate_links(&courier);
        let (_manager, node) = connect(builder, transport).await;
        node.upload(parts(1, 1)).await.unwrap();
        let connections = host.connections();

        sleep(HOUR).await;
        node.upload(parts(1, 1)).await.unwrap();
        assert_eq!(host.connections(), connections);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn upload_waits_for_its_timeout_without_stream_keep_alive() {
    on_both(async |transport| {
        let (host, builder) = host_with_separate_links(&Courier::default());
        let (_manager, node) = connect(builder.stream_keep_alive(None), transport).await;

        let start = Instant::now();
        let upload = node.upload(parts(1, 1)).with_timeout(HOUR).start();
        sleep(SECOND).await;
        host.silence();
        assert_eq!(upload.await.unwrap_err().code(), Code::DeadlineExceeded);
        assert!(start.elapsed() >= HOUR);
    })
    .await;
}
