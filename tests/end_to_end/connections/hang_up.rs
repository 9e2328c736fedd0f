//! A node that ends each stream at once cannot make an idle client reconnect in a tight loop.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use prost::bytes::Bytes;
use tests::SECOND;
use tests::numbered_replica::Cluster;
use tokio::time::sleep;
use tonic::codegen::http::HeaderMap;

use crate::connections::fixture::{Host, connect, response};

/// Returns the number of streams that an idle client opens in 10 s, if the node sends `message` on
/// each and ends it. With `goaway`, the node first retires the connection.
async fn streams_opened(message: &'static [u8], goaway: bool) -> usize {
    let streams = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&streams);
    let (_host, builder) = Host::start(move |socket| {
        let count = Arc::clone(&count);
        async move {
            let mut connection = h2::server::handshake(socket).await.expect("HTTP/2");
            while let Some(Ok((request, mut respond))) = connection.accept().await {
                count.fetch_add(1, SeqCst);
                let head = response(&[("gorums-ext", "1"), ("gorums-follows", "1")]);
                let Ok(mut body) = respond.send_response(head, false) else {
                    continue;
                };
                let frame = [&[0, 0, 0, 0, message.len() as u8], message].concat();
                let _ = body.send_data(Bytes::from(frame), false);
                if goaway {
                    connection.graceful_shutdown();
                }
                tokio::spawn(async move {
                    if goaway {
                        request.into_body().data().await;
                    }
                    let status = ("grpc-status".parse().expect("valid"), 0.into());
                    let _ = body.send_trailers(HeaderMap::from_iter([status]));
                });
            }
        }
    });
    let _client = connect(builder.serve(Cluster::start(0).router(1))).await;
    sleep(10 * SECOND).await;
    streams.load(SeqCst)
}

#[tokio::test(start_paused = true)]
async fn message_that_answers_no_request_does_not_reset_the_back_off() {
    let messages: [(&str, &[u8]); 5] = [
        ("keepalive", b"\x22\x13\x0a\x11gorums-keep-alive"),
        ("notice", b"\x22\x19\x0a\x10gorums-held-turn\x12\x057 a/B"),
        ("empty", b""),
        ("unknown call", b"\x08\x07"),
        (
            "reverse call",
            b"\x08\x81\x80\x80\x80\x80\x80\x80\x80\x80\x01\x12\x03a.B",
        ),
    ];
    for (name, message) in messages {
        let streams = streams_opened(message, false).await;
        assert!((5..=16).contains(&streams), "{name}: {streams}");
    }
}

#[tokio::test(start_paused = true)]
async fn immediate_goaways_are_followed_at_a_limited_rate() {
    let streams = streams_opened(b"", true).await;
    assert!((5..=202).contains(&streams), "{streams}");
}
