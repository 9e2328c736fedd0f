//! Calls whose nodes stream their replies, when one node sends more than it should.

use std::time::Duration;

use futures::StreamExt;
use gorums_runtime::calls::ReplyStream;
use gorums_runtime::codegen::{Caller, Handlers, Serve};
use gorums_runtime::errors::QuorumCallErrorKind;
use gorums_runtime::server::{ReplicaServer, ServiceName};
use gorums_runtime::{AggregateCall, Context, Manager, NodeId, ReplySink, Transport};
use tests::golden::streaming::transfer_gorums::methods::Download;
use tests::golden::streaming::transfer_gorums::{TransferReplica, TransferReplicaServer};
use tests::golden::streaming::{Chunk, Receipt};
use tests::network::Network;
use tests::waiting::Events;
use tests::{on_both, reported, settle, soon};
use tokio::sync::mpsc::UnboundedSender;
use tonic::{Code, Status, Streaming};

/// Streams `chunks` chunks of `bytes` bytes, then waits for cancellation.
#[derive(Clone, Copy, Debug)]
struct Streamer {
    chunks: usize,
    bytes: usize,
}

impl Streamer {
    fn of(chunks: usize, bytes: usize) -> TransferReplicaServer {
        TransferReplicaServer::new(Self { chunks, bytes })
    }
}

impl TransferReplica for Streamer {
    async fn download(
        &self,
        ctx: &Context,
        _: Receipt,
        replies: &ReplySink<Chunk>,
    ) -> Result<(), Status> {
        for _ in 0..self.chunks {
            let content = vec![0; self.bytes];
            replies.send(Chunk { content }).await?;
        }
        ctx.cancelled().await;
        Ok(())
    }

    async fn send(&self, _: &Context, _: Chunk) -> Result<Receipt, Status> {
        Err(Status::unimplemented("not called"))
    }

    async fn upload(&self, _: &Context, _: Streaming<Chunk>) -> Result<Receipt, Status> {
        Err(Status::unimplemented("not called"))
    }

    async fn exchange(
        &self,
        _: &Context,
        _: Streaming<Chunk>,
        _: &ReplySink<Chunk>,
    ) -> Result<(), Status> {
        Err(Status::unimplemented("not called"))
    }

    async fn confirm(&self, _: &Context, _: Receipt) -> Result<Receipt, Status> {
        Err(Status::unimplemented("not called"))
    }
}

/// Starts three nodes: `bad`, and two that send one small chunk. The reply limit per node is 100
/// replies and 10,000 bytes.
async fn one_of_three(transport: Transport, bad: TransferReplicaServer) -> Manager {
    let network = Network::new(transport);
    network.serve(1, bad);
    for number in 2..=3 {
        network.serve(number, Streamer::of(1, 10));
    }
    let builder = network.manager(3).reply_limit(100, 10_000);
    builder.connect().await.expect("all up")
}

fn download(manager: &Manager) -> AggregateCall<Download, ReplyStream> {
    let caller = Caller::new(manager.configuration(), ());
    AggregateCall::new(&caller, Receipt { length: 0 })
}

#[tokio::test(start_paused = true)]
async fn repeated_replies_from_one_node_are_not_a_majority() {
    on_both(async |transport| {
        let network = Network::new(transport);
        network.serve(1, Streamer::of(50, 10));
        for number in 2..=3 {
            network.serve(number, Streamer::of(0, 0));
        }
        let manager = network.manager(3).connect().await.expect("all up");
        let second = Duration::from_secs(1);
        let calls = [
            download(&manager)
                .with_timeout(second)
                .until_first_reply()
                .majority(),
            download(&manager)
                .with_timeout(second)
                .until_first_reply()
                .threshold(2),
        ];
        for call in calls {
            let error = call.await.expect_err("one node");
            assert_eq!(error.kind(), QuorumCallErrorKind::DeadlineExceeded);
            assert_eq!(error.replies(), 1);
        }
        let all = download(&manager)
            .with_timeout(second)
            .until_first_reply()
            .all()
            .await;
        assert_eq!(all.expect_err("one node").replies(), 1);
        let correctable = download(&manager)
            .with_timeout(second)
            .correctable(tests::spec::Count(2).levels());
        correctable.done().await.expect_err("one node");
        assert_eq!(correctable.level(), Some(1));
    })
    .await;
}

/// The nodes that failed and why.
fn failures(error: &gorums_runtime::errors::QuorumCallError) -> Vec<(NodeId, Code)> {
    let errors = error.errors().iter();
    let mut failures: Vec<_> = errors
        .map(|error| (error.node_id(), error.code()))
        .collect();
    failures.sort_by_key(|(node, _)| *node);
    failures
}

#[tokio::test(start_paused = true)]
async fn exceeding_the_reply_limit_fails_only_that_node() {
    on_both(async |transport| {
        for bad in [Streamer::of(1000, 10), Streamer::of(1000, 900)] {
            let manager = one_of_three(transport, bad).await;
            let honest = download(&manager).replies_so_far().quorum(|replies| {
                let honest = replies.node_ids().filter(|node| node.get() > 1);
                (honest.count() == 2).then(|| replies.len())
            });
            assert!(honest.await.expect("two honest nodes") <= 102);

            let never = download(&manager).with_timeout(Duration::from_secs(1));
            let error = never
                .replies_so_far()
                .quorum(|_| None::<()>)
                .await
                .expect_err("never");
            assert!(error.replies() <= 102, "{error}");
            let expected = [
                (NodeId::new(1), Code::ResourceExhausted),
                (NodeId::new(2), Code::DeadlineExceeded),
                (NodeId::new(3), Code::DeadlineExceeded),
            ];
            assert_eq!(failures(&error), expected);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn taking_replies_frees_capacity() {
    on_both(async |transport| {
        let network = Network::new(transport);
        network.serve(1, Streamer::of(5000, 900));
        // The limit exceeds the number of replies that arrive in one batch.
        let builder = network.manager(1).reply_limit(1000, 1_000_000);
        let manager = builder.connect().await.expect("up");
        let call = download(&manager).with_timeout(Duration::from_secs(1));
        let error = call.replies_so_far().quorum(|replies| {
            replies.take_all();
            None::<()>
        });
        let error = error.await.expect_err("never");
        assert_eq!(error.replies(), 5000, "{error}");
    })
    .await;
}

/// Node streams only: over plain gRPC, flow control keeps unread replies at the node.
#[tokio::test(start_paused = true)]
async fn unread_replies_fail_only_their_node() {
    let manager = one_of_three(Transport::NodeStream, Streamer::of(1000, 10)).await;
    let mut responses = download(&manager).responses();
    let (first, _) = responses.next().await.expect("a reply");
    settle().await;
    let mut nodes = vec![first.get()];
    let mut failed = Vec::new();
    while let Some((node, outcome)) = responses.next().await {
        match outcome {
            Ok(_) => nodes.push(node.get()),
            Err(error) => failed.push((node.get(), error.code())),
        }
        if nodes.contains(&2) && nodes.contains(&3) && !failed.is_empty() {
            break;
        }
    }
    assert_eq!(failed, [(1, Code::ResourceExhausted)]);
    assert!(nodes.iter().filter(|node| **node == 1).count() <= 101);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deadline_holds_while_a_node_streams_without_end() {
    on_both(async |transport| {
        let network = Network::new(transport);
        network.serve(1, Streamer::of(usize::MAX, 40_000));
        let manager = network.manager(1).connect().await.expect("up");
        let timeout = Duration::from_millis(300);

        let call = download(&manager)
            .with_timeout(timeout)
            .replies_so_far()
            .quorum(|replies| {
                replies.take_all();
                None::<()>
            });
        let error = soon("the deadline", call.into_future())
            .await
            .expect_err("never");
        assert_eq!(error.kind(), QuorumCallErrorKind::DeadlineExceeded);

        let responses = download(&manager).with_timeout(timeout).responses();
        let last = responses.fold(None, async |_, (_, outcome)| Some(outcome));
        let last = soon("the deadline", last).await;
        let error = last.expect("an outcome").expect_err("late");
        assert_eq!(error.code(), Code::DeadlineExceeded);
    })
    .await;
}

/// A service whose handler moves its sink to a task and then fails. The task sends until it gets an
/// error, which it reports.
struct DetachedSink;

impl ServiceName for DetachedSink {
    const NAME: &'static str = "streaming.Transfer";
}

impl Serve<UnboundedSender<Status>> for DetachedSink {
    fn add_handlers(handlers: &mut Handlers<UnboundedSender<Status>>) {
        handlers.server_streaming(Download, detach_sink);
    }
}

async fn detach_sink(
    report: &UnboundedSender<Status>,
    _: &Context,
    _: Receipt,
    replies: &ReplySink<Chunk>,
) -> Result<(), Status> {
    let report = report.clone();
    let replies = replies.detach();
    tokio::spawn(async move {
        let refused = loop {
            match replies.send(Chunk::default()).await {
                Ok(()) => settle().await,
                Err(refused) => break refused,
            }
        };
        report.send(refused)
    });
    Err(Status::aborted("as wished"))
}

#[tokio::test(start_paused = true)]
async fn sink_rejects_replies_after_its_call_has_failed() {
    on_both(async |transport| {
        let network = Network::new(transport);
        let (report, mut refused) = Events::channel();
        network.serve(1, ReplicaServer::<DetachedSink>::new(report));
        let manager = network.manager(1).connect().await.expect("all up");
        let replies: Vec<_> = download(&manager).responses().collect().await;
        let (_, last) = replies.last().expect("how it ended");
        assert_eq!(last.as_ref().expect_err("it failed").code(), Code::Aborted);
        let refused = refused.awaited("the end of the sink").await;
        assert_eq!(refused.code(), Code::Cancelled);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn watch_fails_once_too_few_nodes_can_still_reply() {
    on_both(async |transport| {
        let network = Network::new(transport);
        for is_majority in [true, false] {
            network.serve(1, Streamer::of(1, 10));
            network.serve(2, Streamer::of(usize::from(!is_majority), 10));
            network.serve(3, Streamer::of(0, 10));
            let manager = network.manager(3).connect().await.expect("all up");

            let watch = if is_majority {
                download(&manager).until_first_reply().majority().start()
            } else {
                download(&manager).until_first_reply().all().start()
            };
            settle().await;
            network.kill(2);
            settle().await;
            assert!(!watch.is_done(), "node 3 can still reply");

            network.kill(3);
            let error = soon("the end of the watch", watch).await.unwrap_err();
            assert_eq!(error.kind(), QuorumCallErrorKind::Incomplete);
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn decided_watch_ends_silently_at_the_straggler_limit() {
    on_both(async |transport| {
        let network = Network::new(transport);
        network.serve(1, Streamer::of(1, 10));
        network.serve(2, Streamer::of(0, 0));
        let manager = network
            .manager(2)
            .straggler_limit(1)
            .connect()
            .await
            .expect("all up");
        let mut errors = manager.node_errors();

        for _ in 0..3 {
            let mut responses = download(&manager).responses();
            let _ = futures::poll!(responses.next());
            responses.let_go();
            settle().await;
        }
        assert!(reported(&mut errors).is_empty());
    })
    .await;
}
