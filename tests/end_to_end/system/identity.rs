//! Node id and cluster name checks between members and clients.

use std::time::Duration;

use gorums_runtime::{Manager, NodeId, RunningSystem, System, SystemBuilder, testing};
use tests::member::{Member, register};
use tests::register::ReadRequest;
use tests::register::register_gorums::RegisterNode;
use tests::{on_both, settle, soon};
use tokio::time::Instant;
use tonic::Code;

use crate::wire::raw_client::RawClient;

/// A member that listens on a free port of the loopback interface.
async fn serve(builder: SystemBuilder) -> (System, RunningSystem) {
    let system = builder.listen("127.0.0.1:0").bind().await;
    let system = system.expect("a free port");
    let running = system.serve(Member::server(&system)).expect("it serves");
    (system, running)
}

fn address(system: &System) -> String {
    system.address().expect("it listens").to_string()
}

/// An address with no listener.
const NOWHERE: &str = "127.0.0.1:1";

#[tokio::test]
async fn plain_client_is_not_a_member_but_verifies_node_ids() {
    on_both(async |transport| {
        let (system, _running) = serve(System::builder(1, [(1, NOWHERE)])).await;
        let client = async |id| {
            let builder = Manager::builder().transport(transport);
            let manager = builder
                .node(NodeId::new(id), address(&system))
                .connect_lazy();
            let manager = manager.await.expect("an address");
            let register = tests::register::register_gorums::RegisterConfiguration::new(
                manager.configuration(),
            );
            let node = register.nodes().next().expect("a node");
            node.read_no_qc(ReadRequest {}).await
        };
        let reply = client(1).await.expect("it is node 1");
        assert_eq!((reply.value.as_str(), reply.timestamp), ("a client", 1));
        let error = client(2).await.expect_err("it is not node 2");
        assert_eq!(error.code(), Code::FailedPrecondition);
        let text = error.status().message();
        assert!(
            text.contains("node 1 answers at the address of node 2"),
            "{text}"
        );
    })
    .await;
}

#[tokio::test]
async fn tonic_client_on_a_node_channel_sends_and_verifies_ids() {
    on_both(async |transport| {
        let (second, _running) =
            serve(System::builder(2, [(1, "127.0.0.1:2"), (2, NOWHERE)])).await;
        let members = [(1, NOWHERE.to_string()), (2, address(&second))];
        let builder = System::builder(1, members).manager(|manager| manager.transport(transport));
        let (system, _running) = serve(builder).await;
        let node = register(&system).node(NodeId::new(2)).expect("a member");
        let reply = node.client().read_no_qc(ReadRequest {}).await;
        let reply = reply.expect("it is node 2").into_inner();
        assert_eq!((reply.value.as_str(), reply.timestamp), ("1", 2));

        // This manager opens no node stream, whose refusal could close the call's connection first.
        let builder = Manager::builder().transport(transport);
        let manager = builder
            .node(NodeId::new(3), address(&second))
            .connect_lazy()
            .await;
        let node = manager.expect("an address").nodes().next().expect("a node");
        let refused = RegisterNode::new(node)
            .client()
            .read_no_qc(ReadRequest {})
            .await;
        let error = refused.expect_err("it is not node 3");
        assert_eq!(error.code(), Code::FailedPrecondition, "{error}");
        let text = error.message();
        assert!(
            text.contains("node 2 answers at the address of node 3"),
            "{text}"
        );
    })
    .await;
}

#[tokio::test]
async fn wrong_member_at_an_address_is_rejected_with_both_ids() {
    on_both(async |transport| {
        let (third, _running) = serve(System::builder(3, [(3, NOWHERE)])).await;
        let members = [(1, NOWHERE.to_string()), (2, address(&third))];
        let builder = System::builder(1, members);
        let builder = builder.manager(|manager| manager.transport(transport));
        let (system, _running) = serve(builder).await;
        let node = register(&system).node(NodeId::new(2)).expect("a member");
        let error = node.read_no_qc(ReadRequest {}).await;
        let error = error.expect_err("it is another node");
        assert_eq!(error.code(), Code::FailedPrecondition);
        let text = error.status().message();
        assert!(
            text.contains("node 3 answers at the address of node 2"),
            "{text}"
        );
        let second = &system.connectivity().nodes()[1];
        assert!(!second.is_connected);
    })
    .await;
}

#[tokio::test]
async fn members_of_another_cluster_are_refused_in_both_directions() {
    on_both(async |transport| {
        let (other, _running) = serve(System::builder(2, [(2, NOWHERE)]).cluster("test")).await;
        let call = async |cluster: Option<&str>| {
            let members = [(1, NOWHERE.to_string()), (2, address(&other))];
            let builder = System::builder(1, members);
            let builder = builder.manager(|manager| manager.transport(transport));
            let builder = match cluster {
                Some(name) => builder.cluster(name),
                None => builder,
            };
            let (system, _running) = serve(builder).await;
            let node = register(&system).node(NodeId::new(2)).expect("a member");
            node.read_no_qc(ReadRequest {}).await
        };
        call(Some("test")).await.expect("it is the same");
        let error = call(None).await.expect_err("it has no name");
        assert_eq!(error.code(), Code::FailedPrecondition);

        let error = call(Some("prod")).await.expect_err("it is another one");
        assert_eq!(error.code(), Code::FailedPrecondition);
        let text = error.status().message();
        assert!(
            text.contains("\"test\"") && text.contains("\"prod\""),
            "{text}"
        );
    })
    .await;
}

#[tokio::test]
async fn newer_process_supersedes_the_older_with_the_same_id() {
    let (first, _running) = serve(System::builder(1, [(1, NOWHERE), (2, "127.0.0.1:2")])).await;
    let members = [(1, address(&first)), (2, NOWHERE.to_string())];
    let claimant = async || {
        let (system, running) = serve(System::builder(2, members.clone())).await;
        let connected = system.connectivity();
        let up = connected.wait_until(|ids| ids.contains(&NodeId::new(1)));
        soon("a connection", up).await.expect("it runs");
        (system, running)
    };
    let (old, _old_running) = claimant().await;
    let node = register(&old).node(NodeId::new(1)).expect("a member");
    let reply = node.read_no_qc(ReadRequest {}).await.expect("a reply");
    assert_eq!(reply.value, "2");
    let connectivity = old.connectivity();
    let (new, new_running) = claimant().await;
    // The older process retries but does not get the id back.
    let is_rejected = async {
        while !connectivity.nodes()[0]
            .last_failure
            .as_ref()
            .is_some_and(|status| status.message().contains("the newer one at 127.0.0.1:"))
        {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    soon("the refusal of the older process", is_rejected).await;
    let node = register(&new).node(NodeId::new(1)).expect("a member");
    let reply = node.read_no_qc(ReadRequest {}).await.expect("a reply");
    assert_eq!(reply.value, "2");
    let failure = new.connectivity().nodes()[0].last_failure.clone();
    assert!(failure.is_none(), "{failure:?}");
    new_running.stop().await.expect("it stops");
    let back = connectivity.wait_until(|ids| ids.contains(&NodeId::new(1)));
    soon("the older process", back).await.expect("it runs");
}

/// Go members send no client id and immediately reopen a stream on the same connection.
#[tokio::test(start_paused = true)]
async fn superseded_anonymous_process_is_rejected_with_a_delay() {
    const TWO: [(&str, &str); 1] = [("gorums-node-id", "2")];
    let systems = testing::systems(2, Member::server)
        .await
        .expect("they start");
    systems.kill(NodeId::new(2));
    let process = async || {
        let manager = systems.client(NodeId::new(100)).connect_lazy().await;
        manager.expect("valid options")
    };
    let managers = [process().await, process().await];
    let [older, newer] = managers.each_ref().map(|manager| {
        let nodes = manager.configuration();
        nodes.nodes().next().expect("a node").clone()
    });
    let first = RawClient::open_to(&older, &TWO).await.expect("a stream");
    // Without addresses, only the times of their connections tell the processes apart.
    settle().await;
    let mut stays = RawClient::open_to(&newer, &TWO).await.expect("a stream");
    let ended = first.end().await.expect_err("a newer process has the id");
    assert_eq!(ended.code(), Code::Aborted);
    let start = Instant::now();
    for _ in 0..6 {
        let refused = RawClient::open_to(&older, &TWO).await;
        let refused = refused.expect_err("a newer process has the id");
        assert_eq!(refused.code(), Code::AlreadyExists);
    }
    let took = start.elapsed();
    assert!(took > Duration::from_millis(500), "{took:?}");
    assert!(stays.is_silent_for(Duration::from_millis(1)).await);
    drop(stays);
    let back = async { while RawClient::open_to(&older, &TWO).await.is_err() {} };
    soon("the older process", back).await;
}
