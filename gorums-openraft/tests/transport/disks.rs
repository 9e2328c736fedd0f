//! Disks that are full or hang, and the append timeout.

use std::time::Duration;

use futures::future::try_join_all;
use gorums_runtime::testing::Link;
use gorums_runtime::tonic::Code;
use tokio::time::{sleep, timeout};

use crate::cluster::{Cluster, GROUP, OTHER_GROUP, Setup, TRANSPORTS};
use crate::storage::{Health, Storage};
use crate::types::Command;
use crate::{Result, SECOND};

const APPEND_TIMEOUT: Duration = Duration::from_secs(3);

fn with_timeout(limit: Duration) -> Setup {
    Setup {
        append_timeout: Some(limit),
        ..Setup::default()
    }
}

/// Writes ten times a second.
async fn write_steadily(cluster: &Cluster, id: u64, seconds: u64) -> Result {
    for amount in 0..10 * seconds {
        cluster.write(id, Command::deposit(amount)).await?;
        sleep(SECOND / 10).await;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn status_blames_only_the_follower_whose_storage_has_failed() -> Result {
    for health in [Health::Full, Health::Panicking] {
        let cluster = Cluster::new().short_logs();
        let cluster = cluster.three_voters(Setup::default()).await?;
        cluster.set_health(3, health);

        // The leader sends entries at first, and later snapshots.
        for _ in 0..6 {
            write_steadily(&cluster, 1, 1).await?;
            assert_eq!(cluster.impaired().await?, [3], "{health:?}");
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn leaders_purge_while_a_disk_hangs_and_the_member_catches_up_at_once() -> Result {
    for health in [Health::Hung, Health::FlushHung] {
        let mut cluster = Cluster::new().short_logs();
        cluster.config.backoff = Some("7s".to_owned());
        let cluster = cluster.three_voters(with_timeout(APPEND_TIMEOUT)).await?;
        cluster.found_other_group(2).await?;
        let other = cluster.group(OTHER_GROUP);
        sleep(SECOND).await;

        let leader_disks = [cluster.disk(1), other.disk(2)];
        for disk in &leader_disks {
            disk.state().snapshot_loads = 0;
        }

        cluster.set_health(3, health);
        for second in 1..=12 {
            tokio::try_join!(write_steadily(&cluster, 1, 1), write_steadily(&other, 2, 1))?;
            let impaired = cluster.impaired().await?;
            match second {
                ..=2 => assert!(impaired.is_empty(), "{impaired:?}"),
                3 => assert!(impaired.iter().all(|id| *id == 3), "{impaired:?}"),
                4.. => assert_eq!(impaired, [3], "{health:?}"),
            }
        }

        for disk in &leader_disks {
            let state = disk.state();
            assert!(state.entries.len() <= 30, "{} entries", state.entries.len());
            assert_eq!(state.snapshot_loads, 1);
        }

        cluster.set_health(3, Health::Working);
        sleep(SECOND / 10).await;
        for group in [&cluster, &other] {
            assert_eq!(group.disk(3).state().records, group.disk(1).state().records);
        }
        cluster.assert_healthy().await?;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn leader_reports_a_hung_member_that_has_no_append_timeout() -> Result {
    let cluster = Cluster::new()
        .three_voters(with_timeout(APPEND_TIMEOUT))
        .await?;
    cluster.start(3, &Setup::default()).await?;
    cluster.assert_healthy().await?;

    cluster.set_health(3, Health::FlushHung);
    write_steadily(&cluster, 1, 2).await?;
    cluster.assert_problem("cannot replicate to node 3").await?;

    cluster.set_health(3, Health::Working);
    cluster.assert_healthy().await?;

    // The report also ends with the member's removal, although a heartbeat still waits.
    cluster.set_health(3, Health::Hung);
    write_steadily(&cluster, 1, 2).await?;
    cluster.assert_problem("cannot replicate to node 3").await?;

    cluster.set_voters([1, 2]).await?;
    cluster.assert_healthy().await
}

#[tokio::test(start_paused = true)]
async fn hung_group_does_not_use_up_the_handlers_of_another() -> Result {
    let cluster = Cluster::new()
        .three_voters(with_timeout(SECOND / 100))
        .await?;
    cluster.found_other_group(1).await?;

    // A leader that resent after each timeout would start more than 1,024 handlers.
    cluster.disk(3).set_health(Health::Hung);
    write_steadily(&cluster, 1, 20).await?;

    let other = cluster.group(OTHER_GROUP);
    other.put(1, "second").await?;
    assert_eq!(timeout(SECOND, other.get(3)).await??, "second");
    Ok(())
}

/// Lets the disk of member 3 hang in several ways, and checks that the cluster is whole again after
/// the `repair`.
async fn check_repair(repair: impl AsyncFn(&Cluster, &Setup) -> Result) -> Result {
    let hangs = [
        (Health::Hung, with_timeout(APPEND_TIMEOUT), 5),
        (Health::FlushHung, with_timeout(APPEND_TIMEOUT), 5),
        (Health::Hung, with_timeout(APPEND_TIMEOUT), 1),
        (Health::Hung, Setup::default(), 1),
    ];
    for (health, setup, seconds) in hangs {
        for transport in TRANSPORTS {
            let cluster = Cluster::new().short_logs().rare_heartbeats();
            let cluster = cluster.transport(transport);
            let cluster = cluster.three_voters(setup.clone()).await?;
            sleep(SECOND).await;

            // A task that waits for the member's shutdown would keep the member too.
            let _hung_member = cluster.member(3);
            cluster.disk(3).set_health(health);
            write_steadily(&cluster, 1, seconds).await?;

            repair(&cluster, &setup).await?;
            write_steadily(&cluster, 1, 4).await?;
            assert_eq!(
                cluster.disk(3).state().records.len(),
                cluster.disk(1).state().records.len(),
                "{health:?} for {seconds} s, {transport:?}"
            );
            cluster.assert_healthy().await?;
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn hung_member_that_is_removed_and_added_again_catches_up() -> Result {
    check_repair(async |cluster, setup| {
        cluster.set_voters([1, 2]).await?;
        cluster.groups(3).remove(GROUP);
        cluster.replace_member(3, Storage::default(), setup).await?;
        cluster.add_learner(3, 3).await
    })
    .await
}

#[tokio::test(start_paused = true)]
async fn hung_member_that_starts_again_on_a_mirror_catches_up() -> Result {
    check_repair(async |cluster, setup| {
        let mirror = cluster.disk(3).copy();
        cluster.replace_member(3, mirror, setup).await
    })
    .await
}

#[tokio::test(start_paused = true)]
async fn report_of_a_hung_disk_ends_only_with_the_removal_of_its_group() -> Result {
    let cluster = Cluster::new()
        .three_voters(with_timeout(APPEND_TIMEOUT))
        .await?;
    cluster.disk(3).set_health(Health::Hung);
    write_steadily(&cluster, 1, 4).await?;
    cluster.set_voters([1, 2]).await?;

    cluster.groups(3).remove(OTHER_GROUP);
    cluster.groups(3).insert(GROUP, cluster.member(3));
    cluster.assert_problem("check the storage").await?;

    cluster.groups(3).remove(GROUP);
    cluster.assert_healthy().await
}

/// Returns a cluster with a backlog of eight appends for member 3, which take a second each.
async fn cluster_with_backlog(setup: Setup) -> Result<Cluster> {
    let cluster = Cluster::new();
    cluster
        .network
        .set_link(1, 3, Link::new().with_rate(8 * 300_000));
    let cluster = cluster.three_voters(setup).await?;

    let text = "x".repeat(300_000);
    try_join_all((0..8).map(|_| cluster.put(1, &text))).await?;
    Ok(cluster)
}

#[tokio::test(start_paused = true)]
async fn append_timeout_spares_a_slow_link_that_makes_progress() -> Result {
    for limit in [APPEND_TIMEOUT, Duration::MAX] {
        let cluster = cluster_with_backlog(with_timeout(limit)).await?;
        for _ in 0..10 {
            sleep(SECOND).await;
            assert_eq!(cluster.problems().await?, "");
        }
        assert_eq!(cluster.disk(3).state().records.len(), 9);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn entries_that_are_answered_late_are_not_resent() -> Result {
    let cluster = cluster_with_backlog(with_timeout(SECOND / 2)).await?;
    sleep(10 * SECOND).await;
    assert_eq!(cluster.disk(3).state().records.len(), 9);

    cluster.kill(2).await?;
    timeout(SECOND, cluster.put(1, "last")).await?
}

#[tokio::test(start_paused = true)]
async fn status_shows_an_append_timeout_below_the_round_trip() -> Result {
    let cluster = Cluster::new();
    cluster
        .network
        .set_link(1, 3, Link::new().with_delay(SECOND / 20));
    let cluster = cluster.one_voter(with_timeout(SECOND / 50)).await?;
    cluster.add_learner(3, 3).await?;
    cluster.assert_problem("raise append_timeout").await
}

#[tokio::test(start_paused = true)]
async fn append_timeout_does_not_blame_the_leader_for_a_partition() -> Result {
    let cluster = Cluster::new()
        .three_voters(with_timeout(APPEND_TIMEOUT))
        .await?;
    cluster.network.set_silent(&[3]);
    cluster.put(1, "second").await?;

    // Each query waits a second for the silent member.
    for _ in 0..20 {
        assert_eq!(cluster.impaired().await?, Vec::<u64>::new());
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn first_forwarded_write_fails_soon_after_a_hung_leader_is_replaced() -> Result {
    let cluster = Cluster::new().three_voters(Setup::default()).await?;
    sleep(SECOND).await;
    cluster.set_health(1, Health::Hung);

    let written = timeout(4 * SECOND, cluster.write(2, Command::deposit(1))).await?;
    let error = written.expect_err("the outcome is unknown");
    assert_eq!(error.code(), Code::Unavailable);
    Ok(())
}
