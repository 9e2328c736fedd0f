//! `may_be_handled()` is `false` only if no handler saw the request.

use futures::poll;
use gorums_runtime::errors::QuorumCallErrorKind;
use gorums_runtime::interceptors::{CallWatch, ClientCall, ClientInterceptor, NodeOutcome};
use gorums_runtime::{CallOptions, testing};
use tests::network::Network;
use tests::numbered::Wish;
use tests::numbered_replica::{Cluster, request, wish};
use tests::register::register_gorums::methods::Read;
use tests::{on_both, settle};
use tonic::Status;

#[tokio::test(start_paused = true)]
async fn later_failed_dial_does_not_change_the_delivery_state() {
    on_both(async |transport| {
        let mut cluster = Cluster::start_on(transport, 1);
        let service = cluster.numbered(1).await;
        let node = service.node(Network::id(1)).expect("a node");
        let mut handled = node.call(wish(1, Wish::Wait)).into_future();
        assert!(poll!(&mut handled).is_pending());
        settle().await;
        assert_eq!(cluster.began_at(1), [1]);

        cluster.network.kill(1);
        settle().await;
        let unsent = node.call(request(2)).await.expect_err("the node is down");
        assert!(!unsent.may_be_handled(), "{unsent}");
        let handled = handled.await.expect_err("the node is down");
        assert!(handled.may_be_handled(), "{handled}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn empty_reply_stream_counts_as_handled() {
    on_both(async |transport| {
        let mut cluster = Cluster::start_on(transport, 1);
        let service = cluster.numbered(1).await;
        let error = service
            .watch(request(1))
            .until_first_reply()
            .first()
            .await
            .expect_err("there is no reply");
        assert_eq!(cluster.began_at(1), [1]);
        assert!(error.may_be_handled(), "{error}");
    })
    .await;
}

/// An interceptor that rejects every reply with its status.
#[derive(Clone)]
struct Rejecting(Status);

impl ClientInterceptor for Rejecting {
    fn start(&self, _: &mut ClientCall<'_>) -> Result<Option<Box<dyn CallWatch>>, Status> {
        Ok(Some(Box::new(self.clone())))
    }
}

impl CallWatch for Rejecting {
    fn node(&mut self, outcome: &mut NodeOutcome<'_>) {
        outcome.reject(self.0.clone());
    }
}

#[tokio::test(start_paused = true)]
async fn status_of_an_unsent_call_proves_nothing_about_another_call() {
    on_both(async |transport| {
        let cluster = Cluster::start_on(transport, 1);
        let down = cluster.numbered(2).await.node(Network::id(2)).unwrap();
        let unsent = down.call(request(1)).await.unwrap_err();
        assert!(!unsent.may_be_handled(), "{unsent}");
        let status = unsent.into_status();

        let service = cluster.numbered(1).await;
        let (for_verify, for_steps) = (status.clone(), status.clone());
        let verified = service.aggregate(request(2));
        let verified = verified.verify(async move |_, _| Err(for_verify));
        let steps = service.each(async move |node| {
            node.aggregate(request(3)).await?;
            Err::<(), _>(for_steps)
        });
        let options = CallOptions::inherit().with_interceptor(Rejecting(status));
        let rejecting = service.with_options(options);
        let node = rejecting.node(Network::id(1)).unwrap();
        let handled = [
            verified.all().await.unwrap_err().may_be_handled(),
            steps.all().await.unwrap_err().may_be_handled(),
            rejecting
                .quorum(request(4))
                .await
                .unwrap_err()
                .may_be_handled(),
            node.call(request(5)).await.unwrap_err().may_be_handled(),
        ];
        assert_eq!(handled, [true; 4]);
    })
    .await;
}

#[test]
fn mock_error_may_be_handled_if_it_names_a_node() {
    let kind = QuorumCallErrorKind::Incomplete;
    let aborted = testing::node_error(Network::id(2), Status::aborted("as asked"));
    let errors = [
        testing::quorum_call_error::<Read>(kind, 1, []),
        testing::quorum_call_error::<Read>(kind, 0, [aborted]),
        testing::undecided_call::<Read>(kind, testing::replies(3, []), [], [2]),
        testing::quorum_call_error::<Read>(kind, 0, []),
    ];
    let handled = errors.map(|error| error.may_be_handled());
    assert_eq!(handled, [true, true, true, false]);
}
