//! The reply streams of a Go server, which does not mark their ends.

use std::time::Duration;

use gorums_runtime::AggregateCall;
use gorums_runtime::calls::ReplyStream;
use gorums_runtime::codegen::Caller;
use tests::MS;
use tests::golden::proto::storage_gorums::methods::ReadCorrectable;
use tokio::time::Instant;
use tonic::Code;

use super::go_server::GoServer;

#[tokio::test(start_paused = true)]
async fn whole_streams_fails_at_once_and_until_first_reply_succeeds() {
    let servers = [GoServer::new(Duration::ZERO, 10 * MS)];
    let manager = GoServer::manager(&servers).connect_lazy().await;
    let caller = Caller::new(manager.expect("a manager").configuration(), ());
    let call = || AggregateCall::<ReadCorrectable, ReplyStream>::new(&caller, Default::default());

    // The first call learns the kind of server from its first reply.
    for delay in [10 * MS, Duration::ZERO] {
        let start = Instant::now();
        let error = call().whole_streams().all().await.expect_err("no end");
        assert_eq!(start.elapsed(), delay);
        assert_eq!(error.errors()[0].code(), Code::Unimplemented);
        assert!(error.to_string().contains("`until_first_reply`"), "{error}");
    }

    let replies = call().until_first_reply().all().await;
    assert_eq!(replies.expect("a reply").len(), 1);
}
