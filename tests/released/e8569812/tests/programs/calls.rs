//! The results of calls that the release has corrected.

use futures::StreamExt;
use gorums_runtime::Transport;
use gorums_runtime::tonic::Code;

use crate::TRANSPORTS;
use crate::replica::{Act, connect};
use crate::roster::Entry;

#[tokio::test(start_paused = true)]
async fn error_with_the_code_ok_is_no_reply() {
    for transport in TRANSPORTS {
        let nodes = connect(transport, &[Act::Fail(Code::Ok)]).await;
        let error = nodes.collect(Entry::default()).majority().await.unwrap_err();
        assert_eq!(error.errors()[0].code(), Code::Internal, "{transport:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn updates_of_a_correctable_can_be_polled_after_their_end() {
    let nodes = connect(Transport::NodeStream, &[Act::Reply]).await;
    let correctable = nodes.collect(Entry::default()).correctable(1);
    let mut updates = Box::pin(correctable.updates());

    assert!(updates.next().await.is_some());
    assert!(updates.next().await.is_none());
    assert!(updates.next().await.is_none());
}
