//! Deadline enforcement and propagation.

use std::sync::Arc;
use std::task::{Context, Wake};
use std::time::Duration;

use futures::{FutureExt, poll};
use gorums_runtime::errors::QuorumCallErrorKind;
use gorums_runtime::server::StreamLimits;
use gorums_runtime::{Manager, Server, Transport};
use tests::network::Network;
use tests::numbered::Wish;
use tests::numbered_replica::{self, request, wish};
use tests::register::ReadRequest;
use tests::register::register_gorums::RegisterConfiguration;
use tests::replica::{Behaviour, Cluster, Event, Gate, arrived, cancelled};
use tests::spec::{Count, state};
use tests::{on_both, settle};
use tokio::time::Instant;
use tonic::{Code, Status};

const TIMEOUT: Duration = Duration::from_millis(50);

#[tokio::test(start_paused = true)]
async fn a_call_ends_at_its_deadline_and_names_the_nodes_that_did_not_answer() {
    on_both(async |transport| {
        let cluster = Cluster::start(
            transport,
            [
                Behaviour::Answer,
                Behaviour::AnswerAfter(Gate::closed()),
                Behaviour::Fail(Status::internal("very wrong")),
            ],
        );
        let register = cluster.register(3, Count(2)).await;
        let start = Instant::now();
        let error = register.read(ReadRequest {}).with_timeout(TIMEOUT).await;
        let error = error.expect_err("no quorum");
        // tokio's timers round up to the next millisecond.
        let late = start.elapsed() - TIMEOUT;
        assert!(late <= Duration::from_millis(1), "{late:?} late");
        assert_eq!(error.kind(), QuorumCallErrorKind::DeadlineExceeded);
        assert_eq!(error.replies(), 1);
        let mut failed: Vec<_> = error
            .errors()
            .iter()
            .map(|error| (error.node_id().get(), error.code()))
            .collect();
        failed.sort_unstable_by_key(|(node, _)| *node);
        assert_eq!(failed, [(2, Code::DeadlineExceeded), (3, Code::Internal)]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn the_deadline_reaches_every_server_as_grpc_timeout() {
    on_both(async |transport| {
        let mut cluster = Cluster::answering(transport, 3);
        let register = cluster.register(3, Count(3)).await;
        register
            .read(ReadRequest {})
            .with_timeout(Duration::from_secs(2))
            .await
            .expect("a quorum");
        cluster
            .wait_for(&[1, 2, 3], |event| match event {
                Event::Arrived { replica, timeout } => {
                    assert_eq!(timeout.as_deref(), Some("2000000u"));
                    Some(*replica)
                }
                _ => None,
            })
            .await;
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn without_a_timeout_no_deadline_is_sent() {
    on_both(async |transport| {
        let mut cluster = Cluster::answering(transport, 1);
        let register = cluster.register(1, Count(1)).await;
        register.read(ReadRequest {}).await.expect("a quorum");
        let arrival = Event::Arrived {
            replica: 1,
            timeout: None,
        };
        assert_eq!(cluster.event().await, arrival);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn expired_deadline_is_deadline_exceeded_whichever_side_notices() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, vec![Behaviour::AnswerAfter(Gate::closed()); 3]);
        let register = cluster.register(3, Count(2)).await;
        let error = register.read(ReadRequest {}).with_timeout(TIMEOUT).await;
        let error = error.expect_err("no quorum");
        assert_eq!(error.kind(), QuorumCallErrorKind::DeadlineExceeded);
        assert_eq!(error.errors().len(), 3);
        for error in error.errors() {
            assert_eq!(error.code(), Code::DeadlineExceeded, "{error}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn cancelled_status_at_the_deadline_becomes_deadline_exceeded() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, []);
        for number in 1..=3 {
            let status = Status::cancelled("Timeout expired");
            let services = cluster.services(number, Behaviour::FailAfter(TIMEOUT, status));
            // Our server would replace the status itself.
            cluster.network.serve_with_tonic(number, services);
        }
        let register = cluster.register(3, Count(2)).await;
        let error = register.read(ReadRequest {}).with_timeout(TIMEOUT).await;
        let error = error.expect_err("no quorum");
        assert_eq!(error.kind(), QuorumCallErrorKind::DeadlineExceeded);
        assert_eq!(error.errors().len(), 3);
        for error in error.errors() {
            assert_eq!(error.code(), Code::DeadlineExceeded, "{error}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn cancelled_status_before_the_deadline_is_preserved() {
    on_both(async |transport| {
        let cluster = Cluster::start(
            transport,
            vec![Behaviour::Fail(Status::cancelled("shutting down")); 3],
        );
        let register = cluster.register(3, Count(2)).await;
        let error = register.read(ReadRequest {}).with_timeout(TIMEOUT).await;
        let error = error.expect_err("no quorum");
        assert_eq!(error.kind(), QuorumCallErrorKind::Incomplete);
        assert_eq!(error.errors().len(), 3);
        for error in error.errors() {
            assert_eq!(error.code(), Code::Cancelled, "{error}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn the_deadline_holds_while_connecting() {
    on_both(async |transport| {
        let cluster = Cluster::answering(transport, 3);
        cluster.network.silence(1);
        cluster.network.silence(2);
        let register = cluster.register(3, Count(2)).await;
        let start = Instant::now();
        let error = register.read(ReadRequest {}).with_timeout(TIMEOUT).await;
        let error = error.expect_err("no quorum");
        assert!(start.elapsed() < 2 * TIMEOUT);
        assert_eq!(error.kind(), QuorumCallErrorKind::DeadlineExceeded);
        assert_eq!(error.replies(), 1);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn deadline_cancels_the_call_at_the_servers() {
    on_both(async |transport| {
        let mut cluster =
            Cluster::start(transport, vec![Behaviour::AnswerAfter(Gate::closed()); 3]);
        let register = cluster.register(3, Count(2)).await;
        let error = register.read(ReadRequest {}).with_timeout(TIMEOUT).await;
        error.expect_err("no quorum");
        cluster.wait_for(&[1, 2, 3], cancelled).await;
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_reply_that_is_ready_when_the_deadline_passes_still_counts() {
    on_both(async |transport| {
        let gate = Gate::closed();
        let mut cluster = Cluster::start(transport, vec![Behaviour::AnswerAfter(gate.clone()); 3]);
        let register = cluster.register(3, Count(3)).await;
        let mut call = register
            .write(state("new", 1))
            .with_timeout(TIMEOUT)
            .into_future();
        assert!(poll!(&mut call).is_pending());
        cluster.wait_for(&[1, 2, 3], arrived).await;
        gate.open();
        settle().await;
        tokio::time::advance(2 * TIMEOUT).await;
        call.await.expect("all replies were there");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_call_whose_deadline_has_passed_when_it_starts_sends_nothing() {
    on_both(async |transport| {
        let mut cluster = Cluster::answering(transport, 3);
        let register = cluster.register(3, Count(2)).await;
        let error = register
            .read(ReadRequest {})
            .with_timeout(Duration::ZERO)
            .await;
        let error = error.expect_err("no time");
        assert_eq!(error.kind(), QuorumCallErrorKind::DeadlineExceeded);
        assert_eq!((error.replies(), error.errors().len()), (0, 0));
        let node = register.node(Network::id(1)).expect("a node");
        let error = node
            .read_no_qc(ReadRequest {})
            .with_timeout(Duration::ZERO)
            .await;
        assert_eq!(error.expect_err("no time").code(), Code::DeadlineExceeded);
        register.read(ReadRequest {}).await.expect("a quorum");
        cluster.wait_for(&[1, 2, 3], arrived).await;
        assert!(
            !cluster
                .past_events()
                .iter()
                .any(|event| arrived(event).is_some())
        );
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn overflowing_timeout_means_no_deadline() {
    on_both(async |transport| {
        let cluster = Cluster::answering(transport, 3);
        let register = cluster.register(3, Count(2)).await;
        let read = register
            .read(ReadRequest {})
            .with_timeout(Duration::MAX)
            .await;
        assert!(read.is_ok());
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn node_call_is_cancelled_at_its_deadline() {
    on_both(async |transport| {
        let mut cluster = Cluster::start(transport, [Behaviour::AnswerAfter(Gate::closed())]);
        let register = cluster.register(1, ()).await;
        let node = register.node(Network::id(1)).expect("a node");
        let error = node.read_no_qc(ReadRequest {}).with_timeout(TIMEOUT).await;
        assert_eq!(error.expect_err("late").code(), Code::DeadlineExceeded);
        cluster.wait_for(&[1], cancelled).await;
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn calls_to_unresponsive_nodes_each_end_at_their_deadline() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, vec![Behaviour::AnswerAfter(Gate::closed()); 3]);
        let register = cluster.register(3, Count(2)).await;
        let start = Instant::now();
        for _ in 0..100 {
            let call = register.write(state("new", 1));
            let error = call.with_timeout(Duration::from_millis(10)).await;
            let error = error.expect_err("nobody answers");
            assert_eq!(error.kind(), QuorumCallErrorKind::DeadlineExceeded);
        }
        assert!(start.elapsed() <= Duration::from_millis(100 * 11));
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn timeout_from_head_of_line_blocking_names_the_blocking_method() {
    let second = Duration::from_secs(1);
    let cluster = numbered_replica::Cluster::start(2);
    let numbered = cluster.numbered(2).await;
    let node = numbered.nodes().next().expect("a node");
    let holding = node
        .call(wish(1, Wish::Wait))
        .with_timeout(10 * second)
        .start();
    tests::settle().await;
    let ahead =
        "the handler of an earlier call of numbered.Numbered/Call blocked the node's stream";
    // Only one of the two nodes replies.
    let error = numbered.quorum(request(2)).with_timeout(second).await;
    let error = error.expect_err("it waits behind the other");
    let [late] = error.errors() else {
        panic!("{error}");
    };
    assert_eq!(late.code(), Code::DeadlineExceeded);
    assert!(late.status().message().contains(ahead), "{late}");
    let late = node.call(request(3)).with_timeout(second).await;
    let late = late.expect_err("it waits behind the other");
    assert!(late.status().message().contains(ahead), "{late}");
    // The call that holds the dispatch slot was not blocked by another call.
    let holding = holding.await.expect_err("the gate is closed");
    let plain = "no reply before the deadline";
    assert_eq!(holding.status().message(), plain);
    // Once that handler has finished, timeouts no longer mention blocking.
    cluster.gate.open();
    node.call(request(4))
        .with_timeout(second)
        .await
        .expect("a reply");
    let late = node
        .call(wish(5, Wish::Cancelled))
        .with_timeout(second)
        .await;
    let late = late.expect_err("it waits for its own deadline");
    assert_eq!(late.status().message(), plain);
}

#[tokio::test(start_paused = true)]
async fn timeout_from_the_handler_limit_names_the_limit() {
    let second = Duration::from_secs(1);
    let cluster = numbered_replica::Cluster::start(0);
    cluster.serve(1, StreamLimits::new().handlers(2));
    let numbered = cluster.numbered(1).await;
    let node = numbered.nodes().next().expect("a node");
    let running = [1, 2].map(|number| node.call(wish(number, Wish::Release)).start());
    tests::settle().await;
    let late = node.call(request(3)).with_timeout(second).await;
    let late = late.expect_err("two handlers run");
    assert_eq!(late.code(), Code::DeadlineExceeded);
    let text = late.status().message();
    assert!(text.contains("limit of 2 handlers per stream"), "{text}");
    assert!(text.contains("StreamLimits::handlers"), "{text}");
    cluster.gate.open();
    for call in running {
        call.await.expect("a reply");
    }
}

#[tokio::test]
async fn timeout_from_max_concurrent_streams_names_the_limit() {
    let cluster = numbered_replica::Cluster::start(0);
    let server = Server::new(cluster.router(1)).configure(|it| it.max_concurrent_streams(2));
    let server = server.bind("127.0.0.1:0").await.expect("a free port");
    let server = server.start();
    let builder = Manager::builder().transport(Transport::Grpc);
    let builder = builder.address(server.address().to_string());
    let numbered = numbered_replica::connect(builder, Count(1)).await;
    let node = numbered.nodes().next().expect("a node");
    node.call(request(0)).await.expect("a reply");
    let running = [1, 2].map(|number| node.call(wish(number, Wish::Wait)).start());
    let timeout = Duration::from_millis(100);
    let late = node.call(request(3)).with_timeout(timeout).await;
    let late = late.expect_err("two calls are in flight").to_string();
    assert!(late.contains("2 other calls were in flight"), "{late}");
    let late = numbered.quorum(request(4)).with_timeout(timeout).await;
    let late = late.expect_err("two calls are in flight").to_string();
    assert!(late.contains("2 other calls were in flight"), "{late}");
    cluster.gate.open();
    for call in running {
        call.await.expect("a reply");
    }
}

#[tokio::test(start_paused = true)]
async fn closed_manager_leaves_no_timer_running() {
    struct Task;
    #[expect(
        clippy::manual_noop_waker,
        reason = "the test counts the waker's clones"
    )]
    impl Wake for Task {
        fn wake(self: Arc<Self>) {}
    }

    let cluster = Cluster::answering(Transport::NodeStream, 3);
    let manager = cluster
        .network
        .manager(3)
        .connect()
        .await
        .expect("a manager");
    let register = RegisterConfiguration::new(manager.configuration()).with_spec(Count(3));
    let task = Arc::new(Task);
    let mut call = register
        .read(ReadRequest {})
        .with_timeout(Duration::from_secs(3600))
        .into_future();
    while call
        .poll_unpin(&mut Context::from_waker(&Arc::clone(&task).into()))
        .is_pending()
    {
        settle().await;
    }
    drop(call);
    manager.close();
    assert_eq!(
        Arc::strong_count(&task),
        1,
        "a timer still holds the caller's waker"
    );
}
