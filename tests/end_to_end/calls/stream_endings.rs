//! The endings of a call whose nodes stream their replies.

use std::future::{pending, ready};
use std::net::SocketAddr;
use std::time::Duration;

use futures::StreamExt;
use gorums_runtime::errors::QuorumCallErrorKind;
use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{Context, Manager, ManagerBuilder, NodeId, Replies, ReplySink, Transport};
use tests::generated::feed::feed_gorums::{FeedConfiguration, FeedReplica, FeedReplicaServer};
use tests::generated::feed::{Item, Query};
use tests::{MS, SECOND, on_both, soon};
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Status};

use self::End::{Fails, Hangs, Whole};

const QUERY: Query = Query {
    bytes: 0,
    delay_ms: 0,
    count: 0,
    stays_open: false,
};

#[derive(Clone, Copy)]
enum End {
    Whole,
    Fails,
    Hangs,
}

/// A replica that streams this many numbered items, each after the pause.
#[derive(Clone, Copy)]
struct Script(u8, Duration, End);

impl FeedReplica for Script {
    async fn read(&self, _: &Context, _: Query) -> Result<Item, Status> {
        Err(Status::unimplemented("not called"))
    }

    async fn read_in_order(&self, ctx: &Context, query: Query) -> Result<Item, Status> {
        self.read(ctx, query).await
    }

    async fn watch(&self, _: &Context, _: Query, sink: &ReplySink<Item>) -> Result<(), Status> {
        let Self(items, pause, end) = *self;
        for number in 0..items {
            sleep(pause).await;
            sink.send(Item { data: vec![number] }).await?;
        }

        match end {
            Whole => Ok(()),
            Fails => Err(Status::aborted("as planned")),
            Hangs => pending().await,
        }
    }
}

async fn connect_with(
    scripts: [Script; 3],
    configure: impl FnOnce(ManagerBuilder) -> ManagerBuilder,
) -> FeedConfiguration {
    let servers = Servers::start(scripts.map(|it| (FeedReplicaServer::new(it), Link::new())));
    let manager = configure(servers.client()).connect().await;
    FeedConfiguration::new(manager.expect("all are up").configuration())
}

async fn connect(transport: Transport, scripts: [Script; 3]) -> FeedConfiguration {
    connect_with(scripts, |it| it.transport(transport)).await
}

/// Returns the number of replies from each node.
fn counts(replies: &Replies<Item>) -> [usize; 3] {
    [1, 2, 3].map(|node| replies.node_ids().filter(|id| id.get() == node).count())
}

#[tokio::test(start_paused = true)]
async fn whole_streams_returns_all_replies_of_a_quorum_and_no_others() {
    on_both(async |transport| {
        for third in [Script(50, MS, Fails), Script(50, MS, Hangs)] {
            let scripts = [Script(100, MS, Whole), Script(100, 3 * MS, Whole), third];
            let feed = connect(transport, scripts).await;
            let call = || feed.watch(QUERY).whole_streams();

            let majority = feed.configuration().majority();
            let results = [
                call().majority().await,
                call().threshold(2).await,
                call().quorum_of(&majority).await,
                call().majority().grace(|_| SECOND).await,
            ];
            for replies in results {
                assert_eq!(counts(&replies.expect("two are whole")), [100, 100, 0]);
            }
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn empty_streams_are_whole_but_have_no_first_reply() {
    on_both(async |transport| {
        let feed = connect(transport, [Script(0, MS, Whole); 3]).await;

        let all = feed.watch(QUERY).whole_streams().all().with_node_ids();
        let all = all.await.expect("three empty streams");
        assert_eq!((all.value.len(), all.node_ids.len()), (0, 3));

        let first = feed.watch(QUERY).until_first_reply().majority().await;
        first.expect_err("no reply");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn whole_streams_fails_early_when_too_many_streams_break() {
    on_both(async |transport| {
        let scripts = [
            Script(1, MS, Whole),
            Script(5, MS, Fails),
            Script(1, MS, Hangs),
        ];
        let feed = connect(transport, scripts).await;

        let start = Instant::now();
        let error = feed.watch(QUERY).whole_streams().all().await;
        let error = error.expect_err("one stream breaks");
        assert_eq!(start.elapsed(), 5 * MS);
        assert_eq!(error.kind(), QuorumCallErrorKind::Incomplete);
        assert_eq!(error.replied(), [NodeId::new(1)]);
        let text = error.to_string();
        assert!(text.contains("got 1 of 3 required whole streams"), "{text}");

        let scripts = [
            Script(1, MS, Fails),
            Script(5, MS, Fails),
            Script(1, MS, Hangs),
        ];
        let feed = connect(transport, scripts).await;
        let call = feed.watch(QUERY).whole_streams();
        let error = call.quorum_of(&feed.configuration().majority()).await;
        let kind = error.expect_err("two streams break").kind();
        assert_eq!(kind, QuorumCallErrorKind::Incomplete);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn stream_beyond_the_reply_limit_is_not_whole() {
    on_both(async |transport| {
        let limited = |it: ManagerBuilder| it.transport(transport).reply_limit(10, 10_000);
        let feed = connect_with([Script(11, MS, Whole); 3], limited).await;

        let error = feed.watch(QUERY).whole_streams().majority().await;
        let error = error.expect_err("each stream is too long");
        assert_eq!(error.errors()[0].code(), Code::ResourceExhausted);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn until_first_reply_returns_one_reply_of_each_node() {
    on_both(async |transport| {
        let scripts = [
            Script(100, MS, Hangs),
            Script(3, 50 * MS, Hangs),
            Script(0, MS, Hangs),
        ];
        let feed = connect(transport, scripts).await;

        let replies = feed.watch(QUERY).until_first_reply().majority().await;
        let replies = replies.expect("two nodes reply");
        assert_eq!(counts(&replies), [1, 1, 0]);
        assert!(replies.messages().all(|item| item.data == [0]));
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn result_and_rest_have_every_reply_once_and_in_order() {
    on_both(async |transport| {
        let scripts = [
            Script(20, MS, Fails),
            Script(2, 30 * MS, Whole),
            Script(99, MS, Whole),
        ];
        let feed = connect(transport, scripts).await;

        for is_whole in [false, true] {
            let call = match is_whole {
                true => feed.watch(QUERY).whole_streams().threshold(1),
                false => feed.watch(QUERY).until_first_reply().threshold(3),
            };
            let (replies, rest) = call.with_rest().await.expect("a decision");

            let mut seen: [Vec<Option<u8>>; 3] = Default::default();
            let decided = replies.into_iter().map(|(node, item)| (node, Ok(item)));
            for (node, response) in decided.chain(rest.collect::<Vec<_>>().await) {
                seen[node.get() as usize - 1].push(response.ok().map(|item| item.data[0]));
            }

            let mut expected = [20, 2, 99].map(|items| Vec::from_iter((0..items).map(Some)));
            expected[0].push(None);
            assert_eq!(seen, expected, "whole: {is_whole}");
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn whole_streams_without_a_timeout_stops_only_after_a_silence() {
    on_both(async |transport| {
        let slow = Script(10, 20 * SECOND, Whole);
        let feed = connect(transport, [slow, slow, Script(0, MS, Hangs)]).await;
        let replies = feed.watch(QUERY).whole_streams().majority().await;
        assert_eq!(counts(&replies.expect("slow streams")), [10, 10, 0]);

        let start = Instant::now();
        let error = feed.watch(QUERY).whole_streams().all().await;
        let error = error.expect_err("one stream hangs");
        assert_eq!(start.elapsed(), 230 * SECOND);
        assert_eq!(error.kind(), QuorumCallErrorKind::DeadlineExceeded);
        let text = error.to_string();
        assert!(text.contains("no node replied for the default"), "{text}");

        let start = Instant::now();
        let call = feed.watch(QUERY).whole_streams().with_timeout(500 * SECOND);
        call.all().await.expect_err("one stream hangs");
        assert_eq!(start.elapsed(), 500 * SECOND);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn empty_stream_of_one_server_counts_once() {
    on_both(async |transport| {
        let scripts = [Script(0, MS, Whole), Script(5, SECOND, Whole)];
        let servers = Servers::start(scripts.map(|it| (FeedReplicaServer::new(it), Link::new())));

        // The nodes 1 and 2 lead to the first server.
        let builder = Manager::builder()
            .nodes([1, 2, 3].map(|id| (id, format!("127.0.0.1:{id}"))))
            .transport(transport)
            .connector(move |address: SocketAddr| {
                let server = NodeId::new(if address.port() == 3 { 2 } else { 1 });
                ready(servers.connect(server, &Link::new()))
            });
        let manager = builder.connect_lazy().await.expect("a manager");

        let call = FeedConfiguration::new(manager.configuration()).watch(QUERY);
        let replies = call.whole_streams().majority().await;
        assert_eq!(counts(&replies.expect("two servers")), [0, 0, 5]);
    })
    .await;
}

/// A quorum function that returns the newest item of a majority.
fn newest(replies: &mut Replies<Item>) -> Option<u8> {
    if !replies.is_majority() {
        return None;
    }
    replies.messages().map(|item| item.data[0]).max()
}

#[tokio::test(start_paused = true)]
async fn quorum_function_sees_only_the_replies_that_the_caller_has_chosen() {
    on_both(async |transport| {
        let scripts = [
            Script(100, MS, Whole),
            Script(50, 10 * MS + MS / 2, Whole),
            Script(200, MS, Fails),
        ];
        let feed = connect(transport, [scripts[0], scripts[1], Script(0, MS, Hangs)]).await;
        let first = feed.watch(QUERY).until_first_reply().quorum(newest);
        assert_eq!(first.await.expect("two reply"), 0);
        let so_far = feed.watch(QUERY).replies_so_far().quorum(newest);
        assert!((9..=10).contains(&so_far.await.expect("two reply")));

        let feed = connect(transport, scripts).await;
        let whole = feed.watch(QUERY).whole_streams().quorum(newest);
        assert_eq!(whole.await.expect("two are whole"), 99);

        let whole = feed.watch(QUERY).whole_streams();
        let whole = whole.quorum_with_progress(|replies, _| newest(replies));
        let (newest, rest) = whole.with_rest().await.expect("two are whole");
        assert_eq!(newest, 99);
        assert_eq!(rest.count().await, 200 + 1);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn quorum_function_fails_once_all_first_replies_have_not_decided() {
    on_both(async |transport| {
        let feed = connect(transport, [Script(2, MS, Hangs); 3]).await;
        let call = feed.watch(QUERY).until_first_reply().quorum(|_| None::<()>);
        let error = soon("the end", call.into_future()).await;
        let kind = error.expect_err("no decision").kind();
        assert_eq!(kind, QuorumCallErrorKind::Incomplete);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn function_that_takes_whole_streams_does_not_lift_the_limit_of_the_others() {
    on_both(async |transport| {
        let scripts = [
            Script(1, 8 * MS, Whole),
            Script(11, MS, Whole),
            Script(1, SECOND, Whole),
        ];
        let limited = |it: ManagerBuilder| it.transport(transport).reply_limit(10, 10_000);
        let feed = connect_with(scripts, limited).await;

        let call = feed.watch(QUERY).whole_streams().quorum(|replies| {
            replies.take_all();
            None::<()>
        });
        let error = call.await.expect_err("no decision");
        assert_eq!(error.errors()[0].code(), Code::ResourceExhausted);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn node_with_an_empty_whole_stream_counts() {
    on_both(async |transport| {
        let scripts = [
            Script(0, MS, Whole),
            Script(3, MS, Whole),
            Script(3, MS, Hangs),
        ];
        let feed = connect(transport, scripts).await;
        let majority = feed.configuration().majority();

        let replies = feed.watch(QUERY).whole_streams().majority().await;
        let mut replies = replies.expect("two are whole");
        assert!(replies.is_majority());
        assert!(replies.form(&majority));
        assert_eq!(replies.distinct_nodes(), 2);

        // It has no reply for which a condition could hold.
        assert!(!replies.form_with(&majority, |_| true));
        replies.retain(|_, item| item.data == [2]);
        assert!(!replies.is_majority());

        let feed = connect(transport, [Script(0, MS, Whole); 3]).await;
        let call = feed.watch(QUERY).whole_streams();
        let call = call.quorum(|replies| replies.is_majority().then_some(()));
        call.await.expect("empty streams run the function");

        let call = feed.watch(QUERY).whole_streams();
        let call = call.quorum_with_progress(|replies, progress| {
            if !progress.can_form(replies, &replies.majority(), |_| true) {
                return progress.give_up();
            }
            (replies.distinct_nodes() == 3).then_some(())
        });
        call.await.expect("empty streams can form a quorum");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn rest_of_whole_streams_ends_only_after_a_silence() {
    on_both(async |transport| {
        let fast = Script(1, MS, Whole);
        let feed = connect(transport, [fast, fast, Script(5, 20 * SECOND, Hangs)]).await;

        let call = feed.watch(QUERY).whole_streams().majority();
        let (_, rest) = call.with_rest().await.expect("two are whole");
        let codes = rest.map(|(_, response)| response.err().map(|error| error.code()));
        let codes = timeout(1000 * SECOND, codes.collect::<Vec<_>>()).await;

        let mut expected = vec![None; 5];
        expected.push(Some(Code::DeadlineExceeded));
        assert_eq!(codes.expect("the rest ends"), expected);
    })
    .await;
}
