//! Dials of dead nodes under a steady load.

use gorums_runtime::Thrifty;
use gorums_runtime::quorum::{Quorums, Share};
use tests::disk_replica::{Cluster, EMPTY, ids};
use tests::{MS, on_both};
use tokio::time::sleep;

#[tokio::test(start_paused = true)]
async fn dead_nodes_are_redialled_early_only_if_one_more_failure_loses_the_quorum() {
    on_both(async |transport| {
        let all = ids::<7>();
        let at_least = |min| Quorums::at_least(min, all).expect("enough nodes");
        let weighted = Quorums::weights(
            all.into_iter().zip([1, 1, 4, 1, 1, 1, 1]),
            Share::more_than(1, 2),
        );
        let grid = Quorums::row([[all[0], all[1]], [all[2], all[3]]]);
        // The system, its size if it is a threshold, the dead nodes, and whether they are needed.
        for (system, size, dead, is_critical) in [
            (at_least(5), Some(5), 1, false),
            (at_least(5), Some(5), 2, true),
            (at_least(2), Some(2), 4, false),
            (weighted.expect("enough weight"), None, 1, true),
            (grid.expect("a grid"), None, 1, true),
        ] {
            for kind in ["system", "thrifty", "threshold"] {
                let cluster = Cluster::start(transport, [2; 7]);
                let disk = cluster.client().await;
                let thrifty = Thrifty::in_order(&system, all);
                (0..dead).for_each(|index| cluster.kill(index));
                for _ in 0..250 {
                    let read = disk.read(EMPTY);
                    let result = match (kind, size) {
                        ("threshold", Some(size)) => read.threshold(size).await,
                        ("thrifty", _) => read.with_thrifty(&thrifty).quorum_of(&system).await,
                        _ => read.quorum_of(&system).await,
                    };
                    result.expect("a quorum is up");
                    sleep(20 * MS).await;
                }
                // A thrifty call dials only when it needs the node, so make one that does.
                let before = cluster.dials(0);
                let is_early = if kind == "thrifty" {
                    for _ in 0..3 {
                        let _ = disk.node(all[0]).expect("a node").get(EMPTY).await;
                        sleep(110 * MS).await;
                    }
                    cluster.dials(0) >= before + 2
                } else {
                    before > 30
                };
                assert_eq!(
                    is_early, is_critical,
                    "{system}, {dead} dead, {kind}: {before}"
                );
            }
        }
    })
    .await;
}
