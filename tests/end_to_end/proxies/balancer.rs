//! One node in front of several replicas.

use futures::{FutureExt, StreamExt};
use gorums_runtime::errors::NodeErrors;
use gorums_runtime::{Server, Transport};
use tests::numbered::Wish;
use tests::numbered_replica::{Cluster, request, wish};
use tests::{SECOND, on_both};
use tokio::time::sleep;
use tonic::Code;

use crate::proxies::connect;
use crate::proxies::mock::Proxy;
use crate::warnings::Warnings;

fn servers(cluster: &Cluster, count: u8) -> impl Iterator<Item = Server> {
    (1..=count).map(|number| Server::new(cluster.router(number)))
}

/// Takes the reported errors, and counts those about several servers.
fn reports(errors: &mut NodeErrors) -> usize {
    let errors = std::iter::from_fn(|| errors.next().now_or_never().flatten());
    errors
        .filter(|error| error.code() == Code::FailedPrecondition)
        .inspect(|error| assert!(error.to_string().contains("several servers"), "{error}"))
        .count()
}

#[tokio::test(start_paused = true)]
async fn server_that_comes_back_is_reported_once_a_minute() {
    on_both(async |transport| {
        let warnings = Warnings::record();
        let cluster = Cluster::start(0);
        let proxy = Proxy {
            turns: &[0, 1],
            ..Proxy::new()
        };
        let (manager, node) = connect(proxy.start(servers(&cluster, 2)).transport(transport)).await;
        let mut errors = manager.node_errors();
        for (pause, expected) in [(1, 0), (1, 0), (1, 1), (60, 0), (1, 1), (1, 0)] {
            node.call(request(1)).await.expect("a reply");
            assert_eq!(reports(&mut errors), expected);
            // A node stream stays with its server until it breaks.
            proxy.back.reset();
            sleep(pause * SECOND).await;
        }
        assert_eq!(warnings.count("node_has_several_servers"), 2);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn late_reply_of_a_replaced_server_is_not_reported() {
    let mut cluster = Cluster::start(0);
    let proxy = Proxy {
        turns: &[0, 0, 1, 1],
        ..Proxy::new()
    };
    let builder = proxy.start(servers(&cluster, 2));
    let (manager, node) = connect(builder.transport(Transport::Grpc)).await;
    let mut errors = manager.node_errors();
    node.call(request(1)).await.expect("a reply");
    let late = node.call(wish(2, Wish::Wait)).start();
    sleep(SECOND).await;
    node.call(request(3)).await.expect("a reply");
    cluster.gate.open();
    late.await.expect("a reply");
    node.call(request(4)).await.expect("a reply");
    assert_eq!(cluster.began_at(2), [3, 4]);
    assert_eq!(reports(&mut errors), 0);
}
