//! A node whose further connections fail or stall keeps the one that works.

use std::future::{pending, ready};
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::{StreamExt, stream};
use gorums_runtime::testing::Link;
use gorums_runtime::{CallOptions, Server};
use tests::SECOND;
use tests::numbered::Wish;
use tests::numbered_replica::{Cluster, request, wish};
use tokio::time::sleep;

use crate::connections::fixture::{Host, connect, echo};

#[tokio::test(start_paused = true)]
async fn lane_falls_back_if_a_go_server_refuses_a_second_connection() {
    let is_taken = AtomicBool::new(false);
    let builder = Host::gorums_rs().1.connector(move |_| {
        if is_taken.swap(true, Ordering::Relaxed) {
            return ready(Err(io::ErrorKind::ConnectionRefused.into()));
        }
        let (client, server) = Link::new().connect();
        tokio::spawn(echo(server, SECOND / 100));
        ready(io::Result::Ok(client))
    });
    let (_manager, node) = connect(builder.serve(Cluster::start(0).router(2))).await;
    let lane = node.with_options(CallOptions::replace().with_lane("bulk"));
    for number in 0..3 {
        lane.call(request(number)).await.expect("a reply");
    }
}

#[tokio::test(start_paused = true)]
async fn stalled_dial_after_a_goaway_spares_the_draining_connection() {
    let (cluster, is_taken) = (Cluster::start(0), AtomicBool::new(false));
    let router = cluster.router(1);
    let (_host, builder) = Host::start(move |socket| {
        let (router, stalls) = (router.clone(), is_taken.swap(true, Ordering::Relaxed));
        async move {
            if stalls {
                pending::<()>().await;
            }
            let incoming = stream::iter([io::Result::Ok(socket)]).chain(stream::pending());
            let server = Server::new(router)
                .max_connection_age(SECOND)
                .grace(120 * SECOND);
            server
                .serve_connections(incoming, pending())
                .await
                .expect("it serves");
        }
    });
    let (_manager, node) = connect(builder.stream_keep_alive(SECOND)).await;
    let call = node.call(wish(1, Wish::Release)).start();
    sleep(20 * SECOND).await;
    assert!(!call.is_done());
}
