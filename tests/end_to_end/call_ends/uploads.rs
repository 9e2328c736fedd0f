//! The ends of uploads that meet a limit or a deadline.

use futures::{StreamExt, stream};
use gorums_runtime::server::StreamLimits;
use gorums_runtime::testing::Link;
use gorums_runtime::{Manager, Server};
use tests::{MS, SECOND, on_both, settle};
use tokio::time::sleep;
use tonic::Code;

use super::fixture::{Call, ClientKind, Handled, Host, NODE, node, row, service};

const MIB: usize = 1024 * 1024;

async fn import_slowly(call: Call) -> Handled {
    let mut requests = call.requests.expect("an upload");
    let mut rows = 0;
    while requests.message().await?.is_some() {
        sleep(150 * MS).await;
        rows += 1;
    }
    Ok(rows)
}

#[tokio::test(start_paused = true)]
async fn upload_of_large_messages_waits_for_a_slow_handler() {
    for seed in 0..6 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let limits = StreamLimits::new().backlog(1000, rng.usize(MIB / 8..2 * MIB));
        let server = Server::new(service(import_slowly)).stream_limits(limits);
        let host = Host::start(server, Link::new().with_delay(rng.u32(..20) * MS));
        let client = host.client(ClientKind::ALL[seed as usize % 3]).await;

        let rows = stream::repeat(row(rng.usize(30_000..120_000))).take(150);
        let outcome = client.import(rows, None).await;
        assert_eq!(outcome, (150, Code::Ok), "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn oversized_message_of_an_upload_names_the_limit() {
    on_both(async |transport| {
        let host = Host::of(service(import_slowly));
        let node = node(&host.manager(transport).await);

        let rows = stream::iter([row(1), row(5 * MIB)]);
        let error = node.import(rows).await.expect_err("too large");
        assert_eq!(error.code(), Code::OutOfRange, "{error}");
        let text = error.to_string();
        assert!(text.contains("the client's max_message_size"), "{text}");
    })
    .await;
}

/// A Go server resets a call at its deadline, instead of sending a status.
#[tokio::test(start_paused = true)]
async fn upload_that_is_reset_at_its_deadline_has_timed_out() {
    let builder = Manager::builder().node(NODE, "10.0.0.1:4000");
    let builder = builder.connector(async |_| {
        let (client, server) = tokio::io::duplex(MIB);
        tokio::spawn(async move {
            let mut connection = h2::server::handshake(server).await.expect("HTTP/2");
            while let Some(Ok((request, mut response))) = connection.accept().await {
                sleep(SECOND).await;
                response.send_reset(h2::Reason::CANCEL);
                drop(request);
            }
        });
        Ok(client)
    });
    let node = node(&builder.connect_lazy().await.expect("a manager"));

    for (timeout, code) in [
        (SECOND, Code::DeadlineExceeded),
        (9 * SECOND, Code::Unavailable),
    ] {
        // The reset arrives before the call polls its own timer.
        let upload = node.import(stream::pending()).with_timeout(timeout).send();
        sleep(SECOND).await;
        settle().await;

        assert_eq!(upload.await.expect_err("a reset").code(), code);
    }
}
