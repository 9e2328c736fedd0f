//! Facts and notes.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use gorums_faults::{Clients, Cluster, Disagreement, Failure, Simulation, seeds, simulate};
use gorums_runtime::{NodeId, facts};
use tokio::time::sleep;

use super::output::output_of;
use super::{assert_contains, with_start_hook};
use crate::abd::{Replica, User};

#[test]
fn replicas_must_agree_on_a_fact() {
    let stating = |key: fn(NodeId) -> u32| {
        with_start_hook(move |system, _| {
            facts::agree("leader", key(system.id()), system.id().get());
            facts::agree("another name", key(system.id()), 0);
        })
    };
    stating(NodeId::get).run(0).unwrap();
    let failure = stating(|_| 7).run(0).unwrap_err();
    assert!(failure.is::<Disagreement>());
    assert_contains(
        &failure.to_string(),
        &["leader[7]", "replica 1 states 1", "replica 2 states 2"],
    );
}

#[test]
fn clients_must_agree_too() {
    let count = AtomicU32::new(0);
    let clients = Clients::new(2, move |manager| {
        facts::agree("count", (), count.fetch_add(1, Ordering::Relaxed));
        User::new(&manager, None)
    });
    let failure = Simulation::new(3, |_, disk| Replica::start(disk, None), clients).run(0);
    assert_contains(&failure.unwrap_err().to_string(), &["a client states 1"]);
}

#[test]
fn a_fact_outlives_a_restart_and_is_reported_with_the_notes() {
    let output = output_of(&[], || {
        Simulation::seeds(0..100, |_| {
            with_start_hook(|system, disk| {
                let (id, is_fresh) = (system.id().get(), disk.load().is_empty());
                tokio::spawn(async move {
                    facts::note("starts\x1b[2J");
                    facts::agree("fresh", id, is_fresh);
                });
            })
        });
    });
    assert_contains(
        &output.text,
        &["the fact fresh[", "It needs 1 of", r": starts\u{1b}[2J"],
    );
    assert!(!output.text.contains('\x1b'));
    assert_contains(
        &output.diagram,
        &["] = true", ">states false", ": starts", "class=\"restart"],
    );
}

#[test]
fn faults_are_aimed_at_notes_and_new_facts() {
    let output = output_of(&[("SEED", "0")], || {
        for seed in 0..10 {
            let simulation = with_start_hook(|_, _| {
                tokio::spawn(async {
                    loop {
                        sleep(Duration::from_millis(50)).await;
                        facts::note("tick");
                        facts::agree("random", fastrand::u64(..), ());
                    }
                });
            });
            simulation.run(seed).unwrap();
        }
    });
    assert_contains(
        &output.text,
        &[
            "just after its note \"tick\"",
            "just after it states a new \"random\"",
        ],
    );
}

/// Starts a cluster in which each replica states its id plus `offset`.
async fn cluster(key: fn(NodeId) -> u32, offset: u32) -> Result<Cluster, Failure> {
    let cluster = Cluster::start(2, 0, move |system, disk| {
        let id = system.id();
        tokio::spawn(async move { facts::agree("id", key(id), id.get() + offset) });
        Replica::start(disk, None)
    });
    let cluster = cluster.await?;
    sleep(Duration::from_millis(10)).await;
    Ok(cluster)
}

#[test]
fn a_scripted_cluster_must_agree_only_with_itself() {
    seeds::one_fails(0..1, |_| {
        simulate(async { cluster(|_| 7, 0).await.map(drop) })
    });
    simulate(async {
        drop(cluster(NodeId::get, 0).await?);
        let _second = cluster(NodeId::get, 1).await?;
        cluster(NodeId::get, 2).await.map(drop)
    })
    .unwrap();
}

#[test]
fn a_scripted_cluster_checks_the_facts_of_starting_replicas() {
    let failure = simulate(async {
        let cluster = Cluster::start(2, 0, |system, disk| {
            facts::agree("id", (), system.id());
            Replica::start(disk, None)
        });
        Ok(cluster.await.map(drop)?)
    });
    assert_contains(&failure.unwrap_err().to_string(), &["replica 2 states"]);
}
