//! Every aggregation, with zero to three of three nodes down.

use gorums_runtime::calls::MulticastCall;
use gorums_runtime::codegen::Caller;
use gorums_runtime::errors::{NodeError, QuorumCallError, QuorumCallErrorKind};
use gorums_runtime::{AggregateCall, NodeId, Transport};
use tests::network::Network;
use tests::register::register_gorums::methods::Write;
use tests::register::{ReadRequest, State};
use tests::replica::{Behaviour, Cluster, Gate, handled};
use tests::spec::{Count, state};
use tests::{on_both, settle};
use tonic::{Code, Status};

/// Three nodes of which the first `down` are down.
async fn partly_down(transport: Transport, down: u8) -> (Cluster, Caller<()>) {
    let cluster = Cluster::answering(transport, 3);
    for number in 1..=down {
        cluster.network.kill(number);
    }
    let manager = cluster.network.manager(3).connect_lazy().await;
    let caller = Caller::new(manager.expect("a manager").configuration(), ());
    (cluster, caller)
}

fn write(caller: &Caller<()>) -> AggregateCall<Write> {
    AggregateCall::new(caller, state("new", 1))
}

/// Checks that the call succeeded if enough nodes are up, and otherwise names the failed ones.
fn assert_outcome<T>(outcome: Result<T, QuorumCallError>, down: u8, wanted: u8) {
    match outcome {
        Ok(_) => assert!(3 - down >= wanted, "{down} down, {wanted} wanted"),
        Err(error) => {
            assert!(3 - down < wanted, "{down} down, {wanted} wanted: {error}");
            assert_eq!(error.kind(), QuorumCallErrorKind::Incomplete);
            assert_unavailable(error.errors(), 3 - wanted + 1..=down);
        }
    }
}

/// Checks that the number of errors is in `count` and that all come from nodes that are down.
fn assert_unavailable(errors: &[NodeError], count: std::ops::RangeInclusive<u8>) {
    let found = u8::try_from(errors.len()).expect("three nodes");
    assert!(count.contains(&found), "{errors:?}");
    for error in errors {
        assert!(error.node_id() <= Network::id(*count.end()), "{error}");
        assert_eq!(error.code(), Code::Unavailable, "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn call_succeeds_with_enough_nodes_and_otherwise_names_the_failed_ones() {
    on_both(async |transport| {
        for down in 0..=3 {
            let (_cluster, caller) = partly_down(transport, down).await;
            assert_outcome(write(&caller).first().await, down, 1);
            assert_outcome(write(&caller).majority().await, down, 2);
            assert_outcome(write(&caller).all().await, down, 3);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_multicast_names_every_node_that_is_down_and_a_detached_one_reaches_the_others() {
    on_both(async |transport| {
        for down in 0..=3 {
            let (mut cluster, caller) = partly_down(transport, down).await;
            let call = || MulticastCall::<Write>::new(&caller, state("new", 1)).start();
            match call().await {
                Ok(()) => assert_eq!(down, 0),
                Err(error) => assert_unavailable(error.errors(), down..=down),
            }
            call().detach();
            settle().await;
            let events = cluster.past_events();
            let handled = events.iter().filter_map(handled).count();
            assert_eq!(handled, 2 * usize::from(3 - down));
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn call_error_lists_replies_failures_and_pending_nodes() {
    on_both(async |transport| {
        let cluster = Cluster::start(
            transport,
            [
                Behaviour::Answer,
                Behaviour::Fail(Status::permission_denied("not you")),
                Behaviour::AnswerAfter(Gate::closed()),
            ],
        );
        let register = cluster.register(3, Count(3)).await;
        let call = register.read(ReadRequest {}).start();
        settle().await;
        cluster.network.kill(3);
        let error = call.await.expect_err("one node of three replies");
        assert_eq!(error.kind(), QuorumCallErrorKind::Incomplete);
        assert_eq!(error.replied(), [NodeId::new(1)]);
        let replies = error.replies_of::<State>().expect("replies to a read");
        assert!(replies.get(NodeId::new(1)).is_some());
        assert!(error.replies_of::<ReadRequest>().is_none());
        let failed = error.errors().iter().map(|it| (it.node_id(), it.code()));
        let codes = [(2, Code::PermissionDenied), (3, Code::Unavailable)];
        let codes = codes.map(|(node, code)| (NodeId::new(node), code));
        assert_eq!(failed.collect::<Vec<_>>(), codes);
        assert_eq!(error.unanswered(), []);
        let text = error.to_string();
        assert!(text.contains("(replies: 1, errors: 2): node 2 "), "{text}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn early_failure_names_the_pending_nodes() {
    on_both(async |transport| {
        let cluster = Cluster::start(
            transport,
            [
                Behaviour::AnswerAfter(Gate::closed()),
                Behaviour::Fail(Status::internal("broken")),
                Behaviour::AnswerAfter(Gate::closed()),
            ],
        );
        let manager = cluster.network.manager(3).connect_lazy().await;
        let caller = Caller::new(manager.expect("a manager").configuration(), ());
        let error = write(&caller).all().await.expect_err("one node fails");
        assert_eq!(error.unanswered(), [1, 3].map(NodeId::new));
        let text = error.to_string();
        assert!(text.ends_with("; no answer from nodes 1, 3"), "{text}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn quorum_function_can_decide_on_a_node_failure() {
    on_both(async |transport| {
        let cluster = Cluster::start(
            transport,
            [
                Behaviour::Answer,
                Behaviour::AnswerAfter(Gate::closed()),
                Behaviour::AnswerAfter(Gate::closed()),
            ],
        );
        let manager = cluster.network.manager(3).connect_lazy().await;
        let caller = Caller::new(manager.expect("a manager").configuration(), ());
        let call = write(&caller).quorum_with_progress(|replies, progress| {
            let failed = Vec::from_iter(progress.failed());
            (!failed.is_empty()).then_some((replies.len(), failed))
        });
        let call = call.start();
        settle().await;
        assert!(!call.is_done());
        cluster.network.kill(3);
        let decided = call.await.expect("node 2 need not answer");
        assert_eq!(decided, (1, vec![NodeId::new(3)]));
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn call_error_states_the_unmet_requirement() {
    on_both(async |transport| {
        let silent = || Behaviour::AnswerAfter(Gate::closed());
        let cluster = Cluster::start(transport, [Behaviour::Answer, silent(), silent()]);
        let manager = cluster.network.manager(3).connect_lazy().await;
        let caller = Caller::new(manager.expect("a manager").configuration(), ());
        let system = caller.configuration().majority();
        let majority = write(&caller).majority().start();
        let all = write(&caller).all().start();
        let quorum = write(&caller).quorum_of(&system).start();
        let function = write(&caller).quorum(|_| None::<()>).start();
        settle().await;
        cluster.network.kill(2);
        cluster.network.kill(3);
        for (outcome, why) in [
            (
                majority.await.map(drop),
                "got 1 of 2 required replies (from node 1)",
            ),
            (
                all.await.map(drop),
                "got 1 of 3 required replies (from node 1)",
            ),
            (
                quorum.await.map(drop),
                "node 1 replied, which is not a quorum of the 3 nodes",
            ),
            (
                function.await,
                "node 1 replied, which did not decide the call",
            ),
        ] {
            let text = outcome.expect_err("one of three replies").to_string();
            assert!(text.ends_with(&format!("; {why}")), "{text}");
        }
    })
    .await;
}
