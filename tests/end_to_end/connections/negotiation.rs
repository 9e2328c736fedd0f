//! How the two ends choose the carrier of a node stream.

use std::future::ready;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use gorums_runtime::server::{Clients, Router};
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{Carrier, Manager, ManagerBuilder, NodeId, Server, Transport};
use tests::authority::Authority;
use tests::courier::{Courier, MIB};
use tests::generated::courier::Parcel;
use tests::generated::courier::courier_gorums::CourierNode;
use tests::network::Network;
use tests::{MS, SECOND};
use tokio::time::{Instant, sleep};
use tonic::Code;
use tonic::transport::ServerTlsConfig;

const SERVER: NodeId = NodeId::new(1);
const ROUND_TRIP: Duration = Duration::from_millis(100);

type ClientOption = fn(ManagerBuilder) -> ManagerBuilder;

/// An address whose server can be replaced.
#[derive(Clone)]
struct Address {
    servers: Arc<Mutex<Servers>>,
    connections: Arc<AtomicUsize>,
}

impl Address {
    fn new(server: Server) -> Self {
        Self {
            servers: Arc::new(Mutex::new(Servers::start([(server, Link::new())]))),
            connections: Arc::default(),
        }
    }

    /// Sends new connections to `server`, and returns the previous server.
    fn replace(&self, server: Server) -> Servers {
        let next = Servers::start([(server, Link::new())]);
        std::mem::replace(&mut self.servers.lock().expect("no panic"), next)
    }

    fn client(&self) -> ManagerBuilder {
        let address = self.clone();
        let builder = Manager::builder().node(SERVER, "10.0.0.1:4000");
        builder.connector(move |_| {
            address.connections.fetch_add(1, Ordering::SeqCst);
            let link = Link::new().with_delay(ROUND_TRIP / 2).with_random_splits(1);
            let servers = address.servers.lock().expect("no panic");
            ready(servers.connect(SERVER, &link))
        })
    }

    fn connections(&self) -> usize {
        self.connections.load(Ordering::SeqCst)
    }
}

fn server() -> Server {
    Server::new(Courier::default().router())
}

/// Makes a call, and returns its carrier.
async fn call(manager: &Manager) -> Option<Carrier> {
    let node = manager.node(SERVER).expect("a node");
    let call = CourierNode::new(node.clone()).call(Parcel::default());
    call.await.expect("a reply");
    node.carrier()
}

/// Returns the carrier of a manager's calls, which must share one connection, whether the manager
/// is lazy or not.
async fn carrier(
    server: impl Fn() -> Server,
    client: impl Fn(ManagerBuilder) -> ManagerBuilder,
) -> Option<Carrier> {
    let mut carriers = Vec::new();
    for is_lazy in [false, true] {
        let address = Address::new(server());
        let builder = client(address.client());
        let manager = match is_lazy {
            true => builder.connect_lazy().await,
            false => builder.connect().await,
        };
        let manager = manager.expect("the server is up");

        // This outlasts the server's handshake timeout.
        sleep(60 * SECOND).await;
        carriers.push(call(&manager).await);
        assert_eq!(address.connections(), 1);
    }

    assert_eq!(carriers[0], carriers[1]);
    carriers[0]
}

#[tokio::test(start_paused = true)]
async fn streams_are_direct_unless_an_option_needs_http2() {
    let servers: [(fn() -> Server, _); 6] = [
        (server, Carrier::Direct),
        (|| server().without_keep_alive(), Carrier::Direct),
        (|| server().window_size(MIB), Carrier::Direct),
        (|| server().max_connections(1), Carrier::Direct),
        (|| server().without_direct_streams(), Carrier::Http2),
        (|| server().configure(|server| server), Carrier::Http2),
    ];
    for (index, (server, expected)) in servers.into_iter().enumerate() {
        let carrier = carrier(server, |client| client).await;
        assert_eq!(carrier, Some(expected), "server {index}");
    }

    let clients: [(ClientOption, _); 6] = [
        (ManagerBuilder::keep_connected, Carrier::Direct),
        (|client| client.keep_alive(SECOND, SECOND), Carrier::Direct),
        (ManagerBuilder::without_direct_streams, Carrier::Http2),
        (ManagerBuilder::legacy_protocol, Carrier::Http2),
        (|client| client.window_size(MIB), Carrier::Http2),
        (|client| client.endpoint(|_, same| same), Carrier::Http2),
    ];
    for (index, (client, expected)) in clients.into_iter().enumerate() {
        let carrier = carrier(server, client).await;
        assert_eq!(carrier, Some(expected), "client {index}");
    }
}

#[tokio::test(start_paused = true)]
async fn plain_grpc_makes_no_offer() {
    let plain = |client: ManagerBuilder| client.transport(Transport::Grpc);
    assert_eq!(carrier(server, plain).await, None);
}

#[tokio::test(start_paused = true)]
async fn tonic_server_gets_http2_on_the_first_connection() {
    let network = Network::new(Transport::NodeStream);
    network.serve_with_tonic(1, Courier::default().router());

    let manager = network.manager(1).connect().await.expect("it is up");
    assert_eq!(call(&manager).await, Some(Carrier::Http2));
    assert_eq!(network.connections(), 1);
}

#[tokio::test(start_paused = true)]
async fn refused_streams_share_a_connection_that_has_stayed_http2() {
    let network = Network::new(Transport::NodeStream);
    network.serve_with_tonic(1, Router::new());
    let manager = network.manager(1).connect_lazy().await.expect("valid");
    let node = CourierNode::new(manager.node(SERVER).expect("a node"));

    for _ in 0..3 {
        let error = node.call(Parcel::default()).await.expect_err("no service");
        assert_eq!(error.code(), Code::Unimplemented);
        sleep(5 * SECOND).await;
    }
    assert_eq!(network.connections(), 1);
}

#[tokio::test(start_paused = true)]
async fn each_connection_chooses_its_carrier_anew() {
    for is_killed in [false, true] {
        let address = Address::new(server());
        let manager = address.client().connect().await.expect("it is up");

        for (index, carrier) in [Carrier::Http2, Carrier::Http2, Carrier::Direct]
            .into_iter()
            .enumerate()
        {
            call(&manager).await;
            let previous = address.replace(match carrier {
                Carrier::Http2 => server().without_direct_streams(),
                _ => server(),
            });
            match is_killed {
                true => previous.kill(SERVER),
                false => previous.shutdown(SERVER).await.expect("a clean shutdown"),
            }
            sleep(SECOND).await;

            assert_eq!(call(&manager).await, Some(carrier));
            assert_eq!(address.connections(), index + 2);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn first_call_takes_one_more_round_trip_only_if_it_is_direct() {
    let round_trips = async |server, offers: bool| {
        let mut client = Address::new(server).client();
        if !offers {
            client = client.without_direct_streams();
        }

        let start = Instant::now();
        call(&client.connect().await.expect("it is up")).await;
        start.elapsed().div_duration_f64(ROUND_TRIP).round()
    };

    let without_offer = round_trips(server(), false).await;
    let declined = round_trips(server().without_direct_streams(), true).await;
    assert_eq!(declined, without_offer);
    assert!(round_trips(server(), true).await <= without_offer + 1.0);
}

#[tokio::test(start_paused = true)]
async fn limits_of_configure_reach_a_client_that_offers() {
    let aging = server().configure(|server| server.max_connection_age(10 * SECOND));
    let address = Address::new(aging);
    let manager = address.client().connect().await.expect("it is up");

    let start = Instant::now();
    while start.elapsed() < 35 * SECOND {
        call(&manager).await;
        sleep(100 * MS).await;
    }
    assert_eq!(address.connections(), 4);
}

#[tokio::test(start_paused = true)]
async fn server_with_tonics_own_tls_serves_no_plaintext_stream() {
    let tls = ServerTlsConfig::new().identity(Authority::new().identity("10.0.0.1"));
    let encrypted = server().configure(|server| server.tls_config(tls).expect("a certificate"));

    let connected = Address::new(encrypted).client().connect().await;
    let error = connected.expect_err("the server requires TLS");
    assert!(error.to_string().contains("TLS"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn status_names_the_carrier() {
    for (server, name) in [
        (server(), " direct "),
        (server().without_direct_streams(), " HTTP/2 "),
    ] {
        let manager = Address::new(server).client().connect_lazy().await;
        let manager = manager.expect("valid");
        assert_eq!(manager.status().nodes[0].carrier, None);

        call(&manager).await;
        let table = manager.status().to_string();
        assert!(table.contains(name), "{table}");
    }
}

#[tokio::test(start_paused = true)]
async fn no_server_can_call_a_client_whose_connect_fails() {
    let network = Network::new(Transport::NodeStream);
    let clients = Clients::new();
    network.serve_with(1, server().clients(clients.clone()));
    network.silence(2);

    let builder = network.manager(2).serve(Courier::default().router());
    let connecting = tokio::spawn(builder.connect());
    while !connecting.is_finished() {
        assert_eq!(clients.configuration().nodes().count(), 0);
        sleep(100 * MS).await;
    }
    assert!(connecting.await.expect("no panic").is_err());
}

#[tokio::test(start_paused = true)]
async fn connect_dials_again_if_another_node_outlasts_the_handshake_timeout() {
    let network = Network::new(Transport::NodeStream);
    network.serve_with(1, server());
    network.serve_with(2, server());

    let builder = network.manager(2).connect_timeout(60 * SECOND);
    let builder = builder.connector(move |address| {
        let network = network.clone();
        async move {
            if address.to_string() == Network::address(2) {
                sleep(2 * Server::DEFAULT_HANDSHAKE_TIMEOUT).await;
            }
            network.connect(address).await
        }
    });

    let manager = builder.connect().await.expect("both are up");
    assert_eq!(call(&manager).await, Some(Carrier::Direct));
}
