//! Nodes that are removed, restarted or replaced while the client still has messages or connections
//! for them.

use futures::{FutureExt, StreamExt};
use gorums_runtime::calls::MulticastCall;
use gorums_runtime::codegen::Caller;
use gorums_runtime::{Manager, Multicast, NodeId, System, Transport};
use tests::member::Member;
use tests::network::Network;
use tests::register::ReadRequest;
use tests::register::register_gorums::RegisterNode;
use tests::register::register_gorums::methods::Write;
use tests::replica::Cluster;
use tests::spec::state;
use tests::{SECOND, on_both, settle};
use tokio::time::sleep;
use tonic::metadata::MetadataMap;

fn multicast(manager: &Manager) -> Multicast {
    let caller = Caller::new(manager.configuration(), ());
    MulticastCall::<Write>::new(&caller, state("value", 1)).start()
}

#[tokio::test(start_paused = true)]
async fn removing_a_node_reports_its_queued_and_unconfirmed_messages() {
    on_both(async |transport| {
        for is_sent in [false, true] {
            let cluster = Cluster::answering(transport, 1);
            let manager = cluster.network.manager(1).connect().await.unwrap();
            let mut errors = manager.node_errors();
            // The node must not confirm the message.
            cluster.network.hang(1);
            if is_sent {
                multicast(&manager).await.unwrap();
            } else {
                multicast(&manager).detach();
            }
            manager.remove_node(Network::id(1)).unwrap();
            settle().await;
            let error = errors.next().now_or_never().flatten().expect("a report");
            assert!(
                error.to_string().contains("the node was removed"),
                "{error}"
            );
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn shutdown_counts_a_detached_message_that_cannot_be_sent() {
    let network = Network::new(Transport::NodeStream);
    let manager = network.manager(1).connect_lazy().await.unwrap();
    multicast(&manager).detach();
    assert_eq!(manager.shutdown(SECOND).await.unwrap_err().one_way(), 1);
}

#[tokio::test(start_paused = true)]
async fn connection_that_closed_before_its_first_use_is_replaced() {
    on_both(async |transport| {
        let cluster = Cluster::answering(transport, 1);
        let network = cluster.network.clone();
        let builder = cluster.network.manager(1).connector(move |address| {
            let network = network.clone();
            sleep(SECOND).then(move |()| network.connect(address))
        });
        // With pings, calls use tonic's channel, which leaves the connection of a cancelled call
        // unattended.
        let manager = builder
            .keep_alive(SECOND, SECOND)
            .connect_lazy()
            .await
            .unwrap();
        let node = RegisterNode::new(manager.node(Network::id(1)).unwrap());
        let read = || node.read_no_qc(ReadRequest {});
        read().with_timeout(SECOND / 2).await.unwrap_err();
        sleep(SECOND).await;
        cluster.network.cut(1);
        sleep(SECOND).await;
        read().await.unwrap();
    })
    .await;
}

#[tokio::test]
async fn refused_stream_reveals_that_another_member_has_the_address() {
    let builder = System::builder(1, [(1, "127.0.0.1:1")]).listen("127.0.0.1:0");
    let system = builder.bind().await.unwrap();
    let _running = system.serve(Member::server(&system)).unwrap();
    let mut invalid = MetadataMap::new();
    invalid.insert("gorums-node-id", "invalid".parse().unwrap());
    let builder = Manager::builder().metadata(invalid);
    let builder = builder.node(NodeId::new(2), system.address().unwrap().to_string());
    let manager = builder.connect_lazy().await.unwrap();
    let node = RegisterNode::new(manager.node(NodeId::new(2)).unwrap());
    let error = node.read_no_qc(ReadRequest {}).await.unwrap_err();
    assert!(
        error
            .to_string()
            .contains("node 1 answers at the address of node 2"),
        "{error}"
    );
}
