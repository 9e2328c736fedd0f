//! The wait of a new file for its witnesses.

use std::collections::BTreeSet;
use std::env;
use std::time::Duration;

use futures::FutureExt;
use futures::future::join_all;
use gorums_runtime::{NodeId, Transport};
use tokio::time::{Instant, sleep};

use super::Log;
use super::cluster::{Cluster, PATIENCE, SECOND, Setup};
use crate::store::proto::Greeting;
use crate::{Batch, StoreError};

#[test]
fn first_start_needs_more_than_half_of_the_others() {
    for (size, needed) in [(1, 1), (2, 2), (3, 3), (4, 3), (5, 4)] {
        let cluster = Cluster::new(size);
        let up: Vec<u32> = (1..=needed).collect();
        assert_eq!(cluster.serving(&up[1..]), [], "{size} members");
        assert_eq!(cluster.serving(&up), up, "{size} members");
    }
}

#[test]
fn members_that_start_apart_serve_promptly_after_the_last() {
    for transport in [Transport::NodeStream, Transport::Grpc] {
        for gap_ms in [0, 400, 1000, 1300, 2700, 40_000] {
            let cluster = Cluster::new(3);
            let setup = Setup::default().configure(move |_, builder| {
                builder.manager(|manager| manager.transport(transport))
            });

            cluster.run_with(setup, &[], async |members| {
                for id in cluster.ids() {
                    sleep(Duration::from_millis(gap_ms)).await;
                    members.start(cluster.open(id)).await.unwrap();
                }

                let started_at = Instant::now();
                assert_eq!(members.serving().await, [1, 2, 3]);
                let delay = started_at.elapsed();
                assert!(delay < SECOND / 4, "{transport:?}, {gap_ms} ms: {delay:?}");
            });
        }
    }
}

#[test]
fn silent_member_delays_a_first_start_by_one_timeout() {
    let cluster = Cluster::new(5);
    cluster.run(&[], async |members| {
        members.systems.cut_off(NodeId::new(5));
        for id in cluster.ids() {
            members.start(cluster.open(id)).await.unwrap();
        }

        let started_at = Instant::now();
        members.ready(1).await.unwrap().unwrap();
        assert!(started_at.elapsed() < 3 * SECOND);
    });
}

#[test]
fn only_a_start_that_serves_ends_the_wait() {
    let cluster = Cluster::new(3);
    cluster.run(&[1], async |members| {
        let commit = members.store(1).disk().commit(Batch::new().put("a", "1"));
        assert!(members.ready(1).await.is_none());
        assert_eq!(commit.now_or_never(), None);
    });

    cluster.run(&[], async |members| {
        let store = cluster.open(1);
        store.start_alone();
        members.start(store).await.unwrap();
        assert!(members.ready(1).await.is_none());
    });
}

#[test]
fn founder_serves_alone_only_at_its_first_start() {
    let cluster = Cluster::new(3);
    cluster.run(&[], async |members| {
        let store = cluster.open(1);
        store.found_alone().unwrap();
        members.serve(store).await.unwrap();
        members.commit(1).await.unwrap();
    });

    let error = cluster.open(1).found_alone().unwrap_err().to_string();
    assert!(error.contains("start without --found-alone"), "{error}");
}

#[test]
fn founder_is_still_rejected_by_a_reachable_witness() {
    let cluster = Cluster::used();
    cluster.wipe(1);
    cluster.run(&[2], async |members| {
        let served = members.serve(cluster.open_alone(1)).await;
        assert!(matches!(served, Err(StoreError::Lost { .. })), "{served:?}");
    });
}

#[test]
fn waiting_file_is_marked_in_a_later_run() {
    let cluster = Cluster::used();
    cluster.wipe(1);
    assert_eq!(cluster.serving(&[1]), []);
    assert_eq!(cluster.serving(&[1, 2]), []);

    let served = cluster.run(&[], async |members| {
        members.serve(cluster.open_alone(1)).await
    });
    assert!(matches!(served, Err(StoreError::Lost { .. })), "{served:?}");
}

/// Otherwise, the members that have no record would later reject the right file.
#[test]
fn waiting_file_is_not_recorded_before_it_is_accepted() {
    let cluster = Cluster::used();
    let right = cluster.label(1);
    cluster.wipe(1);
    cluster.wipe(2);
    assert_eq!(cluster.serving(&[1, 2]), []);

    cluster.set_label(1, &right);
    cluster.run(&[2], async |members| {
        members.serve(cluster.open_alone(1)).await.unwrap()
    });
}

#[test]
fn member_counts_only_once_its_record_is_durable() {
    let cluster = Cluster::new(2);
    cluster.run(&[2], async |members| {
        members.stalled.set(Some(2));
        let stall = cluster.disks[1].stall().await;
        members.start(cluster.open(1)).await.unwrap();
        assert!(members.ready(1).await.is_none());

        drop(stall);
        members.stalled.set(None);
        members.ready(1).await.unwrap().unwrap();
    });
}

#[test]
fn witness_whose_syncs_take_long_is_waited_for() {
    let cluster = Cluster::new(2);
    cluster.run(&[], async |members| {
        members.serve(cluster.open_alone(2)).await.unwrap();
        members.stalled.set(Some(2));
        let stall = cluster.disks[1].stall().await;
        members.start(cluster.open(1)).await.unwrap();
        sleep(5 * SECOND).await;

        drop(stall);
        members.stalled.set(None);
        members.ready(1).await.unwrap().unwrap();

        // On a busy disk, each repetition of a greeting would time out too.
        let error = members
            .system(1)
            .manager()
            .status()
            .nodes
            .remove(1)
            .last_error;
        assert!(error.is_none(), "{error:?}");
    });
}

#[test]
fn check_passes_only_once_the_end_of_the_wait_is_durable() {
    let cluster = Cluster::new(2);
    cluster.run(&[], async |members| {
        // The silent member leaves time to stall the disk.
        members.systems.cut_off(NodeId::new(2));
        members.start(cluster.open(2)).await.unwrap();
        members.start(cluster.open_alone(1)).await.unwrap();

        members.stalled.set(Some(1));
        let _stall = cluster.disks[0].stall().await;
        assert!(members.ready(1).await.is_none());
    });
}

#[test]
fn wait_is_shown_and_logged_with_the_missing_members() {
    let log = Log::of(&["new_file_waits"]);
    let expected = "has 1 of 3 required witnesses; missing members: 3 (Unavailable";

    Cluster::new(5).run(&[1, 2], async |members| {
        for (seconds, warnings) in [(4, 0), (4, 2), (60, 4)] {
            sleep(seconds * SECOND).await;
            assert_eq!(log.count(expected), warnings, "{}", log.text());

            let problems = members.problems(members.client()).await;
            assert!(problems.contains(expected), "{problems}");
        }
    });
}

#[test]
fn member_beyond_the_limit_causes_a_warning_once_a_minute() {
    let log = Log::of(&["member_ids_exhausted"]);
    let greeting = |sender| Greeting {
        sender,
        runs: vec![7],
        ..Greeting::default()
    };

    Cluster::new(1).run(&[1], async |members| {
        for member in 2..1025 {
            members.store(1).label().record(member, &greeting(member));
        }
        let run = &members.monitor(1).run;
        let greet = |member| run.receive(NodeId::new(member), &greeting(member)).unwrap();

        // The last record fits, and a recorded member is still checked.
        greet(1025);
        greet(2);
        assert_eq!(log.text(), "");

        greet(2000);
        greet(2001);
        assert_eq!(log.text().lines().count(), 1);
        for part in ["state.redb", "1024 member ids", "node 2000"] {
            assert_eq!(log.count(part), 1, "{}", log.text());
        }

        sleep(60 * SECOND).await;
        greet(2001);
        assert_eq!(log.text().lines().count(), 2);
    });
}

/// Starts random members on random links, and kills some of them early. Returns the members that
/// have completed a commit, and those that were not killed early.
fn random_run(
    cluster: &Cluster,
    rng: &mut fastrand::Rng,
    waits: bool,
) -> (BTreeSet<u32>, BTreeSet<u32>) {
    let up: Vec<u32> = cluster.ids().filter(|_| rng.u32(..10) < 8).collect();
    let survivors: BTreeSet<u32> = up.iter().copied().filter(|_| rng.u32(..4) > 0).collect();

    let commits = cluster.run(&[], async |members| {
        for &from in &up {
            for &to in up.iter().filter(|&&to| to != from) {
                let delay = Duration::from_millis(rng.u64(..100));
                members
                    .systems
                    .slow(NodeId::new(from), NodeId::new(to), delay);
            }
        }

        let mut commits = Vec::new();
        for &id in &up {
            let store = if waits {
                cluster.open(id)
            } else {
                cluster.open_alone(id)
            };
            let disk = store.disk();
            if members.start(store).await.is_ok() {
                commits.push((id, disk.commit(Batch::new().put("a", "1"))));
            }
        }

        let lives = up.iter().map(|&id| {
            let early = Duration::from_millis(rng.u64(..800));
            let life = if survivors.contains(&id) {
                PATIENCE
            } else {
                early
            };
            sleep(life).map(move |()| members.kill(id))
        });
        join_all(lives).await;
        commits
    });

    let completed = commits
        .into_iter()
        .filter_map(|(id, commit)| commit.now_or_never().unwrap().is_ok().then_some(id));
    (completed.collect(), survivors)
}

/// Returns whether an empty file has replaced one that had served, in the history of `seed`.
fn loses_state(clusters: &[Cluster], seed: u64, waits: bool) -> bool {
    let mut rng = fastrand::Rng::with_seed(seed);
    let cluster = &clusters[rng.usize(..clusters.len())];
    cluster.ids().for_each(|id| cluster.wipe(id));

    // Two sets of witnesses have this many members in common. With the file's own member among the
    // wiped ones, one of them keeps its record.
    let others = cluster.disks.len() - 1;
    let max_wiped = 2 * (others / 2 + 1) - others;

    let mut served = BTreeSet::new();
    let mut wiped = BTreeSet::new();
    let mut lost = BTreeSet::new();
    for _ in 0..6 {
        let (serving, survivors) = random_run(cluster, &mut rng, waits);
        if !serving.is_disjoint(&lost) {
            return true;
        }

        let intact: Vec<&u32> = survivors.difference(&wiped).collect();
        for id in intact.iter().filter(|id| served.contains(**id)) {
            assert!(
                intact.len() == 1 || serving.contains(*id),
                "seed {seed}: {id} waits"
            );
        }
        served.extend(serving);

        for victim in cluster.ids().filter(|_| rng.u32(..3) == 0) {
            if !wiped.contains(&victim) && wiped.len() == max_wiped {
                continue;
            }
            cluster.wipe(victim);
            wiped.insert(victim);
            if served.contains(&victim) {
                lost.insert(victim);
            }
        }
    }
    false
}

#[test]
fn empty_file_never_replaces_one_that_has_served() {
    const SEEDS: u64 = 18;

    let seeds = match env::var("SEED") {
        Ok(seed) => vec![seed.parse().expect("SEED is a number")],
        Err(_) => Vec::from_iter(0..SEEDS),
    };

    // Creating a file is slow, so the seeds share them.
    let clusters = [2, 3, 4, 5].map(Cluster::new);
    for seed in seeds {
        assert!(!loses_state(&clusters, seed, true), "seed {seed}");
    }

    assert!((0..SEEDS).any(|seed| loses_state(&clusters, seed, false)));
}
