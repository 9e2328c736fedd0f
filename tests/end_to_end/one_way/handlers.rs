//! No caller waits for a one-way handler, so it outlives its sender, and its calls outlive the
//! message's deadline.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use gorums_runtime::server::Clients;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{
    CallOptions, Context, Manager, ManagerBuilder, NodeId, ReplySink, Server, Transport,
};
use tests::network::Network;
use tests::numbered::numbered_gorums::{
    NumberedConfiguration, NumberedReplica, NumberedReplicaServer,
};
use tests::numbered::{Reply, Request, Wish};
use tests::numbered_replica::{Cluster, request, wish};
use tests::{SECOND, on_both, settle};
use tokio::time::{Instant, sleep};
use tonic::{Code, Status};

use crate::warnings::Warnings;

const GRACE: Duration = Duration::from_secs(10);

/// How long a handler works before its nested call.
const WORK: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug)]
enum Kind {
    Unicast,
    Multicast,
    MessageStream,
}

const KINDS: [Kind; 3] = [Kind::Unicast, Kind::Multicast, Kind::MessageStream];

impl Kind {
    async fn send(self, to: &NumberedConfiguration, message: Request) -> bool {
        match self {
            Self::Unicast => {
                let node = to.nodes().next().expect("a node");
                node.unicast(message).await.is_ok()
            }
            Self::Multicast => to.multicast(message).await.is_ok(),
            Self::MessageStream => to.multicast_stream(message).await.is_ok(),
        }
    }
}

/// A replica whose handlers call the `next` replica, with a default timeout of one second.
#[derive(Clone)]
struct Relay {
    next: NumberedConfiguration,
    counts: Arc<Counts>,
}

/// The number of handlers with each outcome.
#[derive(Default)]
struct Counts {
    relayed: AtomicUsize,
    cancelled: AtomicUsize,
    timed_out: AtomicUsize,
}

impl Relay {
    /// Creates a relay to the first replica of `network`.
    async fn to(network: &Network) -> Self {
        let manager = network.manager(1).default_timeout(SECOND);
        Self {
            next: stub(&manager.connect_lazy().await.expect("a manager")),
            counts: Arc::default(),
        }
    }

    fn service(&self) -> NumberedReplicaServer {
        NumberedReplicaServer::new(self.clone())
    }

    /// Returns the number of handlers that relayed their message, were cancelled, and timed out.
    fn outcomes(&self) -> [usize; 3] {
        let counts = &self.counts;
        [&counts.relayed, &counts.cancelled, &counts.timed_out].map(|it| it.load(Ordering::SeqCst))
    }

    async fn handle(&self, kind: Kind, ctx: &Context, message: Request) {
        let wish = message.try_wish().expect("a known wish");
        if matches!(wish, Wish::Release | Wish::Cancelled) {
            ctx.release();
        }
        let outcome = match wish {
            // A token, with `number` hops to go.
            Wish::Answer => {
                sleep(Duration::from_millis(50)).await;
                if message.number > 1 {
                    kind.send(&self.next, request(message.number - 1)).await;
                }
                Ok(())
            }
            Wish::Cancelled => {
                ctx.cancelled().await;
                Err(Code::Cancelled)
            }
            _ => {
                sleep(WORK).await;
                let next = self.next.nodes().next().expect("a node");
                let reply = next.call(request(message.number)).await;
                reply.map(drop).map_err(|error| error.code())
            }
        };
        let count = match outcome {
            Ok(()) => &self.counts.relayed,
            Err(Code::DeadlineExceeded) => &self.counts.timed_out,
            Err(_) => &self.counts.cancelled,
        };
        count.fetch_add(1, Ordering::SeqCst);
    }
}

/// Implements two-way methods that handle a request like a unicast.
macro_rules! two_way {
    ($($method:ident),*) => {$(
        async fn $method(&self, ctx: &Context, message: Request) -> Result<Reply, Status> {
            self.handle(Kind::Unicast, ctx, message).await;
            Ok(Reply::default())
        }
    )*};
}

impl NumberedReplica for Relay {
    two_way!(call, concurrent_call, quorum, aggregate, r#async);

    async fn unicast(&self, ctx: &Context, message: Request) {
        self.handle(Kind::Unicast, ctx, message).await;
    }

    async fn multicast(&self, ctx: &Context, message: Request) {
        self.handle(Kind::Multicast, ctx, message).await;
    }

    async fn multicast_stream(&self, ctx: &Context, message: Request) {
        self.handle(Kind::MessageStream, ctx, message).await;
    }

    async fn watch(&self, _: &Context, _: Request, _: &ReplySink<Reply>) -> Result<(), Status> {
        Err(Status::unimplemented("unused"))
    }
}

fn stub(manager: &Manager) -> NumberedConfiguration {
    NumberedConfiguration::new(manager.configuration())
}

/// A server behind a link with a delay of 10 ms.
struct Host {
    servers: Servers,
    link: Link,
}

impl Host {
    fn start(server: Server) -> Self {
        let link = Link::new().with_delay(Duration::from_millis(10));
        let servers = Servers::start([(server.grace(GRACE), link.clone())]);
        Self { servers, link }
    }

    async fn connect(&self, options: impl FnOnce(ManagerBuilder) -> ManagerBuilder) -> Manager {
        let manager = options(self.servers.client()).connect().await;
        manager.expect("it is up")
    }

    async fn shutdown(self) {
        let ended = self.servers.shutdown(NodeId::new(1)).await;
        ended.expect("a clean shutdown");
    }
}

#[tokio::test(start_paused = true)]
async fn token_outlives_the_default_timeout() {
    on_both(async |transport| {
        for kind in KINDS {
            let network = Network::new(transport);
            let relay = Relay::to(&network).await;
            network.serve(1, relay.service());
            assert!(kind.send(&relay.next, request(100)).await);
            sleep(60 * SECOND).await;
            assert_eq!(relay.outcomes(), [100, 0, 0], "{kind:?}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn nested_call_succeeds_after_the_deadline_of_a_one_way_message() {
    on_both(async |transport| {
        for kind in KINDS {
            let cluster = Cluster::start(1);
            let relay = Relay::to(&cluster.network).await;
            let host = Host::start(Server::new(relay.service()));
            let manager = host.connect(|it| it.transport(transport)).await;
            let hurried = stub(&manager).with_options(CallOptions::replace().with_timeout(SECOND));
            assert!(kind.send(&hurried, wish(1, Wish::Wait)).await);
            sleep(2 * WORK).await;
            assert_eq!(relay.outcomes(), [1, 0, 0], "{kind:?}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn nested_call_of_a_one_way_handler_keeps_the_replica_timeout() {
    on_both(async |transport| {
        for kind in KINDS {
            let cluster = Cluster::start(1);
            let relay = Relay::to(&cluster.network).await;
            let host = Host::start(Server::new(relay.service().timeout(SECOND)));
            let manager = host.connect(|it| it.transport(transport)).await;
            assert!(kind.send(&stub(&manager), wish(1, Wish::Wait)).await);
            sleep(2 * WORK).await;
            assert_eq!(relay.outcomes(), [0, 0, 1], "{kind:?}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn shutdown_of_the_sender_cancels_no_one_way_handler() {
    let clients: [fn(ManagerBuilder) -> ManagerBuilder; 3] = [
        |it| it,
        |it| it.transport(Transport::Grpc),
        |it| it.legacy_protocol(),
    ];
    let mut failed = Vec::new();
    for (client, options) in clients.into_iter().enumerate() {
        for kind in KINDS {
            for handler in [Wish::Wait, Wish::Release] {
                // With the shorter timeout, the sender leaves before the handler has ended.
                for timeout in [SECOND, 2 * WORK] {
                    let mut cluster = Cluster::start(1);
                    let relay = Relay::to(&cluster.network).await;
                    let host = Host::start(Server::new(relay.service()));
                    let manager = host.connect(options).await;
                    assert!(kind.send(&stub(&manager), wish(7, handler)).await);
                    let confirmed = manager.shutdown(timeout).await;
                    assert!(confirmed.is_ok() || timeout < WORK, "{confirmed:?}");
                    sleep(2 * WORK).await;
                    // Plain gRPC cannot tell a shutdown that has timed out from a crash.
                    let is_orderly = confirmed.is_ok() || client != 1;
                    if is_orderly && (cluster.began_at(1) != [7] || relay.outcomes() != [1, 0, 0]) {
                        failed.push((client, kind, handler, timeout));
                    }
                }
            }
        }
    }
    assert!(failed.is_empty(), "{failed:?}");
}

#[tokio::test(start_paused = true)]
async fn orderly_exit_spares_handlers_whose_messages_were_already_confirmed() {
    let clients = [|it| it, ManagerBuilder::legacy_protocol];
    // The reply arrives before or during the shutdown.
    for (options, pause) in clients
        .into_iter()
        .flat_map(|it| [(it, SECOND), (it, Duration::ZERO)])
    {
        let cluster = Cluster::start(1);
        let relay = Relay::to(&cluster.network).await;
        let host = Host::start(Server::new(relay.service()));
        let manager = host.connect(options).await;
        let sender = stub(&manager);
        assert!(Kind::Unicast.send(&sender, wish(1, Wish::Release)).await);
        // The next call reuses the context of this message, and its reply confirms both messages.
        assert!(Kind::Unicast.send(&sender, request(1)).await);
        let node = sender.nodes().next().expect("a node");
        let call = node.call(request(1)).start();
        sleep(pause).await;
        manager
            .shutdown(2 * SECOND)
            .await
            .expect("all is confirmed");
        call.await.expect("a reply");
        sleep(2 * WORK).await;
        assert_eq!(relay.outcomes(), [3, 0, 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn lost_connection_cancels_a_one_way_handler_and_frees_its_stream() {
    on_both(async |transport| {
        for kind in KINDS {
            let network = Network::new(transport);
            let relay = Relay::to(&network).await;
            network.serve(1, relay.service());
            let manager = network.manager(1).connect().await.expect("it is up");
            assert!(kind.send(&stub(&manager), wish(1, Wish::Cancelled)).await);
            sleep(SECOND).await;
            network.cut(1);
            sleep(SECOND).await;
            assert_eq!(relay.outcomes(), [0, 1, 0], "{kind:?}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn nested_call_without_a_timeout_gets_one_as_long_as_the_messages() {
    on_both(async |transport| {
        let cluster = Cluster::start(1);
        let next = cluster
            .network
            .manager(1)
            .stream_keep_alive(None)
            .connect()
            .await;
        let relay = Relay {
            next: stub(&next.expect("it is up")),
            counts: Arc::default(),
        };
        cluster.network.hang(1);
        let host = Host::start(Server::new(relay.service()));
        let manager = host
            .connect(|it| it.transport(transport).default_timeout(2 * WORK))
            .await;
        assert!(
            Kind::Unicast
                .send(&stub(&manager), wish(1, Wish::Wait))
                .await
        );
        sleep(3 * WORK).await;
        assert_eq!(relay.outcomes(), [0, 0, 0]);
        sleep(SECOND).await;
        assert_eq!(relay.outcomes(), [0, 0, 1]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn server_shutdown_gives_orphaned_handlers_the_grace_period() {
    for kind in KINDS {
        let cluster = Cluster::start(1);
        let relay = Relay::to(&cluster.network).await;
        let host = Host::start(Server::new(relay.service()));
        for handler in [Wish::Cancelled, Wish::Release] {
            let manager = host.connect(|it| it).await;
            assert!(kind.send(&stub(&manager), wish(1, handler)).await);
            let _ = manager.shutdown(SECOND).await;
        }
        sleep(SECOND).await;
        assert_eq!(relay.outcomes(), [0, 0, 0], "{kind:?}");
        let start = Instant::now();
        host.shutdown().await;
        assert_eq!(start.elapsed(), GRACE);
        settle().await;
        assert_eq!(relay.outcomes(), [1, 1, 0], "{kind:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn server_shutdown_cancels_the_handler_of_a_connected_sender() {
    on_both(async |transport| {
        for kind in KINDS {
            let relay = Relay::to(&Network::new(transport)).await;
            let host = Host::start(Server::new(relay.service()));
            let manager = host.connect(|it| it.transport(transport)).await;
            assert!(kind.send(&stub(&manager), wish(1, Wish::Cancelled)).await);
            sleep(SECOND).await;
            host.shutdown().await;
            settle().await;
            assert_eq!(relay.outcomes(), [0, 1, 0], "{kind:?}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn orphaned_handler_is_cancelled_when_a_tonic_server_ends() {
    let network = Network::new(Transport::NodeStream);
    let relay = Relay::to(&network).await;
    network.serve_with_tonic(1, relay.service().into());
    let manager = network.manager(1).connect().await.expect("it is up");
    let message = wish(1, Wish::Cancelled);
    assert!(Kind::Unicast.send(&stub(&manager), message).await);
    let _ = manager.shutdown(SECOND).await;
    sleep(SECOND).await;
    assert_eq!(relay.outcomes(), [0, 0, 0]);
    network.kill(1);
    settle().await;
    assert_eq!(relay.outcomes(), [0, 1, 0]);
}

#[tokio::test(start_paused = true)]
async fn lost_connection_cancels_a_reverse_handler() {
    let cluster = Cluster::start(1);
    let relay = Relay::to(&cluster.network).await;
    let clients = Clients::new();
    let host = Host::start(Server::new(cluster.router(2)).clients(clients.clone()));
    let _manager = host.connect(|it| it.serve(relay.service())).await;
    sleep(SECOND).await;
    let subscribers = NumberedConfiguration::new(clients.configuration());
    assert!(
        Kind::Unicast
            .send(&subscribers, wish(1, Wish::Cancelled))
            .await
    );
    sleep(SECOND).await;
    host.link.reset();
    sleep(SECOND).await;
    assert_eq!(relay.outcomes(), [0, 1, 0]);
}

#[tokio::test(start_paused = true)]
async fn reverse_handler_outlives_the_server_but_not_its_own_manager() {
    for kind in KINDS {
        let cluster = Cluster::start(1);
        let relay = Relay::to(&cluster.network).await;
        let clients = Clients::new();

        let host = Host::start(Server::new(cluster.router(2)).clients(clients.clone()));
        let manager = host.connect(|it| it.serve(relay.service())).await;
        sleep(SECOND).await;
        let subscribers = NumberedConfiguration::new(clients.configuration());
        for handler in [Wish::Cancelled, Wish::Release] {
            assert!(kind.send(&subscribers, wish(1, handler)).await);
        }
        sleep(SECOND).await;
        host.shutdown().await;
        sleep(2 * WORK).await;
        assert_eq!(relay.outcomes(), [1, 0, 0], "{kind:?}");
        manager.close();
        settle().await;
        assert_eq!(relay.outcomes(), [1, 1, 0], "{kind:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn orphaned_handlers_beyond_the_limit_are_cancelled() {
    const LIMIT: usize = 16_384;
    let warnings = Warnings::record();
    let network = Network::new(Transport::NodeStream);
    let relay = Relay::to(&network).await;
    let host = Host::start(Server::new(relay.service()));
    let send_and_leave = async |messages, options: CallOptions| {
        let manager = host.connect(|it| it).await;
        let sender = stub(&manager).with_options(options);
        for _ in 0..messages {
            sender.multicast(wish(1, Wish::Cancelled)).detach();
        }
        manager.shutdown(SECOND).await.expect("confirmed");
        sleep(SECOND).await;
    };
    let for_an_hour = || CallOptions::replace().with_timeout(3600 * SECOND);
    for _ in 0..17 {
        send_and_leave(1000, for_an_hour()).await;
    }
    assert_eq!(relay.outcomes(), [0, 17_000 - LIMIT, 0]);
    assert_eq!(warnings.count("orphan_limit_reached"), 1);
    // Handlers that end free their places.
    sleep(3600 * SECOND).await;
    send_and_leave(1000, for_an_hour()).await;
    assert_eq!(relay.outcomes(), [0, 17_000, 0]);
}
