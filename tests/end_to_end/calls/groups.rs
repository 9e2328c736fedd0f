//! Several groups of one service behind one server.

use futures::stream;
use gorums_runtime::server::{Groups, Router};
use gorums_runtime::{CallOptions, Manager, Transport};
use tests::golden::one_way::Entry;
use tests::golden::one_way::one_way_gorums::{OneWayConfiguration, OneWayReplicaServer};
use tests::golden::streaming::Receipt;
use tests::golden::streaming::transfer_gorums::{TransferNode, TransferReplicaServer};
use tests::network::Network;
use tests::on_both;
use tests::transfer::{Replica, chunk};
use tonic::{Code, Request};

/// Serves `groups`, and connects to the server.
async fn connect(transport: Transport, groups: &Groups<Replica>) -> Manager {
    let network = Network::new(transport);
    let services = Router::new()
        .add_replica(TransferReplicaServer::groups(groups))
        .add_replica(OneWayReplicaServer::groups(groups));
    network.serve(1, services);
    network.manager(1).connect().await.expect("it is up")
}

fn node(manager: &Manager, options: CallOptions) -> TransferNode {
    let node = manager.node(Network::id(1)).expect("the node");
    TransferNode::new(node).with_options(options)
}

#[tokio::test(start_paused = true)]
async fn all_call_types_are_routed_to_their_group() {
    on_both(async |transport| {
        let groups = Groups::new();
        let mut receivers = Vec::new();
        for group in [1, u64::MAX] {
            let (replica, events) = Replica::new();
            assert!(groups.insert(group, replica).is_none());
            receivers.push((group, events));
        }
        let manager = connect(transport, &groups).await;
        for (group, events) in &mut receivers {
            let options = CallOptions::replace().group(*group);
            let node = node(&manager, options.clone());
            node.send(chunk("method")).await.expect("a reply");
            let uploaded = node.upload(stream::iter([chunk("piece")])).await;
            assert_eq!(uploaded.expect("a reply").length, 5);
            let log = OneWayConfiguration::new(manager.configuration()).with_options(options);
            let text = "entry".to_owned();
            log.append(Entry { text }).await.expect("it is sent");
            for event in [
                "/streaming.Transfer/Send",
                "piece",
                "the end",
                "entry false",
            ] {
                assert_eq!(events.next().await, event);
            }
        }
        for (group, events) in &mut receivers {
            assert_eq!(events.past(), [""; 0], "group {group}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn groups_can_be_added_and_removed_while_serving() {
    on_both(async |transport| {
        let groups = Groups::new();
        let manager = connect(transport, &groups).await;
        let send = async |options| {
            let sent = node(&manager, options).send(chunk("")).await;
            sent.map_err(|error| error.code())
        };
        let seven = || CallOptions::replace().group(7);
        assert_eq!(send(seven()).await, Err(Code::NotFound));
        groups.insert(7, Replica::new().0);
        assert!(send(seven()).await.is_ok());
        assert_eq!(
            send(CallOptions::replace()).await,
            Err(Code::InvalidArgument)
        );
        assert!(groups.get(7).is_some());
        assert!(groups.remove(7).is_some());
        assert_eq!(send(seven()).await, Err(Code::NotFound));
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn tonic_client_selects_the_group_of_its_handle_or_request() {
    on_both(async |transport| {
        let groups = Groups::new();
        groups.insert(7, Replica::new().0);
        let manager = connect(transport, &groups).await;

        let mut client = node(&manager, CallOptions::inherit().group(7)).client();
        client.send(chunk("")).await.expect("the handle's group");

        let mut client = node(&manager, CallOptions::inherit()).client();
        let status = client.send(chunk("")).await.expect_err("no group");
        assert_eq!(status.code(), Code::InvalidArgument);
        assert!(status.message().contains("gorums-group"), "{status}");

        let mut client = node(&manager, CallOptions::inherit().group(8)).client();
        let mut request = Request::new(Receipt { length: 1 });
        request.metadata_mut().insert("gorums-group", 7.into());
        let mut chunks = client
            .download(request)
            .await
            .expect("a stream")
            .into_inner();
        assert!(chunks.message().await.expect("a chunk").is_some());
    })
    .await;
}
