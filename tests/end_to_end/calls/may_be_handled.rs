//! `may_be_handled()` is `false` only if no handler saw the request.

use futures::poll;
use tests::network::Network;
use tests::numbered::Wish;
use tests::numbered_replica::{Cluster, request, wish};
use tests::{on_both, settle};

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
            .first()
            .await
            .expect_err("there is no reply");
        assert_eq!(cluster.began_at(1), [1]);
        assert!(error.may_be_handled(), "{error}");
    })
    .await;
}
