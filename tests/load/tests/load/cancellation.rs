//! Cancellation of more calls than a server's default and fixed limits allow.

use futures::future::join_all;
use futures::poll;
use gorums_runtime::Server;
use tests::numbered::Wish;
use tests::numbered::numbered_client::NumberedClient;
use tests::numbered_replica::{self, request, wish};
use tests::register::ReadRequest;
use tests::replica::{Behaviour, Cluster, Gate, arrived, cancelled};
use tests::spec::Count;
use tests::{on_both, settle, soon};
use tonic::Code;
use tonic::transport::Endpoint;

#[tokio::test(start_paused = true)]
async fn cancellation_works_beyond_the_server_concurrency_limit() {
    on_both(async |transport| {
        const CALLS: usize = 10_000;
        let mut cluster = Cluster::start(transport, [Behaviour::AnswerAfter(Gate::closed())]);
        let register = cluster.register(1, Count(1)).await;
        let mut calls: Vec<_> = (0..CALLS)
            .map(|_| register.read(ReadRequest {}).into_future())
            .collect();
        for call in &mut calls {
            assert!(poll!(call).is_pending());
        }
        settle().await;
        drop(calls);
        settle().await;
        let events = cluster.past_events();
        let started = events.iter().filter_map(arrived).count();
        let cancellations = events.iter().filter_map(cancelled).count();
        assert!(started > 0, "some calls begin");
        assert_eq!(started, cancellations);
    })
    .await;
}

#[tokio::test]
async fn handlers_of_cancelled_grpc_calls_are_bounded() {
    const MAX_CANCELLED_HANDLERS: u64 = 16_384;
    let mut cluster = numbered_replica::Cluster::start(0);
    let server = Server::new(cluster.router(1)).bind("127.0.0.1:0").await;
    let server = server.expect("a free port").start();
    let endpoint = Endpoint::from_shared(format!("http://{}", server.address()));
    let channel = endpoint.expect("a URI").connect().await.expect("it is up");
    let client = NumberedClient::new(channel);
    for _ in 0..MAX_CANCELLED_HANDLERS / 1024 {
        let calls = (0..1024).map(|number| {
            let mut client = client.clone();
            async move { client.call(wish(number, Wish::Wait)).await }
        });
        let calls = tokio::spawn(join_all(calls));
        for _ in 0..1024 {
            cluster.event().await;
        }
        calls.abort();
    }
    let call = async || client.clone().call(request(1)).await;
    let refused = async {
        loop {
            if let Err(status) = call().await {
                return status;
            }
        }
    };
    let refused = soon("the server to notice that they are cancelled", refused).await;
    assert_eq!(refused.code(), Code::ResourceExhausted, "{refused}");
    cluster.gate.open();
    let answered = async { while call().await.is_err() {} };
    soon("the handlers to end", answered).await;
}
