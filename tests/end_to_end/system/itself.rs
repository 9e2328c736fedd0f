//! Local calls, which a member makes to itself.

use futures::FutureExt;
use gorums_runtime::{NodeId, testing};
use tests::member::{members, register};
use tests::register::ReadRequest;
use tests::replica::{Behaviour, Cluster, Gate};
use tests::spec::state;
use tests::{SECOND, on_both};
use tonic::Code;

#[tokio::test(start_paused = true)]
async fn a_handler_does_not_run_while_its_caller_is_polled() {
    on_both(async |transport| {
        let systems = members(transport, 1).await;
        let node = register(&systems.system(NodeId::new(1)));
        let node = node.nodes().next().expect("itself");
        let mut call = node.write_no_qc(state("new", 1)).into_future();
        assert!((&mut call).now_or_never().is_none());
        let before = node.read_no_qc(ReadRequest {}).into_future().now_or_never();
        assert!(before.is_none());
        assert!(call.await.expect("a reply").new);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn local_call_cancels_its_handler_at_the_deadline() {
    on_both(async |transport| {
        let mut cluster = Cluster::start(transport, []);
        let services = cluster.services(1, Behaviour::AnswerAfter(Gate::closed()));
        let configure = move |_, builder: gorums_runtime::SystemBuilder| {
            builder.manager(|manager| manager.transport(transport))
        };
        let systems = testing::systems_with(1, configure, move |_| services.clone());
        let systems = systems.await.expect("it starts");
        let node = register(&systems.system(NodeId::new(1)));
        let node = node.nodes().next().expect("itself");
        let call = node.read_no_qc(ReadRequest {}).with_timeout(SECOND);
        let error = call.await.expect_err("the gate is closed");
        assert_eq!(error.code(), Code::DeadlineExceeded);
        let cancelled = |event: &_| match event {
            tests::replica::Event::Cancelled { replica } => Some(*replica),
            _ => None,
        };
        cluster.wait_for(&[1], cancelled).await;
    })
    .await;
}

#[tokio::test]
async fn local_calls_are_handled_in_order() {
    let systems = members(Default::default(), 1).await;
    let node = register(&systems.system(NodeId::new(1)));
    let node = node.nodes().next().expect("itself");
    let calls: Vec<_> = (1..=500)
        .map(|timestamp| node.write_no_qc(state("x", timestamp)).into_future())
        .collect();
    for outcome in futures::future::join_all(calls).await {
        // Each write is newer than the one before.
        assert!(outcome.expect("a reply").new);
    }
}

#[tokio::test]
async fn concurrent_quorum_calls_that_include_the_local_node_succeed() {
    let systems = members(Default::default(), 3).await;
    let register = register(&systems.system(NodeId::new(1)));
    for _ in 0..500 {
        let [a, b, c] = [(); 3].map(|()| register.read(ReadRequest {}).into_future());
        let (a, b, c) = tokio::join!(a, b, c);
        assert!(a.is_ok() && b.is_ok() && c.is_ok());
    }
}
