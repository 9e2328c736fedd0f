//! The cost of executing a history must be proportional to its length.
//!
//! Allocated bytes measure the cost, because unlike times they repeat. The allocator counts
//! for all threads, so this program has only one test.

use std::alloc::System;

use epaxos::{Command, Commit, Execution, Operation, Replica};
use fastrand::Rng;
use gorums_runtime::NodeId;
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// The order in which a replica learns the commits.
#[derive(Clone, Copy, Debug)]
enum Order {
    /// As after a restart.
    BySeq,
    /// As if the links to the leaders recovered one after another.
    ByLeader,
    /// As in the recovery of missed instances.
    Random,
}

/// Returns the commits of three leaders, with small batches of commands on random keys.
fn history(instances: usize, keys: usize, rng: &mut Rng) -> Vec<Commit> {
    let mut replicas = [1, 2, 3].map(|id| Replica::new(NodeId::new(id), [], None));
    let mut commits = Vec::new();
    for sequence in 0..instances as u64 {
        let commands = (0..rng.u64(1..=3)).map(|client| Command {
            client,
            sequence,
            key: rng.usize(..keys).to_string(),
            operation: if rng.bool() {
                Operation::Get
            } else {
                Operation::Put("value".to_owned())
            },
        });
        let commands = commands.collect();
        let (proposal, _) = replicas[rng.usize(..3)].propose(commands);

        let commit = Commit {
            instance: proposal.instance,
            value: proposal.value,
        };
        for replica in &mut replicas {
            replica.on_commit(commit.clone());
        }
        commits.push(commit);
    }
    commits
}

fn allocated_bytes(instances: usize, keys: usize, order: Order) -> usize {
    let mut rng = Rng::with_seed(1);
    let mut commits = history(instances, keys, &mut rng);
    match order {
        Order::BySeq => commits.sort_by_key(|commit| commit.value.attributes.seq),
        Order::ByLeader => commits.sort_by_key(|commit| commit.instance),
        Order::Random => rng.shuffle(&mut commits),
    }

    let region = Region::new(ALLOCATOR);
    let mut execution = Execution::new(None);
    let mut executed = 0;
    for Commit { instance, value } in commits {
        executed += execution.commit(instance, value).executed.len();
    }
    assert_eq!(executed, instances);
    region.change().bytes_allocated
}

#[test]
fn ten_times_the_instances_cost_at_most_fifteen_times_as_much() {
    for order in [Order::BySeq, Order::ByLeader, Order::Random] {
        for (few_keys, many_keys) in [(100, 100), (1, 1), (50, 500), (500, 5_000)] {
            let short = allocated_bytes(500, few_keys, order);
            let long = allocated_bytes(5_000, many_keys, order);
            assert!(
                long <= 15 * short,
                "{order:?}, {many_keys} keys: {short} and {long} bytes"
            );
        }
    }
}
