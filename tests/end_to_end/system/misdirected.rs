//! Requests that reach another member than their own, as when an IP address is reused.

use std::future::ready;
use std::io;
use std::net::SocketAddr;

use futures::future::join_all;
use futures::{StreamExt, stream};
use gorums_runtime::errors::NodeError;
use gorums_runtime::testing::{self, Systems};
use gorums_runtime::{Manager, ManagerBuilder, NodeId, Transport};
use tests::courier::{Courier, MIB, parcel};
use tests::generated::courier::Task;
use tests::generated::courier::courier_gorums::{CourierNode, CourierReplicaServer};
use tests::numbered::Wish;
use tests::numbered::numbered_gorums::{NumberedConfiguration, NumberedNode};
use tests::numbered_replica::{Cluster, request, wish};
use tests::{MS, SECOND, on_both};
use tokio::sync::watch;
use tokio::time::sleep;
use tonic::Code;
use tonic::metadata::MetadataMap;

const ONE: NodeId = NodeId::new(1);
const TWO: NodeId = NodeId::new(2);
const THREE: NodeId = NodeId::new(3);
const CLIENT: NodeId = NodeId::new(100);

/// A name of member 2 that resolves to the address of member 3.
const STALE_NAME: &str = "two.test:4000";

/// Three members, of which member 2 is down.
struct Members {
    transport: Transport,
    systems: Systems,
    numbered: Cluster,
    courier: Courier,
}

impl Members {
    async fn start(transport: Transport) -> Self {
        let numbered = Cluster::start(0);
        let courier = Courier::default();
        courier.gate.open();
        let router = numbered
            .router(3)
            .add_replica(CourierReplicaServer::new(courier.clone()));

        let systems = testing::systems_with(
            3,
            move |_, builder| builder.manager(|manager| manager.transport(transport)),
            move |_| router.clone(),
        );
        let systems = systems.await.unwrap();
        systems.kill(TWO);
        systems.slow(CLIENT, THREE, 20 * MS);

        Self {
            transport,
            systems,
            numbered,
            courier,
        }
    }

    fn address(&self, id: NodeId) -> SocketAddr {
        let node = self.systems.system(ONE).manager().node(id).unwrap();
        node.socket_address().unwrap()
    }

    /// Returns a client whose only node is 2, under its stale name.
    async fn client(&self, configure: impl FnOnce(ManagerBuilder) -> ManagerBuilder) -> Manager {
        let builder = self.systems.client(CLIENT).transport(self.transport);
        let address = self.address(THREE);
        let builder = builder.resolver(move |_| ready(io::Result::Ok(vec![address])));
        let manager = configure(builder).connect_lazy().await.unwrap();
        manager.set_nodes([(TWO, STALE_NAME)]).unwrap();
        manager
    }

    async fn assert_no_handler_ran(&mut self) {
        sleep(SECOND).await;
        assert_eq!(self.numbered.past_events(), []);
        assert_eq!(self.courier.started(), 0);
    }
}

#[track_caller]
fn assert_refused(error: &NodeError) {
    assert_eq!(error.code(), Code::FailedPrecondition, "{error}");
    assert_eq!(
        error.status().message(),
        "node 3 answers at the address of node 2; correct the address of node 2"
    );
    assert!(!error.may_be_handled(), "{error}");
}

#[tokio::test(start_paused = true)]
async fn two_way_calls_are_refused_as_unhandled() {
    // Pings make unary calls use tonic's channel.
    let options: [fn(ManagerBuilder) -> ManagerBuilder; 2] = [
        |builder| builder,
        |builder| builder.keep_alive(SECOND, SECOND),
    ];

    on_both(async |transport| {
        let mut members = Members::start(transport).await;
        for configure in options {
            // Each call has a new client, so that no back-off keeps its request from being sent.
            for bytes in [0, 3 * MIB] {
                let request = parcel(Task::Answer, bytes);

                let client = members.client(configure).await;
                let node = CourierNode::new(client.node(TWO).unwrap());
                assert_refused(&node.call(request.clone()).await.unwrap_err());

                let client = members.client(configure).await;
                let node = CourierNode::new(client.node(TWO).unwrap());
                assert_refused(&node.upload(stream::iter([request])).await.unwrap_err());
            }

            let client = members.client(configure).await;
            let nodes = NumberedConfiguration::new(client.configuration());
            let error = nodes.aggregate(request(1)).all().await.unwrap_err();
            assert_refused(&error.errors()[0]);

            let client = members.client(configure).await;
            let nodes = NumberedConfiguration::new(client.configuration());
            let error = nodes
                .watch(request(2))
                .until_first_reply()
                .all()
                .await
                .unwrap_err();
            assert_refused(&error.errors()[0]);
        }
        members.assert_no_handler_ran().await;
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn overlapping_calls_reach_no_handler_until_the_name_is_corrected() {
    on_both(async |transport| {
        let mut members = Members::start(transport).await;
        let (dns, record) = watch::channel(members.address(THREE));
        let resolve = move |_| ready(io::Result::Ok(vec![*record.borrow()]));
        let client = members.client(|builder| builder.resolver(resolve)).await;
        let node = NumberedNode::new(client.node(TWO).unwrap());

        let calls = (0..100).map(async |number| {
            sleep(5 * number * MS).await;
            let error = node.call(request(1)).await.unwrap_err();
            // Over plain gRPC, the first refusal closes the connection of the other calls.
            if transport == Transport::NodeStream {
                assert_refused(&error);
            }
        });
        join_all(calls).await;
        members.assert_no_handler_ran().await;

        members.systems.start(TWO).await.unwrap();
        dns.send_replace(members.address(TWO));
        sleep(10 * SECOND).await;
        node.call(request(2)).await.unwrap();
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn busy_client_stays_with_the_right_one_of_two_addresses() {
    let members = Members::start(Transport::Grpc).await;
    members.systems.start(TWO).await.unwrap();
    for (id, delay) in [(THREE, 6 * MS), (TWO, 3 * MS)] {
        members.systems.slow(CLIENT, id, delay);
        members.systems.slow(id, CLIENT, delay);
    }

    let addresses = [THREE, TWO].map(|id| members.address(id));
    let resolve = move |_| ready(io::Result::Ok(addresses.to_vec()));
    let client = members.client(|builder| builder.resolver(resolve)).await;
    let node = NumberedNode::new(client.node(TWO).unwrap());

    let mut calls = Vec::new();
    for number in 0..200 {
        calls.push(node.call(request(number)).start());
        sleep(2 * MS).await;
    }
    for call in calls.split_off(100) {
        call.await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn one_way_messages_are_refused_and_reported() {
    on_both(async |transport| {
        let mut members = Members::start(transport).await;
        for is_streamed in [false, true] {
            let client = members.client(|builder| builder).await;
            let mut errors = client.node_errors();
            let nodes = NumberedConfiguration::new(client.configuration());
            let sent = match is_streamed {
                true => nodes.multicast_stream(request(1)).await,
                false => nodes.multicast(request(2)).await,
            };
            members.assert_no_handler_ran().await;

            // A direct stream is refused before it sends a message, so the sender gets the error.
            let is_direct = transport == Transport::NodeStream && tests::has_direct_streams();
            assert_eq!(sent.is_err(), is_direct);
            let lost_messages = client.node(TWO).unwrap().lost_messages();
            assert_eq!(lost_messages, u64::from(!is_direct));

            let error = errors.next().await.unwrap();
            assert_eq!(error.code(), Code::FailedPrecondition, "{error}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn tonic_client_is_refused_at_the_former_address_of_its_node() {
    on_both(async |transport| {
        let mut members = Members::start(transport).await;
        let client = members.client(|builder| builder).await;
        let mut tonic_client = NumberedNode::new(client.node(TWO).unwrap()).client();
        client.set_address(TWO, "moved.test:4000").unwrap();

        let status = tonic_client.call(request(1)).await.unwrap_err();
        assert_eq!(status.code(), Code::FailedPrecondition, "{status}");
        members.assert_no_handler_ran().await;
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn stray_stream_does_not_replace_the_healthy_stream_of_its_member() {
    let members = Members::start(Transport::NodeStream).await;
    let system = members.systems.system(ONE);
    let node = NumberedNode::new(system.manager().node(THREE).unwrap());
    let call = tokio::spawn(async move { node.call(wish(1, Wish::Wait)).await });
    sleep(SECOND).await;

    let address = members.address(THREE).to_string();
    let list = [(TWO, &address), (THREE, &address)];
    system.set_untrusted_members(list).unwrap();
    sleep(10 * SECOND).await;

    members.numbered.gate.open();
    call.await.unwrap().unwrap();
}

#[tokio::test(start_paused = true)]
async fn recipient_that_a_handler_has_forwarded_is_ignored() {
    on_both(async |transport| {
        let members = Members::start(transport).await;
        // In the second case, a proxy has given both requests the same authority.
        for recipient in ["1@one.test:4000", "5@two.test:4000"] {
            let mut forwarded = MetadataMap::new();
            forwarded.insert("gorums-node-id", 5.into());
            forwarded.insert("gorums-recipient", recipient.parse().unwrap());

            // A node with a derived id sends no recipient of its own.
            let client = members.client(|builder| builder.metadata(forwarded)).await;
            client.remove_node(TWO).unwrap();
            let node = NumberedNode::new(client.add_address(STALE_NAME).await.unwrap());
            node.call(request(1)).await.unwrap();
        }
    })
    .await;
}
