//! The status of a group whose members refuse the requests for their votes.

use std::sync::Arc;
use std::time::Duration;

use gorums_openraft::Member;
use gorums_runtime::status::ClusterStatus;
use tokio::time::{Instant, sleep};

use crate::cluster::{Cluster, GROUP, Setup, TRANSPORTS, sites};
use crate::settings::Token;
use crate::storage::Storage;
use crate::types::Types;
use crate::{Result, SECOND};

const CANNOT_ELECT: &str = "Raft group 7 cannot elect a leader";

/// Starts three processes, and lets the first initialize a group of all three.
async fn initialize(cluster: &Cluster) -> Result {
    let setup = Setup::default();
    for id in 1..=3 {
        cluster.start(id, &setup).await?;
    }
    Ok(cluster.member(1).raft.initialize(sites(setup.list)).await?)
}

/// Takes the member out of its process's service, as if the program had not inserted it.
fn hide(cluster: &Cluster, id: u64) -> Arc<Member<Types, Storage>> {
    cluster.groups(id).remove(GROUP).expect("a member")
}

async fn assert_no_report(cluster: &Cluster, duration: Duration) -> Result {
    let end = Instant::now() + duration;
    while Instant::now() < end {
        let problems = cluster.problems().await?;
        assert!(!problems.contains(CANNOT_ELECT), "{problems}");
        sleep(SECOND / 10).await;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn status_shows_a_missing_group_until_a_leader_is_elected() -> Result {
    for transport in TRANSPORTS {
        for has_pre_vote in [true, false] {
            let mut cluster = Cluster::new().transport(transport);
            cluster.config.enable_pre_vote = Some(has_pre_vote);
            initialize(&cluster).await?;
            let second = hide(&cluster, 2);
            let third = hide(&cluster, 3);

            assert_no_report(&cluster, SECOND).await?;
            cluster.assert_problem(CANNOT_ELECT).await?;
            cluster.assert_problem("node 2").await?;
            cluster.assert_problem("there is no group 7 here").await?;

            cluster.groups(2).insert(GROUP, second);
            cluster.put(1, "first").await?;
            assert_no_report(&cluster, 3 * SECOND).await?;

            cluster.groups(3).insert(GROUP, third);
            cluster.assert_healthy().await?;
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn report_outlasts_a_dropped_member_and_ends_with_openraft() -> Result {
    for shuts_down in [true, false] {
        let cluster = Cluster::new();
        initialize(&cluster).await?;
        let rafts = [1, 2, 3].map(|id| hide(&cluster, id).raft.clone());
        cluster.assert_problem(CANNOT_ELECT).await?;

        if shuts_down {
            rafts[0].shutdown().await?;
        } else {
            drop(rafts);
        }
        sleep(SECOND / 10).await;
        assert_no_report(&cluster, SECOND).await?;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn status_shows_votes_that_lack_a_token() -> Result {
    for transport in TRANSPORTS {
        let cluster = Cluster::new()
            .transport(transport)
            .configure_router(|router| router.intercept(Token));
        initialize(&cluster).await?;
        sleep(3 * SECOND).await;

        let operator = cluster.client().intercept(Token).connect().await?;
        let status = ClusterStatus::query(&operator.configuration(), SECOND).await;
        let report = status.to_string();
        assert!(report.contains(CANNOT_ELECT), "{report}");
        assert!(report.contains("the call needs a token"), "{report}");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn report_follows_the_cause_and_leaves_outages_to_the_system() -> Result {
    let cluster = Cluster::new().three_voters(Setup::default()).await?;
    sleep(SECOND).await;
    let third = hide(&cluster, 3);
    third.raft.shutdown().await?;
    cluster.network.set_silent(&[1]);
    cluster.assert_problem("there is no group 7 here").await?;

    cluster.groups(3).insert(GROUP, third);
    cluster.assert_problem("raft stopped").await?;

    cluster.network.disconnect(3);
    sleep(SECOND).await;
    assert_no_report(&cluster, 5 * SECOND).await
}

#[tokio::test(start_paused = true)]
async fn report_ends_when_the_same_leader_returns() -> Result {
    let cluster = Cluster::new().three_voters(Setup::default()).await?;
    sleep(SECOND).await;
    hide(&cluster, 3).raft.shutdown().await?;
    cluster.kill(1).await?;
    cluster.assert_problem(CANNOT_ELECT).await?;

    cluster.start(1, &Setup::default()).await?;
    cluster.put(1, "second").await?;
    sleep(2 * SECOND).await;
    assert_no_report(&cluster, 3 * SECOND).await
}

#[tokio::test(start_paused = true)]
async fn refusals_of_a_minority_are_not_reported_during_many_elections() -> Result {
    let cluster = Cluster::new().three_voters(Setup::default()).await?;
    hide(&cluster, 3).raft.shutdown().await?;

    for (old, new) in [(1, 2), (2, 1)].repeat(6) {
        let leader = cluster.member(old);
        leader.raft.trigger().transfer_leader(new).await?;
        assert_no_report(&cluster, SECOND / 3).await?;
        assert_eq!(leader.raft.current_leader().await, Some(new));
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn rolling_restart_and_replacement_are_not_reported() -> Result {
    let cluster = Cluster::new().three_voters(Setup::default()).await?;
    for id in 1..=3 {
        // The process refuses votes while its system drains, and until it has opened its storage.
        cluster.member(id).raft.shutdown().await?;
        assert_no_report(&cluster, 3 * SECOND).await?;

        cluster.start(id, &Setup::default()).await?;
        let member = hide(&cluster, id);
        assert_no_report(&cluster, 3 * SECOND).await?;

        cluster.groups(id).insert(GROUP, member);
        cluster.put(id, "restarted").await?;
    }

    cluster.kill(3).await?;
    let setup = Setup::listing([(1, 1), (2, 2), (4, 3)]);
    cluster.start(4, &setup).await?;
    assert_no_report(&cluster, 3 * SECOND).await?;

    cluster.add_learner(4, 3).await?;
    cluster.set_voters([1, 2, 4]).await?;
    assert_no_report(&cluster, 3 * SECOND).await
}
