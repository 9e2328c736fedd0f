//! Many calls at once.

use std::net::SocketAddr;

use futures::future::join_all;
use futures::poll;
use gorums_runtime::Manager;
use gorums_runtime::server::StreamLimits;
use tests::on_both;
use tests::register::register_gorums::RegisterConfiguration;
use tests::register::{ReadRequest, State};
use tests::replica::{Behaviour, Cluster, Gate, arrived, cancelled, handled};
use tests::spec::{Count, state};
use tokio::net::TcpListener;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::transport::Server;

/// Runs over TCP, against tonic servers with default limits.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ten_thousand_concurrent_calls_succeed_and_reach_every_replica() {
    const CALLS: i64 = 10_000;
    on_both(async |transport| {
        let mut cluster = Cluster::start(transport, []);
        let mut addresses: Vec<SocketAddr> = Vec::new();
        for number in 1..=3 {
            let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
            addresses.push(listener.local_addr().expect("bound"));
            let services = cluster.services(number, Behaviour::Answer);
            let server = Server::builder().add_routes(services.into_routes());
            tokio::spawn(server.serve_with_incoming(TcpListenerStream::new(listener)));
        }
        let builder = Manager::builder().transport(transport);
        let manager = builder.addresses(addresses.iter().map(ToString::to_string));
        let manager = manager.connect().await.expect("all are up");
        let register = RegisterConfiguration::new(manager.configuration()).with_spec(Count(2));

        let calls = (1..=CALLS).map(|timestamp| {
            let call = register.write(state("value", timestamp));
            tokio::spawn(call.into_future())
        });
        for outcome in join_all(calls).await {
            outcome.expect("no panic").expect("a quorum");
        }
        let mut handled_at = [0; 3];
        while handled_at != [CALLS; 3] {
            if let Some(replica) = handled(&cluster.event().await) {
                handled_at[usize::from(replica) - 1] += 1;
            }
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn ten_thousand_cancellations_keep_the_connections_open() {
    on_both(async |transport| {
        const CALLS: usize = 10_000;
        let gate = Gate::closed();
        let mut cluster = Cluster::start(transport, []);
        for number in 1..=3 {
            let services = cluster.services(number, Behaviour::AnswerAfter(gate.clone()));
            let limits = StreamLimits::new().handlers(CALLS);
            // Our server admits only 4096 plain gRPC calls per connection.
            cluster
                .network
                .serve_with_tonic(number, services.stream_limits(limits));
        }
        let register = cluster.register(3, Count(2)).await;
        let mut calls: Vec<_> = (0..CALLS)
            .map(|_| register.read(ReadRequest {}).into_future())
            .collect();
        for call in &mut calls {
            assert!(poll!(call).is_pending());
        }
        let all = tokio::spawn(join_all(calls));
        for _ in 0..3 * CALLS {
            while arrived(&cluster.event().await).is_none() {}
        }
        all.abort();
        for _ in 0..3 * CALLS {
            while cancelled(&cluster.event().await).is_none() {}
        }
        // A call on a closed connection would fail, and the next one would reconnect.
        gate.open();
        let read = register.read(ReadRequest {}).await.expect("a quorum");
        assert_eq!(read, State::default());
        assert_eq!(cluster.network.connections(), 3);
    })
    .await;
}
