//! Members that are down, silent, distant or stalled.

use std::future::poll_fn;
use std::pin::pin;
use std::time::Duration;

use futures::future::{join_all, try_join_all};
use futures::stream::{FuturesUnordered, TryStreamExt};
use gorums_runtime::NodeId;
use gorums_runtime::tonic::Code;
use tokio::time::{sleep, timeout};

use crate::cluster::{Cluster, ENCODINGS, GROUP, Setup, sites};
use crate::network::Network;
use crate::storage::Health;
use crate::types::Command;
use crate::{Result, SECOND};

#[tokio::test(start_paused = true)]
async fn leader_purges_during_an_outage_and_the_member_catches_up_at_once() -> Result {
    // The member catches up from the log, or from a snapshot.
    for writes in [5, 100] {
        let mut cluster = Cluster::new().short_logs();
        cluster.config.backoff = Some("7s".to_owned());
        let cluster = cluster.three_voters(Setup::default()).await?;

        sleep(SECOND).await;
        cluster.kill(3).await?;
        for amount in 0..writes {
            cluster.write(1, Command::deposit(amount)).await?;
            sleep(SECOND / 5).await;
        }
        sleep(30 * SECOND).await;

        let disk = cluster.disk(1);
        let len = disk.state().entries.len();
        assert!(len <= 30, "the leader keeps {len} entries");

        let loads = disk.state().snapshot_loads;
        sleep(10 * SECOND).await;
        assert_eq!(disk.state().snapshot_loads, loads);

        cluster.start(3, &Setup::default()).await?;
        let connectivity = cluster.system(1).connectivity();
        connectivity
            .wait_until(|ids| ids.contains(&NodeId::new(3)))
            .await?;
        sleep(SECOND / 10).await;
        assert_eq!(cluster.disk(3).state().records, disk.state().records);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn new_leader_finds_the_end_of_a_log_without_a_search() -> Result {
    const ROUND_TRIP: Duration = Duration::from_millis(40);
    for encoding in ENCODINGS {
        let setup = Setup::encoding(encoding);
        let mut cluster = Cluster::new();
        cluster.network = Network::with_round_trip(ROUND_TRIP);
        let cluster = cluster.three_voters(setup.clone()).await?;

        cluster.kill(3).await?;
        join_all((0..2000).map(|amount| cluster.write(1, Command::deposit(amount)))).await;
        cluster.member(1).raft.trigger().transfer_leader(2).await?;
        sleep(SECOND).await;

        cluster.start(3, &setup).await?;
        cluster.system(2).connectivity().wait_for(3).await?;
        sleep(6 * ROUND_TRIP).await;
        assert_eq!(cluster.disk(3).state().records.len(), 2001);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn leaders_are_elected_with_a_round_trip_of_130_ms() -> Result {
    for has_pre_vote in [false, true] {
        let mut cluster = Cluster::new();
        cluster.network = Network::with_round_trip(Duration::from_millis(130));
        cluster.config.enable_pre_vote = Some(has_pre_vote);

        let setup = Setup::default();
        for id in 1..=3 {
            cluster.start(id, &setup).await?;
        }
        cluster.member(1).raft.initialize(sites(setup.list)).await?;

        // The first leaders may be short-lived.
        sleep(5 * SECOND).await;
        timeout(5 * SECOND, cluster.put(2, "first")).await??;
        assert_eq!(cluster.get(3).await?, "first");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn forwarded_write_fails_soon_after_a_silent_leader_is_replaced() -> Result {
    let cluster = Cluster::new().three_voters(Setup::default()).await?;
    cluster.put(2, "second").await?;
    cluster.network.set_silent(&[1]);

    let written = timeout(4 * SECOND, cluster.write(2, Command::deposit(1))).await?;
    let error = written.expect_err("the outcome is unknown");
    assert_eq!(error.code(), Code::Unavailable);
    assert!(error.message().contains("may still take effect"), "{error}");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn steady_forwarded_writes_end_soon_after_a_silent_leader_is_replaced() -> Result {
    for has_hung_disk in [false, true] {
        let cluster = Cluster::new().three_voters(Setup::default()).await?;
        cluster.put(2, "second").await?;
        cluster.put(3, "third").await?;
        if has_hung_disk {
            cluster.set_health(1, Health::Hung);
        } else {
            cluster.network.set_silent(&[1]);
        }

        // One of the two members goes on to forward to the other.
        let write = async |amount: u64| {
            sleep(Duration::from_millis(5 * amount)).await;
            let written = cluster.write(2 + amount % 2, Command::deposit(amount));
            timeout(4 * SECOND, written).await
        };
        let outcomes = try_join_all((0..600).map(write)).await?;
        assert!(outcomes[0].is_err() && outcomes[599].is_ok());
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn unsent_write_goes_to_the_next_leader() -> Result {
    // The connection for writes has never opened, or has closed before the host vanished.
    for has_crashed in [false, true] {
        let cluster = Cluster::new().three_voters(Setup::default()).await?;
        if has_crashed {
            cluster.put(2, "second").await?;
            cluster.kill(1).await?;
        }
        cluster.network.set_silent(&[1]);
        sleep(SECOND / 100).await;

        cluster.put(2, "third").await?;
        assert_eq!(cluster.get(3).await?, "third");
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn forwarded_writes_keep_their_order_and_do_not_wake_each_other() -> Result {
    let mut cluster = Cluster::new();
    cluster.network = Network::with_round_trip(Duration::from_millis(20));
    let cluster = cluster.three_voters(Setup::default()).await?;
    sleep(SECOND).await;

    let cluster = &cluster;
    let count_polls = |amount| async move {
        sleep(Duration::from_millis(amount)).await;
        let mut write = pin!(cluster.write(2, Command::deposit(amount)));
        let mut polls = 0;
        let counted = poll_fn(|cx| {
            polls += 1;
            write.as_mut().poll(cx)
        });
        counted.await.map(|_| polls)
    };

    let mut writes = FuturesUnordered::from_iter((0..100).map(count_polls));
    while let Some(polls) = writes.try_next().await? {
        assert!(polls <= 5, "{polls} polls");
    }

    let sent = (0..100).map(|amount| Command::deposit(amount).to_string());
    assert_eq!(cluster.records(1).await?[1..], Vec::from_iter(sent));
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn slow_forwarded_write_outlasts_a_handover_and_a_drain() -> Result {
    for encoding in ENCODINGS {
        let cluster = Cluster::new()
            .three_voters(Setup::encoding(encoding))
            .await?;
        let handover = async {
            sleep(SECOND).await;
            cluster.member(1).raft.trigger().transfer_leader(3).await?;
            sleep(3 * SECOND).await;
            cluster.drain(1).await
        };

        let (written, handed_over) = tokio::join!(cluster.write(2, Command::Slow(7)), handover);
        handed_over?;
        written?;
        assert!(cluster.member(3).raft.is_leader());
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn abandoned_writes_to_a_stalled_group_do_not_block_another() -> Result {
    let cluster = Cluster::new().three_voters(Setup::default()).await?;
    cluster.found_other_group(1).await?;

    let writes = (0..1100).map(|_| timeout(SECOND, cluster.write(2, Command::Slow(1000))));
    let outcomes = join_all(writes).await;
    assert!(outcomes.iter().all(|outcome| outcome.is_err()));

    let member = cluster.other_member(2);
    timeout(SECOND, member.client_write(Command::deposit(2))).await??;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn status_shows_a_process_without_the_group_until_it_returns_or_leaves() -> Result {
    let cluster = Cluster::new().three_voters(Setup::default()).await?;
    let member = cluster.groups(3).remove(GROUP).ok_or("no member")?;
    cluster.assert_problem("cannot replicate to node 3").await?;

    cluster.groups(3).insert(GROUP, member);
    cluster.assert_healthy().await?;

    cluster.member(3).raft.shutdown().await?;
    cluster.assert_problem("cannot replicate to node 3").await?;

    cluster.set_voters([1, 2]).await?;
    cluster.assert_healthy().await
}

#[tokio::test(start_paused = true)]
async fn idle_groups_are_not_polled() -> Result {
    let mut cluster = Cluster::new();
    cluster.config.heartbeat_interval = 100_000;
    cluster.config.election_timeout_min = 300_000;
    cluster.config.election_timeout_max = 400_000;
    let _cluster = cluster.three_voters(Setup::default()).await?;
    sleep(SECOND).await;

    let runtime = tokio::runtime::Handle::current().metrics();
    let earlier_wakes = runtime.worker_park_count(0);
    sleep(60 * SECOND).await;

    // The connections' keepalive remains. Five checks a second would add 300 wakes.
    let wakes = runtime.worker_park_count(0) - earlier_wakes;
    assert!(wakes < 300, "{wakes} wakes");
    Ok(())
}
