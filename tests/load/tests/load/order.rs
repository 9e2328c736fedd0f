//! The order of calls in a long, deep pipeline.

use tests::mixed_caller::{Caller, REPLICAS};
use tests::numbered_replica::{Cluster, began_at, request};

#[tokio::test]
async fn calls_of_all_types_arrive_in_start_order() {
    const CALLS: u64 = 100_000;
    let mut cluster = Cluster::start(REPLICAS);
    let mut caller = Caller::new(&cluster).await;
    caller.call(CALLS).await;
    caller.finish(0).await;
    assert_eq!(caller.failed, 0);
    // A reply proves that the node has dispatched all earlier requests.
    let last: Vec<_> = caller
        .nodes
        .iter()
        .map(|node| node.call(request(CALLS + 1)).into_future())
        .collect();
    for call in last {
        call.await.expect("a reply");
    }
    let events = cluster.past_events();
    for replica in 1..=REPLICAS {
        let began = began_at(replica, &events);
        let out_of_order = began.windows(2).position(|pair| pair[0] >= pair[1]);
        let around = out_of_order.map(|at| &began[at.saturating_sub(5)..(at + 7).min(began.len())]);
        assert!(around.is_none(), "replica {replica}: {around:?}");
        // Six of every eight calls go to all nodes, and two go to a single node.
        assert_eq!(
            began.len() as u64,
            CALLS * 6 / 8 + CALLS / 8 / 2 + 1,
            "replica {replica}"
        );
    }
}
