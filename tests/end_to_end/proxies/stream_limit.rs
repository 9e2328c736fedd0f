//! Bursts at a server's limit on concurrent streams. A refused call cannot be resent, so none may
//! be refused.

use std::future::pending;
use std::io;

use futures::future::join_all;
use futures::{StreamExt, stream};
use gorums_runtime::server::recommended_server;
use gorums_runtime::{Server, Transport};
use h2::Reason;
use prost::bytes::Bytes;
use tests::numbered::Wish;
use tests::numbered_replica::{Cluster, request, wish};
use tests::{SECOND, sample};
use tokio::io::{copy_bidirectional, duplex};
use tokio::time::sleep;
use tonic::codegen::http::Request;

use crate::proxies::connect;
use crate::proxies::mock::{client, link, serve};

fn limited(cluster: &Cluster, limit: u32) -> Server {
    Server::new(cluster.router(1)).configure(|it| it.max_concurrent_streams(limit))
}

#[tokio::test(start_paused = true)]
async fn first_burst_stays_within_the_limit_of_a_tonic_server() {
    const CALLS: u64 = 150;
    let cases = (0..20).zip([false, true].into_iter().cycle());
    for (seed, uses_tonic) in sample(cases, 11) {
        let mut cluster = Cluster::start(0);
        let (mut near, far) = duplex(1 << 16);
        let mut server =
            recommended_server(tonic::transport::Server::builder()).max_concurrent_streams(2);
        let incoming = stream::iter([io::Result::Ok(far)]).chain(stream::pending());
        let server = server.add_routes(cluster.router(1).into_routes());
        tokio::spawn(server.serve_with_incoming_shutdown(incoming, pending()));
        // The server's SETTINGS frame arrives in pieces.
        let link = link()
            .with_rate(80_000)
            .with_random_splits(seed)
            .with_buffer(8);
        let (accept, mut accepted) = tokio::sync::mpsc::unbounded_channel();
        tokio::spawn(async move {
            let mut socket = accepted.recv().await.expect("a connection");
            copy_bidirectional(&mut socket, &mut near).await
        });
        let mut builder = client(link, move |socket| drop(accept.send(socket)));
        if uses_tonic {
            builder = builder.endpoint(|_, endpoint| endpoint);
        }
        let (_manager, node) = connect(builder.transport(Transport::Grpc)).await;
        let calls = (0..CALLS).map(|number| node.call(request(number)).into_future());
        for reply in join_all(calls).await {
            reply.expect("it is not refused");
        }
        assert_eq!(cluster.began_at(1).len() as u64, CALLS);
    }
}

#[tokio::test(start_paused = true)]
async fn client_learns_a_low_limit_however_the_settings_are_split() {
    for buffer_bytes in (8..20).chain([1 << 16]) {
        let mut cluster = Cluster::start(0);
        // The server's writes are partial.
        let link = link().with_rate(80_000).with_buffer(buffer_bytes);
        let builder = client(link, serve(limited(&cluster, 3)));
        let (_manager, node) = connect(builder.transport(Transport::Grpc)).await;
        let _calls = [1, 2, 3, 4, 5].map(|number| node.call(wish(number, Wish::Wait)).start());
        sleep(4 * SECOND).await;
        assert_eq!(cluster.began_at(1).len(), 3, "{buffer_bytes}");
    }
}

#[tokio::test(start_paused = true)]
async fn server_accepts_a_hundred_streams_from_a_client_that_does_not_know_its_limit() {
    for (limit, accepted) in [(0, 0), (1, 100), (99, 100), (100, 100), (120, 120)] {
        let cluster = Cluster::start(0);
        let (accept, (near, far)) = (serve(limited(&cluster, limit)), link().connect());
        accept(far);
        let mut builder = h2::client::Builder::new();
        let handshake = builder.initial_max_send_streams(150).handshake(near);
        let (sender, connection) = handshake.await.expect("HTTP/2");
        tokio::spawn(connection);
        // Each stream stays open until the server has seen them all.
        let streams = Vec::from_iter((0..150).map(|_| {
            let head = Request::post("http://node/numbered.Numbered/Call")
                .header("content-type", "application/grpc")
                .header("te", "trailers");
            let head = head.body(()).expect("valid");
            sender.clone().send_request(head, false).expect("a stream")
        }));
        sleep(SECOND).await;
        assert_eq!(sender.current_max_send_streams(), limit as usize);
        let mut answered = 0;
        for (response, mut body) in streams {
            // Fails if the stream was refused.
            let _ = body.send_data(Bytes::from_static(&[0; 5]), true);
            match response.await {
                Ok(_) => answered += 1,
                Err(error) => assert_eq!(error.reason(), Some(Reason::REFUSED_STREAM)),
            }
        }
        assert_eq!(answered, accepted, "{limit}");
    }
}
