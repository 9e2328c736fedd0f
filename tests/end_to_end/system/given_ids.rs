//! A client checks the node ids that it was given, and not those that it derived from addresses.

use gorums_runtime::errors::NodeError;
use gorums_runtime::testing::Systems;
use gorums_runtime::{Manager, Node, NodeId, Transport};
use tests::member::members;
use tests::network::Network;
use tests::register::register_gorums::{RegisterConfiguration, RegisterNode};
use tests::register::{ReadRequest, State};
use tests::replica::{Behaviour, Cluster};
use tests::spec::Count;
use tests::{on_both, settle};
use tonic::Code;

const ONE: NodeId = NodeId::new(1);
const TWO: NodeId = NodeId::new(2);
const CLIENT: NodeId = NodeId::new(100);

fn address(systems: &Systems, member: u32) -> String {
    let node = systems.system(ONE).manager().node(member.into());
    node.unwrap().address()
}

/// Returns a manager without nodes that can reach the `systems`.
async fn empty_client(systems: &Systems, transport: Transport) -> Manager {
    let builder = systems.client(CLIENT).transport(transport);
    let manager = builder.connect_lazy().await.unwrap();
    manager.set_nodes([(ONE, ""); 0]).unwrap();
    manager
}

/// Returns the id of the member that answers for `node`.
async fn answering_member(node: &Node) -> Result<i64, NodeError> {
    let reply = RegisterNode::new(node.clone()).read_no_qc(ReadRequest {});
    Ok(reply.await?.timestamp)
}

async fn assert_refused(node: &Node) {
    let error = answering_member(node).await.unwrap_err();
    assert_eq!(error.code(), Code::FailedPrecondition, "{error}");
    assert!(!error.may_be_handled(), "{error}");
}

#[tokio::test(start_paused = true)]
async fn write_to_swapped_ids_fails_and_is_not_stored() {
    on_both(async |transport| {
        let systems = members(transport, 2).await;
        let manager = empty_client(&systems, transport).await;
        let swapped = [(ONE, address(&systems, 2)), (TWO, address(&systems, 1))];
        manager.set_nodes(swapped).unwrap();

        let register = RegisterConfiguration::new(manager.configuration()).with_spec(Count(1));
        let shard = State {
            value: "a shard".to_owned(),
            timestamp: 1,
        };
        let error = register.write(shard).await.unwrap_err();
        assert_eq!(error.errors().len(), 2, "{error}");
        for error in error.errors() {
            assert_eq!(error.code(), Code::FailedPrecondition, "{error}");
        }

        for node in systems.system(ONE).configuration().nodes() {
            let mut client = RegisterNode::new(node.clone()).client();
            let stored = client.read_agreed(ReadRequest {}).await.unwrap();
            assert_eq!(stored.into_inner(), State::default());
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn given_id_is_checked_however_its_node_was_added_or_moved() {
    on_both(async |transport| {
        let systems = members(transport, 2).await;
        let wrong = address(&systems, 2);

        let manager = empty_client(&systems, transport).await;
        assert_refused(&manager.add_node(ONE, &wrong).unwrap()).await;

        let manager = empty_client(&systems, transport).await;
        assert_refused(&manager.ensure_node(ONE, &wrong).unwrap()).await;

        let manager = empty_client(&systems, transport).await;
        manager.set_untrusted_nodes([(ONE, &wrong)]).unwrap();
        assert_refused(&manager.node(ONE).unwrap()).await;

        let manager = empty_client(&systems, transport).await;
        let node = manager.add_node(ONE, &address(&systems, 1)).unwrap();
        manager.set_address(ONE, &wrong).unwrap();
        settle().await;
        assert_refused(&node).await;
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn derived_id_stays_unchecked_when_its_node_moves() {
    on_both(async |transport| {
        let systems = members(transport, 3).await;
        let manager = empty_client(&systems, transport).await;
        let node = manager.add_address(&address(&systems, 1)).await.unwrap();
        assert_eq!(answering_member(&node).await.unwrap(), 1);

        let id = node.id();
        manager.set_address(id, &address(&systems, 2)).unwrap();
        settle().await;
        assert_eq!(answering_member(&node).await.unwrap(), 2);
        manager.ensure_node(id, &address(&systems, 3)).unwrap();
        settle().await;
        assert_eq!(answering_member(&node).await.unwrap(), 3);
        manager.set_nodes([(id, address(&systems, 1))]).unwrap();
        settle().await;
        assert_eq!(answering_member(&node).await.unwrap(), 1);

        // A node that is added with an id is still checked.
        assert_refused(&manager.add_node(TWO, &address(&systems, 3)).unwrap()).await;
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn servers_that_announce_no_id_accept_any_given_id() {
    on_both(async |transport| {
        let cluster = Cluster::answering(transport, 1);
        let services = cluster.services(2, Behaviour::Answer);
        cluster.network.serve_with_tonic(2, services);

        let builder = cluster.network.manager(0);
        let builder = builder.nodes([(7, Network::address(1)), (8, Network::address(2))]);
        let manager = builder.connect().await.unwrap();
        for node in manager.nodes() {
            answering_member(&node).await.unwrap();
        }
    })
    .await;
}
