//! Members that move or are replaced, and wrong addresses in the log.

use gorums_runtime::Configuration;
use gorums_runtime::status::ClusterStatus;
use openraft::ChangeMembers;
use tokio::time::{sleep, timeout};

use crate::access::credentials;
use crate::cluster::{Cluster, GROUP, Setup, TIMEOUT, site, sites};
use crate::network::address;
use crate::types::{Command, Site};
use crate::{Result, SECOND};

/// Lets the cluster settle, and calls `members`. That fails for good after even a brief removal.
async fn assert_reachable(members: &Configuration) {
    sleep(10 * SECOND).await;
    let status = ClusterStatus::query(members, SECOND).await;
    assert!(
        status.answers().values().all(|answer| answer.is_ok()),
        "{status}"
    );
}

/// Follows the README's procedure for a lost disk, and then restarts a member with its old list.
async fn replace_third_member(cluster: Cluster, removes_first: bool) -> Result {
    let cluster = cluster.three_voters(Setup::default()).await?;
    cluster.kill(3).await?;
    if removes_first {
        cluster.set_voters([1, 2]).await?;
    }

    cluster
        .start(4, &Setup::listing([(1, 1), (2, 2), (4, 3)]))
        .await?;
    let leader = cluster.member(1);
    timeout(TIMEOUT, leader.raft.add_learner(4, site(3), true)).await??;
    cluster.set_voters([1, 2, 4]).await?;
    assert_eq!(cluster.get(4).await?, "first");

    sleep(5 * SECOND).await;
    let status = ClusterStatus::query(&cluster.system(2).configuration(), SECOND).await;
    assert!(status.is_healthy(), "{status}");

    cluster.kill(1).await?;
    cluster.start(2, &Setup::default()).await?;
    cluster.put(2, "second").await?;
    assert_eq!(cluster.get(4).await?, "second");
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn new_id_replaces_a_member_at_its_address() -> Result {
    for removes_first in [false, true] {
        replace_third_member(Cluster::new(), removes_first).await?;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn new_id_replaces_a_member_over_tls() -> Result {
    for has_node_keys in [false, true] {
        let members = credentials(has_node_keys)?;
        let cluster = Cluster::new()
            .configure(move |id, system| system.tls(members[id as usize - 1].clone()));
        replace_third_member(cluster, false).await?;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn all_members_follow_a_move_in_the_log() -> Result {
    let cluster = Cluster::new().three_voters(Setup::default()).await?;
    cluster
        .start(3, &Setup::listing([(1, 1), (2, 2), (3, 9)]))
        .await?;
    cluster.set_hosts([(3, 9)]).await?;
    cluster.assert_healthy().await?;

    cluster.start(2, &Setup::default()).await?;
    cluster.assert_healthy().await
}

#[tokio::test(start_paused = true)]
async fn running_member_follows_two_that_exchange_their_addresses() -> Result {
    let cluster = Cluster::new().three_voters(Setup::default()).await?;
    let setup = Setup::listing([(1, 1), (2, 3), (3, 2)]);
    cluster.kill(3).await?;
    cluster.start(2, &setup).await?;
    cluster.start(3, &setup).await?;
    sleep(5 * SECOND).await;

    cluster.set_hosts(setup.list).await?;
    cluster.assert_healthy().await
}

/// Follows the README's procedure, with new hosts and with reused ones.
#[tokio::test(start_paused = true)]
async fn cluster_recovers_after_all_addresses_have_changed() -> Result {
    for [first, second, third] in [[7, 8, 9], [2, 3, 1], [2, 3, 9], [9, 1, 2], [2, 8, 7]] {
        let hosts = [(1, first), (2, second), (3, third)];
        let cluster = Cluster::new().three_voters(Setup::default()).await?;
        for id in 1..=3 {
            cluster.kill(id).await?;
        }

        let setup = Setup::listing(hosts);
        for id in 1..=3 {
            cluster.start(id, &setup).await?;
        }
        let members = cluster.system(3).configuration();
        timeout(2 * SECOND, cluster.set_hosts(hosts)).await??;

        assert_reachable(&members).await;
        cluster.assert_healthy().await?;
        for id in 1..=3 {
            assert_eq!(cluster.get(id).await?, "first");
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn cluster_with_snapshots_moves_and_replaces_a_member() -> Result {
    let cluster = Cluster::new().three_voters(Setup::default()).await?;
    cluster.compact_all().await?;
    for id in 1..=3 {
        cluster.kill(id).await?;
    }

    let moved = Setup::listing([(1, 7), (2, 8), (3, 9)]);
    for id in 1..=3 {
        cluster.start(id, &moved).await?;
    }
    cluster.set_hosts(moved.list).await?;
    cluster.assert_healthy().await?;

    // The new member gets a snapshot that still has the old addresses.
    cluster.kill(3).await?;
    cluster
        .start(4, &Setup::listing([(1, 7), (2, 8), (4, 9)]))
        .await?;
    cluster.add_learner(4, 9).await?;
    cluster.set_voters([1, 2, 4]).await?;
    assert_eq!(cluster.get(4).await?, "first");
    assert_eq!(cluster.disk(4).state().installed_records, 1);
    cluster.assert_healthy().await
}

/// Follows the README's procedure.
#[tokio::test(start_paused = true)]
async fn drill_with_another_name_leaves_the_original_alone() -> Result {
    let original = Cluster::new().configure(|_, system| system.cluster("prod"));
    let original = original.three_voters(Setup::default()).await?;
    original.compact_all().await?;

    // The third copy stays down, so the others also try its address in the log.
    let copy = original
        .copy()
        .configure(|_, system| system.cluster("drill"));
    let setup = Setup::listing([(1, 7), (2, 8), (3, 9)]);
    copy.start(1, &setup).await?;
    copy.start(2, &setup).await?;
    copy.put(1, "drilled").await?;

    for id in 1..=3 {
        sleep(5 * SECOND).await;
        original.start(id, &Setup::default()).await?;
    }
    for id in 1..=3 {
        assert_eq!(original.records(id).await?, ["first"]);
    }
    original.assert_healthy().await?;

    copy.start(3, &setup).await?;
    copy.set_hosts(setup.list).await?;
    assert_eq!(copy.records(3).await?, ["first", "drilled"]);
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn status_names_a_learner_that_the_system_cannot_list() -> Result {
    let cluster = Cluster::new().three_voters(Setup::default()).await?;
    for (id, endpoint, cause) in [
        (4, format!("http://{}", address(4)), "http://"),
        (1 << 32, address(4), "is not between 1 and 4294967295"),
        (4, address(1), "the same address"),
        (4, address(2), "the same address"),
    ] {
        let learner = [(id, Site { endpoint })];
        cluster
            .change(ChangeMembers::AddNodes(learner.into()))
            .await?;
        cluster.assert_problem(cause).await?;

        cluster
            .change(ChangeMembers::RemoveNodes([id].into()))
            .await?;
        cluster.assert_healthy().await?;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn member_list_applies_if_the_log_has_no_valid_address() -> Result {
    let cluster = Cluster::new().one_voter(Setup::default()).await?;
    let endpoint = "localhost".to_owned();
    cluster
        .change(ChangeMembers::SetNodes([(1, Site { endpoint })].into()))
        .await?;

    cluster.grow().await?;
    cluster.put(2, "second").await?;
    assert_eq!(cluster.get(3).await?, "second");
    cluster.assert_healthy().await
}

#[tokio::test(start_paused = true)]
async fn member_keeps_its_address_against_a_typing_error_even_while_it_is_down() -> Result {
    let cluster = Cluster::new().one_voter(Setup::default()).await?;
    cluster.found_other_group(1).await?;
    cluster.add_learner(4, 3).await?;

    cluster.kill(3).await?;
    cluster.start(1, &Setup::default()).await?;
    let members = cluster.system(1).configuration();
    sleep(10 * SECOND).await;

    cluster.start(3, &Setup::default()).await?;
    assert_reachable(&members).await;
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn groups_that_disagree_settle_on_the_address_that_works() -> Result {
    for has_moved in [false, true] {
        let cluster = Cluster::new().three_voters(Setup::default()).await?;
        cluster.found_other_group(2).await?;
        if has_moved {
            cluster
                .start(3, &Setup::listing([(1, 1), (2, 2), (3, 9)]))
                .await?;
        }
        cluster.set_hosts([(3, 9)]).await?;
        sleep(5 * SECOND).await;

        // Neither an election nor a forwarded write brings the wrong address back.
        cluster.member(1).raft.trigger().transfer_leader(3).await?;
        cluster
            .other_member(2)
            .raft
            .trigger()
            .transfer_leader(3)
            .await?;
        sleep(SECOND).await;
        for id in [1, 2, 1, 2] {
            let member = cluster.other_member(id);
            let written = member.client_write(Command::deposit(2));
            let both = async { tokio::join!(written, cluster.put(id, "second")) };
            let (written, put) = timeout(SECOND / 10, both).await?;
            written?;
            put?;
            sleep(SECOND).await;
        }
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn members_survive_a_move_to_wrong_addresses_and_status_shows_it() -> Result {
    let cluster = Cluster::new().three_voters(Setup::default()).await?;
    sleep(SECOND).await;
    cluster.set_hosts([(2, 8), (3, 9)]).await?;
    sleep(5 * SECOND).await;
    cluster.assert_problem("the member lists differ").await?;

    cluster.put(2, "second").await?;
    for id in 1..=3 {
        assert_eq!(cluster.get(id).await?, "second");
    }

    cluster.set_hosts([(2, 2), (3, 3)]).await?;
    cluster.assert_healthy().await
}

#[tokio::test(start_paused = true)]
async fn address_that_the_operator_sets_outlasts_an_outage() -> Result {
    let cluster = Cluster::new().three_voters(Setup::default()).await?;
    sleep(SECOND).await;
    for id in [1, 2] {
        cluster.system(id).replace_address(3, &address(9))?;
    }

    for outage in [3 * SECOND, 5 * SECOND] {
        cluster.kill(3).await?;
        sleep(outage).await;
        cluster
            .start(3, &Setup::listing([(1, 1), (2, 2), (3, 9)]))
            .await?;
        cluster.assert_healthy().await?;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn group_that_a_process_has_left_does_not_undo_a_removal() -> Result {
    let cluster = Cluster::new().one_voter(Setup::default()).await?;
    cluster.add_learner(2, 2).await?;
    cluster.add_learner(3, 3).await?;
    sleep(SECOND).await;

    for id in [2, 3] {
        cluster
            .change(ChangeMembers::RemoveNodes([id].into()))
            .await?;
        sleep(SECOND).await;
    }

    cluster.kill(3).await?;
    cluster.system(1).remove_member(3)?;
    cluster.system(2).remove_member(3)?;
    cluster.assert_healthy().await
}

#[tokio::test(start_paused = true)]
async fn leader_that_has_left_does_not_undo_a_removal() -> Result {
    let cluster = Cluster::new().three_voters(Setup::default()).await?;
    sleep(SECOND).await;
    cluster.set_voters([2, 3]).await?;
    sleep(5 * SECOND).await;
    cluster.set_voters([2]).await?;
    sleep(SECOND).await;

    cluster.kill(3).await?;
    cluster.system(1).remove_member(3)?;
    cluster.system(2).remove_member(3)?;
    cluster.assert_healthy().await
}

#[tokio::test(start_paused = true)]
async fn members_stay_reachable_whatever_addresses_two_groups_give_them() -> Result {
    let mut rng = fastrand::Rng::with_seed(1);
    for _ in 0..8 {
        let cluster = Cluster::new().three_voters(Setup::default()).await?;
        cluster.found_other_group(2).await?;
        sleep(5 * SECOND).await;
        let configurations = [1, 2, 3].map(|id| cluster.system(id).configuration());

        for leader in [cluster.member(1), cluster.other_member(2)] {
            let hosts = [1, 2, 3].map(|id| (id, rng.u16(1..=5)));
            println!("{hosts:?}");

            // The change may cost the leader its majority, and so fail.
            let change = ChangeMembers::SetNodes(sites(hosts));
            let _ = timeout(SECOND / 2, leader.raft.change_membership(change, false)).await;
        }

        sleep(10 * SECOND).await;
        futures::future::join_all(configurations.iter().map(assert_reachable)).await;
    }
    Ok(())
}

/// Each move is in the log of one group, or only in the other members' lists.
#[tokio::test(start_paused = true)]
async fn member_that_keeps_moving_and_listens_late_is_reached() -> Result {
    for seed in 0..4 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let mut cluster = Cluster::new().rare_heartbeats();
        cluster.group_ids = Vec::from_iter(GROUP..=GROUP + seed);
        let cluster = cluster.three_voters(Setup::default()).await?;
        for &group in &cluster.group_ids[1..] {
            cluster.group(group).found(1).await?;
            cluster.group(group).grow().await?;
        }
        sleep(SECOND).await;

        for host in 10..15 {
            cluster.kill(3).await?;
            let group = rng.choice(&cluster.group_ids).filter(|_| rng.bool());
            if let Some(&group) = group {
                cluster.group(group).set_hosts([(3, host)]).await?;
            } else {
                cluster.system(1).replace_address(3, &address(host))?;
                cluster.system(2).replace_address(3, &address(host))?;
            }
            sleep(rng.u32(3..10) * SECOND).await;

            let setup = Setup::listing([(1, 1), (2, 2), (3, host)]);
            cluster.start(3, &setup).await?;
            sleep(16 * SECOND).await;
            for id in [1, 2] {
                let connected = cluster.system(id).connectivity().connected();
                assert_eq!(connected.len(), 3, "seed {seed}, host {host}, at {id}");
            }
        }
    }
    Ok(())
}
