//! Clients learn that the requests refused at a system's connection limit were not handled.

use std::future::ready;

use futures::future::join_all;
use futures::stream;
use gorums_runtime::{CallOptions, Context, Manager, NodeId, RunningSystem, Server, Transport};
use hyper_util::rt::TokioIo;
use tests::courier::{Host, MIB, parcel};
use tests::faulty::{FaultyNetwork, list};
use tests::generated::courier::courier_gorums::{
    CourierNode, CourierReplica, CourierReplicaServer,
};
use tests::generated::courier::{Parcel, Task};
use tests::numbered::numbered_gorums::NumberedConfiguration;
use tests::numbered_replica::request;
use tests::{MS, SECOND, on_both, sample};
use tokio::time::sleep;
use tonic::transport::Endpoint;
use tonic::{Code, Status, Streaming};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;
use tower::service_fn;

/// A member whose only connection is taken.
struct FullSystem {
    network: FaultyNetwork,
    _running: RunningSystem,
    _occupant: Manager,
}

impl FullSystem {
    async fn start(uses_tls: bool) -> Self {
        let network = FaultyNetwork::new(uses_tls);
        network.delay(0, 1, 10 * MS);
        let limited = |_: &_, router| Server::new(router).max_connections(1);
        let (_, running) = network.start(1, list(1), limited).await;

        let occupant = network.client(1).await;
        courier(&occupant)
            .call(Parcel::default())
            .await
            .expect("it is the first");
        Self {
            network,
            _running: running,
            _occupant: occupant,
        }
    }

    async fn client(&self, transport: Transport) -> Manager {
        let builder = Manager::builder().nodes(list(1)).transport(transport);
        self.network.client_with(builder).await
    }
}

fn courier(manager: &Manager) -> CourierNode {
    CourierNode::new(manager.node(NodeId::new(1)).expect("a node"))
}

#[tokio::test(start_paused = true)]
async fn refused_call_of_any_type_is_unhandled() {
    on_both(async |transport| {
        let system = FullSystem::start(false).await;
        let client = system.client(transport).await;
        let node = courier(&client);
        let lane = node.with_options(CallOptions::replace().with_lane("bulk"));
        let all = NumberedConfiguration::new(client.configuration());

        // The pauses outlast the back-off, so that each request is sent.
        for (node, bytes) in [(&node, 10), (&node, 3 * MIB), (&lane, 10)] {
            let error = node.call(parcel(Task::Answer, bytes)).await.unwrap_err();
            assert_eq!(error.code(), Code::Unavailable);
            assert!(error.to_string().contains("max_connections"), "{error}");
            assert!(!error.may_be_handled(), "{bytes} bytes: {error}");
            sleep(3 * SECOND).await;
        }

        let error = all.aggregate(request(1)).majority().await.unwrap_err();
        assert!(!error.may_be_handled(), "{error}");
        sleep(3 * SECOND).await;

        let error = all
            .watch(request(2))
            .until_first_reply()
            .first()
            .await
            .unwrap_err();
        assert!(!error.may_be_handled(), "{error}");

        let error = node
            .upload(stream::iter([Parcel::default()]))
            .await
            .unwrap_err();
        assert!(!error.may_be_handled(), "{error}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn calls_of_clients_that_displace_each_other_are_unhandled() {
    let setups = [
        (false, Transport::NodeStream),
        (false, Transport::Grpc),
        (true, Transport::NodeStream),
        (true, Transport::Grpc),
    ];
    for (uses_tls, transport) in sample(setups, 3) {
        println!("TLS: {uses_tls}, {transport:?}");
        let system = FullSystem::start(uses_tls).await;
        let crowd = (0..30).map(async |seed| {
            let mut rng = fastrand::Rng::with_seed(seed);
            let node = courier(&system.client(transport).await);
            for _ in 0..50 {
                sleep(rng.u32(..40) * MS).await;
                let error = node.call(Parcel::default()).await.unwrap_err();
                assert!(!error.may_be_handled(), "{error}");
            }
        });
        join_all(crowd).await;
    }
}

#[tokio::test(start_paused = true)]
async fn refused_one_way_message_fails_or_counts_as_lost() {
    on_both(async |transport| {
        let system = FullSystem::start(false).await;
        let client = system.client(transport).await;
        let node = courier(&client);
        let all = NumberedConfiguration::new(client.configuration());

        let mut rng = fastrand::Rng::with_seed(1);
        let mut sent = 0;
        for number in 0..200 {
            let message = parcel(Task::Answer, 1 << rng.u8(..21));
            let is_sent = match rng.u8(..4) {
                0 => node.post(message).await.is_ok(),
                1 => all.multicast(request(number)).await.is_ok(),
                2 => all.multicast_stream(request(number)).await.is_ok(),
                _ => {
                    node.post(message).detach();
                    true
                }
            };
            sent += u64::from(is_sent);
            sleep(rng.u32(..2) * rng.u32(..3000) * MS).await;
        }

        sleep(SECOND).await;
        assert_eq!(node.as_node().lost_messages(), sent);
    })
    .await;
}

/// A replica that fails each call with the status of another one.
struct Relay(Status);

impl CourierReplica for Relay {
    async fn call(&self, _: &Context, _: Parcel) -> Result<Parcel, Status> {
        Err(self.0.clone())
    }

    async fn post(&self, _: &Context, _: Parcel) {}

    async fn upload(&self, _: &Context, _: Streaming<Parcel>) -> Result<Parcel, Status> {
        Err(self.0.clone())
    }
}

#[tokio::test(start_paused = true)]
async fn handler_that_passes_on_a_refusal_counts_as_handled() {
    let system = FullSystem::start(false).await;
    let mut refusals = Vec::new();
    for transport in [Transport::NodeStream, Transport::Grpc] {
        let node = courier(&system.client(transport).await);
        refusals.push(
            node.call(Parcel::default())
                .await
                .unwrap_err()
                .into_status(),
        );
    }

    // Unlike a manager, tonic keeps all of the response's headers in the status.
    let network = system.network.clone();
    let connector = service_fn(move |_| {
        let socket = network.connect(0, ([10, 0, 0, 1], 4000).into());
        ready(socket.map(TokioIo::new))
    });
    let endpoint = Endpoint::from_static("http://10.0.0.1:4000");
    let mut tonic_client = HealthClient::new(endpoint.connect_with_connector_lazy(connector));
    refusals.push(
        tonic_client
            .check(HealthCheckRequest::default())
            .await
            .unwrap_err(),
    );

    for refusal in refusals {
        let host = Host::start(Server::new(CourierReplicaServer::new(Relay(refusal))));
        on_both(async |transport| {
            let (_manager, node) = host.client(|builder| builder.transport(transport)).await;
            let of_call = node.call(Parcel::default()).await.unwrap_err();
            let of_upload = node.upload(stream::empty()).await.unwrap_err();
            for error in [of_call, of_upload] {
                assert!(error.to_string().contains("max_connections"), "{error}");
                assert!(error.may_be_handled(), "{error}");
            }
        })
        .await;
    }
}
