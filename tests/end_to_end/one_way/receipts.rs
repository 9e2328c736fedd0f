//! The count of lost messages is exact, unless a connection breaks before their confirmation.

use std::time::Duration;

use gorums_runtime::interceptors::{AnyMessage, Next, ServerCall, ServerInterceptor};
use gorums_runtime::server::{Clients, Router};
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{CallOptions, Manager, Node, NodeId, Server, Transport};
use tests::courier::{MIB, parcel};
use tests::generated::courier::Task;
use tests::generated::courier::courier_gorums::CourierNode;
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered::{Request, Wish};
use tests::numbered_replica::{Cluster, request, wish};
use tests::{MS, SECOND, on_both, reported, sample};
use tokio::time::sleep;
use tonic::Status;

const NODE: NodeId = NodeId::new(1);

/// Acts on the digits of a request's number. The last one says whether to refuse the request (1),
/// or to fail after its handler (2). The others are a delay in milliseconds, which does not hold up
/// the next request.
struct Scripted;

const REFUSE: u64 = 1;
/// The number of two-way calls.
const CALL: u64 = 9;

impl ServerInterceptor for Scripted {
    fn admit_client(&self, _: &gorums_runtime::Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        let number = call.request_as::<Request>().map_or(0, |it| it.number);
        if number >= 10 {
            call.context().release();
            sleep(MS * (number / 10) as u32).await;
        }
        match number % 10 {
            REFUSE => Err(Status::permission_denied("refused")),
            2 => next.run(call).await.and(Err(Status::aborted("too late"))),
            _ => next.run(call).await,
        }
    }
}

struct Fixture {
    cluster: Cluster,
    link: Link,
    servers: Servers,
    manager: Manager,
    node: Node,
}

impl Fixture {
    async fn start(transport: Transport, serve: impl FnOnce(Router) -> Server) -> Self {
        let (cluster, link) = (Cluster::start(0), Link::new().with_delay(5 * MS));
        let server = serve(cluster.router(1).intercept(Scripted));
        let servers = Servers::start([(server, link.clone())]);
        let manager = servers.client().transport(transport).connect().await;
        let manager = manager.expect("the server runs");
        let node = manager.nodes().next().expect("a node");
        Self {
            cluster,
            link,
            servers,
            manager,
            node,
        }
    }

    /// Sends a message of a streaming multicast, which has a stream on both transports.
    async fn send(&self, request: Request) -> bool {
        let service = NumberedConfiguration::new(self.manager.configuration());
        service.multicast_stream(request).await.is_ok()
    }

    async fn shutdown(&self) -> usize {
        let start = tokio::time::Instant::now();
        let outcome = self.manager.shutdown(60 * SECOND).await;
        assert!(start.elapsed() < 2 * SECOND, "{:?}", start.elapsed());
        outcome.map_or_else(|error| error.one_way(), |()| 0)
    }
}

#[tokio::test(start_paused = true)]
async fn handled_message_is_not_lost_when_its_server_stops() {
    on_both(async |transport| {
        let mut fixture = Fixture::start(transport, Server::new).await;
        assert!(fixture.send(request(0)).await);
        fixture.cluster.event().await;
        fixture.servers.shutdown(NODE).await.expect("it stops");
        sleep(SECOND).await;
        assert_eq!(fixture.shutdown().await, 0);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn reset_of_an_idle_connection_loses_nothing() {
    on_both(async |transport| {
        let fixture = Fixture::start(transport, Server::new).await;
        for number in [0; 1000].into_iter().chain([REFUSE; 10]) {
            assert!(fixture.send(request(number)).await);
        }
        sleep(SECOND).await;
        fixture.link.reset();
        sleep(SECOND).await;
        assert_eq!(fixture.node.lost_messages(), 10);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn slow_handler_does_not_delay_the_receipt_for_earlier_messages() {
    on_both(async |transport| {
        let fixture = Fixture::start(transport, Server::new).await;
        assert!(fixture.send(request(0)).await);
        assert!(fixture.send(wish(0, Wish::Wait)).await);
        sleep(SECOND).await;
        fixture.link.reset();
        sleep(SECOND).await;
        let unconfirmed = u64::from(transport == Transport::Grpc);
        assert_eq!(fixture.node.lost_messages(), unconfirmed);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn shutdown_waits_for_refusals_in_any_order() {
    let fixture = Fixture::start(Transport::NodeStream, Server::new).await;
    let mut errors = fixture.manager.node_errors();
    for delay in (1..=1000).rev() {
        assert!(fixture.send(request(10 * delay + REFUSE)).await);
    }
    assert_eq!(fixture.shutdown().await, 1000);
    assert_eq!(fixture.node.lost_messages(), 1000);
    assert_eq!(reported(&mut errors).len(), 1000);
}

#[tokio::test(start_paused = true)]
async fn shutdown_waits_for_an_ordered_handler_whose_start_is_confirmed() {
    let fixture = Fixture::start(Transport::NodeStream, Server::new).await;
    assert!(fixture.send(wish(0, Wish::Wait)).await);
    sleep(SECOND).await;
    let mut shutdown = Box::pin(fixture.manager.shutdown(60 * SECOND));
    assert!(
        tokio::time::timeout(5 * SECOND, &mut shutdown)
            .await
            .is_err()
    );
    fixture.cluster.gate.open();
    shutdown.await.expect("nothing is lost");
}

#[tokio::test(start_paused = true)]
async fn reply_confirms_earlier_messages_at_once() {
    let fixture = Fixture::start(Transport::NodeStream, Server::new).await;
    assert!(fixture.send(request(0)).await);
    let service = NumberedConfiguration::new(fixture.manager.configuration());
    service.aggregate(request(0)).all().await.expect("a reply");
    fixture.link.reset();
    sleep(SECOND).await;
    assert_eq!(fixture.node.lost_messages(), 0);
    assert!(fixture.node.latency().is_some());
}

#[tokio::test(start_paused = true)]
async fn count_equals_the_accepted_messages_that_were_not_handled() {
    for seed in sample(0..200, 8) {
        let mut rng = fastrand::Rng::with_seed(seed);
        let age = rng.bool().then(|| MS * rng.u32(200..400));
        let mut fixture = Fixture::start(Transport::NodeStream, |router| {
            let server = Server::new(router);
            age.into_iter().fold(server, Server::max_connection_age)
        })
        .await;
        let service = NumberedConfiguration::new(fixture.manager.configuration());
        let expired = service.with_options(CallOptions::replace().with_timeout(Duration::ZERO));
        let (stop_at, mut stopped, mut accepted) = (rng.usize(..100), None, 0);
        for index in 0..50 {
            if index == stop_at {
                stopped = Some(fixture.servers.shutdown(NODE));
            }
            let number = 10 * u64::from(rng.bool()) * rng.u64(..100) + rng.u64(..3);
            accepted += u64::from(match rng.u8(..8) {
                // It expires in the queue.
                0 => expired.multicast(request(number)).await.is_ok(),
                1 => {
                    drop(service.aggregate(request(CALL)).all().await);
                    false
                }
                _ => service.multicast(request(number)).await.is_ok(),
            });
            sleep(MS * rng.u32(..30) * u32::from(rng.bool())).await;
        }
        if let Some(stopped) = stopped {
            stopped.await.expect("it stops");
        }
        let reported = fixture.shutdown().await as u64;
        let began = fixture.cluster.began_at(1);
        let handled = began.iter().filter(|it| **it != CALL).count() as u64;
        assert_eq!(reported, accepted - handled, "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn panic_counts_once() {
    on_both(async |transport| {
        let fixture = Fixture::start(transport, Server::new).await;
        assert!(fixture.send(wish(0, Wish::Panic)).await);
        sleep(SECOND).await;
        fixture.link.reset();
        assert_eq!(fixture.shutdown().await, 1);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn messages_to_a_client_are_counted_too() {
    let (clients, cluster, link) = (Clients::new(), Cluster::start(0), Link::new());
    let server = Server::new(cluster.router(1)).clients(clients.clone());
    let servers = Servers::start([(server, link.clone())]);
    let served = cluster.router(2).intercept(Scripted);
    let builder = servers.client().serve(served).max_message_size(100);
    let _manager = builder.connect().await.expect("the server runs");
    sleep(SECOND).await;
    let configuration = clients.configuration();
    let node = configuration.nodes().next().expect("a client").clone();
    let service = NumberedConfiguration::new(configuration.clone());
    for number in [0, REFUSE, 500, 500 + REFUSE, 2] {
        service.multicast(request(number)).await.expect("sent");
    }
    // This one is refused before it reaches the client's handlers.
    let courier = CourierNode::new(node.clone());
    courier.post(parcel(Task::Answer, MIB)).await.expect("sent");
    sleep(SECOND).await;
    assert_eq!(node.lost_messages(), 3);
    link.reset();
    sleep(SECOND).await;
    assert_eq!(node.lost_messages(), 3);
}
