//! Calls with skipped nodes, and the rest of a call. Node `n` acts after `n` seconds.

use futures::StreamExt;
use gorums_runtime::Replies;
use gorums_runtime::calls::Rest;
use gorums_runtime::errors::QuorumCallErrorKind;
use gorums_runtime::tonic::Code;
use tokio::time::Instant;

use crate::replica::Act::{Fail, Hang, Reply, Skip};
use crate::replica::{connect, per_node};
use crate::survey::{Answer, Question};
use crate::TRANSPORTS;

#[tokio::test(start_paused = true)]
async fn all_ignores_skipped_nodes_but_fails_without_any_other() {
    for transport in TRANSPORTS {
        let acts = [Skip, Reply(2), Skip];
        let nodes = connect(transport, &acts).await;
        let replies = nodes.collect(Question {}, per_node(&acts)).all().await.unwrap();
        assert_eq!((replies.len(), replies.asked(), replies.skipped()), (1, 1, 2), "{transport:?}");

        let start = Instant::now();
        let error = nodes.collect(Question {}, |_, _| None).all().await.unwrap_err();
        let outcome = (error.kind(), error.replies(), error.errors().len(), start.elapsed().as_secs());
        assert_eq!(outcome, (QuorumCallErrorKind::Incomplete, 0, 0, 0), "{transport:?}");
    }
}

/// Returns the second, node and response of each item.
async fn drain(rest: Rest<Answer>, start: Instant) -> Vec<(u64, u32, Result<u32, Code>)> {
    let items = rest.map(|(node, response)| (start.elapsed().as_secs(), node.get(), response.map(|answer| answer.number).map_err(|error| error.code())));
    items.collect().await
}

#[tokio::test(start_paused = true)]
async fn rest_has_earlier_errors_and_stragglers_but_no_skipped_nodes() {
    let acts = [Fail(Code::Aborted), Reply(2), Skip, Reply(4), Fail(Code::NotFound)];
    for transport in TRANSPORTS {
        let nodes = connect(transport, &acts).await;
        let start = Instant::now();
        let call = nodes.collect(Question {}, per_node(&acts)).observe_failures().quorum(|replies: &mut Replies<Answer>| {
            if replies.errors().is_empty() { None } else { replies.take_latest() }
        });

        let (answer, rest) = call.with_rest().await.unwrap();
        assert_eq!(answer.number, 2, "{transport:?}");
        assert_eq!(drain(rest, start).await, [(2, 1, Err(Code::Aborted)), (4, 4, Ok(4)), (5, 5, Err(Code::NotFound))], "{transport:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn rest_of_a_stream_has_no_item_for_its_end() {
    for transport in TRANSPORTS {
        let nodes = connect(transport, &[Reply(1), Reply(2)]).await;
        let start = Instant::now();
        let (_, rest) = nodes.scan(Question {}).observe_failures().quorum(Replies::take_latest).with_rest().await.unwrap();
        assert_eq!(drain(rest, start).await, [(2, 2, Ok(2))], "{transport:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn call_that_gives_up_has_no_rest_and_keeps_its_replies() {
    for transport in TRANSPORTS {
        let nodes = connect(transport, &[Reply(1), Hang]).await;
        let call = nodes.collect(Question {}, |question, _| Some(*question)).quorum(Replies::give_up::<()>);
        let error = call.with_rest().await.err().unwrap();

        assert_eq!(error.kind(), QuorumCallErrorKind::Incomplete, "{transport:?}");
        assert_eq!(error.replies_of::<Answer>().map(Replies::len), Some(1), "{transport:?}");
        assert_eq!(error.unanswered().iter().map(|node| node.get()).collect::<Vec<_>>(), [2], "{transport:?}");
    }
}
