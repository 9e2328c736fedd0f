//! The majorities of a configuration that was cut from a larger one.

use gorums_runtime::errors::QuorumCallErrorKind;
use gorums_runtime::quorum::Quorums;
use gorums_runtime::{Configuration, NodeId, Transport};
use tests::disk_replica::{Cluster, EMPTY, IDS, TIMEOUT, ids};
use tests::generated::disk::disk_gorums::DiskConfiguration;
use tests::{MS, on_both};
use tokio::time::sleep;
use tonic::Code;

/// Returns whether the ending, `is_majority`, the quorum system and `each` find a majority.
async fn verdicts(nodes: Configuration) -> [bool; 4] {
    let majority = nodes.majority();
    let disk = DiskConfiguration::new(nodes);

    let by_function = disk
        .read(EMPTY)
        .quorum(|replies| replies.is_majority().then_some(()));
    let each = disk.each(async |node| node.read(EMPTY).await);
    [
        disk.read(EMPTY).majority().await.is_ok(),
        by_function.await.is_ok(),
        disk.read(EMPTY).quorum_of(&majority).await.is_ok(),
        each.majority().await.is_ok(),
    ]
}

fn is_quorum(system: &Quorums<NodeId>, nodes: &[u32]) -> bool {
    system.is_quorum_of(&Vec::from_iter(nodes.iter().copied().map(NodeId::new)))
}

#[tokio::test(start_paused = true)]
async fn retry_without_the_failed_nodes_needs_a_majority_of_all() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2, 2, 20]);
        let disk = cluster.client().await;
        cluster.replica(0).failures = vec![Code::Aborted];
        cluster.replica(1).failures = vec![Code::Aborted];

        let error = disk.write(EMPTY).majority().await.expect_err("two fail");
        sleep(TIMEOUT).await;
        cluster.take_request_counts();

        let rest = disk.configuration().without_failed(&error);
        let rest = DiskConfiguration::new(rest.expect("one node"));
        let error = rest.write(EMPTY).majority().await.expect_err("one of 3");
        assert_eq!(error.kind(), QuorumCallErrorKind::Incomplete);
        assert!(error.to_string().contains("configuration_of"), "{error}");

        // As with `quorum_of`, the call has waited for its node.
        assert_eq!(error.replied(), [IDS[2]]);
        assert_eq!(cluster.take_request_counts(), [0, 0, 1]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn every_way_of_cutting_keeps_the_majorities_of_the_base() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 5]);
        let (manager, disk) = cluster.connect().await;
        let all = disk.configuration();
        let two = manager.configuration_of(ids::<2>()).expect("known ids");
        let three = all.first(3).expect("three nodes");
        let first = all.first(1).expect("one node");
        let second = all.node(IDS[1]).expect("a known id");

        let too_small = [
            all.first(2),
            all.without(IDS),
            all.intersection(&two),
            all.difference(&three),
            three.first(2),
            all.sorted_by_latency().first(2).map(|it| it.sorted_by_id()),
            Ok(first.with([second])),
            Ok(two.union(&first)),
        ];
        for (case, subset) in too_small.into_iter().enumerate() {
            let verdicts = verdicts(subset.expect("two nodes")).await;
            assert_eq!(verdicts, [false; 4], "case {case}");
        }

        assert_eq!(verdicts(three).await, [true; 4]);
        assert_eq!(verdicts(two).await, [true; 4]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn subset_keeps_its_base_on_a_lane() {
    let cluster = Cluster::start(Transport::NodeStream, [2; 3]);
    let one = cluster.client().await.configuration().first(1);
    let disk = DiskConfiguration::new(one.expect("one node"));

    let call = disk.read(EMPTY).with_lane("bulk");
    let call = call.quorum(|replies| replies.is_majority().then_some(()));
    call.await.expect_err("one of three");
}

#[tokio::test(start_paused = true)]
async fn learners_cannot_replace_a_majority_of_the_voters() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 5]);
        let disk = cluster.client().await;
        let learners = [4, 5].map(NodeId::new);
        let voters = disk.configuration().without(learners).expect("voters");

        cluster.kill(0);
        let write = disk.write(EMPTY).quorum_of(&voters.majority());
        write.await.expect("two voters and the learners");

        cluster.kill(1);
        sleep(10 * MS).await;
        let write = disk.write(EMPTY).quorum_of(&voters.majority());
        write.await.expect_err("one voter and the learners");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn joint_quorum_needs_a_majority_of_both_subsets() {
    let cluster = Cluster::start(Transport::NodeStream, [2; 5]);
    let all = cluster.client().await.configuration();
    let old = all.without([4, 5].map(NodeId::new)).expect("three nodes");
    let new = all.without([1, 2].map(NodeId::new)).expect("three nodes");
    let joint = old.majority() & new.majority();

    assert!(is_quorum(&joint, &[2, 3, 4]));
    assert!(is_quorum(&joint, &[1, 2, 4, 5]));
    assert!(!is_quorum(&joint, &[1, 2, 3]));
    assert!(!is_quorum(&joint, &[3, 4, 5]));
}

#[tokio::test(start_paused = true)]
async fn added_vote_of_an_absent_node_does_not_replace_one_of_the_subset() {
    let cluster = Cluster::start(Transport::NodeStream, [2, 4, 6]);
    let others = cluster.client().await.configuration().without([IDS[2]]);
    let disk = DiskConfiguration::new(others.expect("two nodes"));

    let verdicts = disk.read(EMPTY).quorum(|replies| {
        replies.extend([(IDS[2], EMPTY)]);
        Some([replies.is_majority(), replies.form(&replies.majority())])
    });
    assert_eq!(verdicts.await.expect("a reply"), [false; 2]);
}

#[tokio::test(start_paused = true)]
async fn error_explains_the_majority_of_a_subset_only_if_the_call_needed_one() {
    let cluster = Cluster::start(Transport::NodeStream, [2; 7]);
    let three = cluster.client().await.configuration().first(3);
    let disk = DiskConfiguration::new(three.expect("three nodes"));
    cluster.kill(0);

    let all = disk.read(EMPTY).all().await;
    let majority = disk.read(EMPTY).majority().await;
    let texts = [all, majority].map(|result| result.expect_err("one is down").to_string());
    assert_eq!(
        texts.map(|text| text.contains("configuration_of")),
        [false, true]
    );
}

#[tokio::test(start_paused = true)]
async fn added_nodes_vote_unless_the_call_needs_the_old_majority_too() {
    on_both(async |transport| {
        let cluster = Cluster::start(transport, [2; 5]);
        let (manager, _) = cluster.connect().await;
        let [a, b, c, d, e] = ids();
        let voters = manager.configuration_of([a, b, c]).expect("known ids");
        let learners = manager.configuration_of([d, e]).expect("known ids");
        cluster.kill(0);
        cluster.kill(1);

        for all in [
            voters.union(&learners),
            voters.with(learners.nodes().cloned()),
        ] {
            let joint = voters.majority().and(all.majority());
            let disk = DiskConfiguration::new(all);
            disk.write(EMPTY).majority().await.expect("three of five");

            let write = disk.write(EMPTY).quorum_of(&joint);
            write.await.expect_err("one of three voters");
        }
    })
    .await;
}
