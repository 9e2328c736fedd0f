//! Floods of small messages to a peer that does not read them for a while.

use futures::StreamExt;
use gorums_runtime::Transport;
use gorums_runtime::server::StreamLimits;
use tests::numbered::Wish;
use tests::numbered_replica::{Cluster, Event, request, wish};
use tests::soon;
use tokio::sync::oneshot;

/// Each call is awaited before the next, so each gets its own DATA frame.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn busy_replica_applies_backpressure_and_handles_one_way_calls_in_order() {
    const CALLS: u64 = 20_000;
    /// More than the backlog holds, so the rest is buffered in the connection.
    const BEFORE_THE_FIRST_ENDS: u64 = 4_000;
    let mut cluster = Cluster::start_on(Transport::NodeStream, 0);
    let limits = StreamLimits::new().backlog(100, usize::MAX);
    let router = cluster.router(1).stream_limits(limits);
    // h2's limit on small frames is within reach only with tonic's window.
    cluster.network.serve_with_tonic(1, router);
    let numbered = cluster.numbered(1).await;
    let node = numbered.nodes().next().expect("a node");
    node.unicast(wish(0, Wish::Wait)).await.expect("sent");
    let (many, are_many) = oneshot::channel();
    let calls = tokio::spawn(async move {
        let mut many = Some(many);
        for number in 1..CALLS {
            node.unicast(request(number)).await.expect("sent");
            if number == BEFORE_THE_FIRST_ENDS {
                let _ = many.take().map(|many| many.send(()));
            }
        }
        // Return the handle to keep the node connected.
        node
    });
    soon("many calls", are_many).await.expect("they are sent");
    cluster.gate.open();
    let mut next = 0;
    while next < CALLS {
        if let Event::Began { number, .. } = cluster.event().await {
            assert_eq!(number, next);
            next += 1;
        }
    }
    soon("the last call", calls).await.expect("no panic");
}

#[tokio::test]
async fn unacknowledged_one_way_messages_are_reported_when_the_stream_fails() {
    let cluster = Cluster::start_on(Transport::NodeStream, 1);
    let numbered = cluster.numbered(1).await;
    let node = numbered.nodes().next().expect("a node");
    for number in 0..3 {
        node.unicast(request(number)).await.expect("sent");
    }
    // This reply acknowledges the earlier messages, but not the later ones.
    node.call(request(3)).await.expect("a reply");
    node.unicast(wish(4, Wish::Wait)).await.expect("sent");
    node.unicast(request(5)).await.expect("sent");
    let mut errors = numbered.configuration().node_errors();
    cluster.network.kill(1);
    let error = soon("the node's error", errors.next()).await.expect("one");
    let message = error.status().message();
    assert!(
        message.starts_with("up to 2 one-way messages were lost with their stream: "),
        "{message}"
    );
}
