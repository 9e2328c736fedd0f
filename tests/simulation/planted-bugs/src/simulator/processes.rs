//! Crashes, panics and clocks of simulated processes.

use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use gorums_faults::{Cluster, Fault, simulate};
use gorums_runtime::{NodeId, wall_clock};
use tokio::time::{Instant, sleep};

use super::{assert_contains, one_client, with_failing_handlers, with_start_hook};
use crate::abd::Replica;

const MS: Duration = Duration::from_millis(1);

#[test]
fn a_crash_ends_the_tasks_of_the_replica() {
    let starts = Arc::new(Mutex::new(0));
    for seed in 0..8 {
        let (starts, tokens) = (Arc::clone(&starts), [(); 3].map(Arc::new));
        let simulation = with_start_hook(move |system, disk| {
            *starts.lock().unwrap() += 1;
            let (token, disk) = (
                Arc::clone(&tokens[system.id().get() as usize - 1]),
                disk.clone(),
            );
            tokio::spawn(async move {
                loop {
                    assert_eq!(Arc::strong_count(&token), 2, "an earlier task is alive");
                    // With disk errors this panics, which must count as a crash.
                    disk.commit([("key", Some("value"))]).await.unwrap();
                    sleep(50 * MS).await;
                }
            });
        });
        simulation.disk_errors().run(seed).unwrap();
    }
    assert!(*starts.lock().unwrap() > 8 * 3);
}

#[test]
fn a_spinning_task_does_not_stop_the_clock() {
    let simulation = with_start_hook(|_, _| {
        tokio::spawn(async {
            loop {
                tokio::task::yield_now().await;
            }
        });
    });
    simulation.run(0).unwrap();
}

#[test]
fn a_panic_in_a_handler_fails_the_run() {
    let failure = with_failing_handlers(|| panic!("oops"), one_client())
        .run(0)
        .unwrap_err();
    assert_contains(
        &failure.to_string(),
        &["replica ", " panicked: oops", "processes.rs"],
    );
}

#[test]
fn clocks_differ_only_within_their_bounds() {
    /// Returns the greatest difference between the clocks of two replicas at about the same moment.
    fn max_skew(offset: Duration, drift: f64) -> Duration {
        let skews = (0..4).map(|seed| {
            let latest = Arc::new(Mutex::new([SystemTime::UNIX_EPOCH; 3]));
            let shared = Arc::clone(&latest);
            let simulation = with_start_hook(move |system, _| {
                let (latest, index) = (Arc::clone(&shared), system.id().get() as usize - 1);
                tokio::spawn(async move {
                    loop {
                        latest.lock().unwrap()[index] = wall_clock();
                        sleep(MS).await;
                    }
                });
            });
            simulation
                .unrest(1000 * MS)
                .clock_offset(offset)
                .clock_drift(drift)
                .run(seed)
                .unwrap();
            let mut times = *latest.lock().unwrap();
            times.sort();
            times[2].duration_since(times[0]).unwrap()
        });
        skews.max().unwrap()
    }
    assert!(max_skew(Duration::ZERO, 0.0) < 5 * MS);
    assert!((250 * MS..505 * MS).contains(&max_skew(500 * MS, 0.0)));
    assert!((100 * MS..300 * MS).contains(&max_skew(Duration::ZERO, 0.1)));
}

#[test]
fn pauses_follow_the_time_scale() {
    let longest = Arc::new(Mutex::new(Duration::ZERO));
    for seed in 0..12 {
        let longest = Arc::clone(&longest);
        let simulation = with_start_hook(move |_, _| {
            let longest = Arc::clone(&longest);
            tokio::spawn(async move {
                loop {
                    let start = Instant::now();
                    sleep(5000 * MS).await;
                    let mut longest = longest.lock().unwrap();
                    *longest = start.elapsed().max(*longest);
                }
            });
        });
        simulation
            .time_scale(20_000 * MS)
            .without(Fault::Crash)
            .run(seed)
            .unwrap();
    }
    assert!(*longest.lock().unwrap() > 20_000 * MS);
}

#[test]
fn a_cluster_ends_killed_tasks_and_reports_panics_of_live_ones() {
    let replica = |_: &_, disk| {
        tokio::spawn(async {
            sleep(100 * MS).await;
            panic!("still running");
        });
        Replica::start(disk, None)
    };
    let mut survived_kill = false;
    let result = simulate(async {
        let cluster = Cluster::start(2, 0, replica).await?;
        cluster.systems().connected().await;
        cluster.kill(NodeId::new(1));
        cluster.systems().kill(NodeId::new(2));
        sleep(200 * MS).await;
        survived_kill = true;
        cluster.restart(NodeId::new(2)).await?;
        sleep(200 * MS).await;
        Ok(())
    });
    assert!(survived_kill);
    assert_contains(
        &result.unwrap_err().to_string(),
        &["replica 2 panicked: still running"],
    );
}
