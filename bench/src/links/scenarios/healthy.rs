//! Workloads that queue, or whose latency varies, but that the replicas can serve in full. They
//! show whether overload control does harm.

use std::time::Duration;

use fastrand::Rng;
use futures::{StreamExt, stream};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::plan::{Outcome, Plan};
use crate::links::cluster::{Call, Client, Host, LinkSpec, Setup, Tuning, Work};

const TIMEOUT: Duration = Duration::from_secs(1);

/// The number of calls in an open loop, and the time between them.
const OPEN_LOOP_CALLS: u32 = 1500;
const OPEN_LOOP_INTERVAL: Duration = Duration::from_millis(7);

const SEED: u64 = 1;

pub(super) fn healthy() -> Plan {
    let mut plan = Plan::new(
        "Successful calls of workloads within capacity, as a share of all calls",
        Some(Tuning::AdmissionControl),
    );
    for width in [64, 190] {
        let name = format!("3,000 writes of 5 ms, {width} at a time");
        plan.add(name, move |setup| batches(setup, 1, 3000, width, write(5)));
    }
    plan.add("3 bursts of 1,000 writes of 1 ms, 30 s timeout", |setup| {
        let timeout = Some(30 * TIMEOUT);
        batches(
            setup,
            3,
            1000,
            1000,
            Call {
                timeout,
                ..write(1)
            },
        )
    });
    for hit_percent in [20, 50] {
        let name = format!("{hit_percent} % hits of 1 ms, misses of 400 ms");
        plan.add(name, move |setup| {
            open_loop(setup, move |_, rng| {
                read(if rng.u32(..100) < hit_percent { 1 } else { 400 })
            })
        });
    }
    plan.add("handlers of 5 to 40 ms, 50 ms timeout", |setup| {
        let timeout = Some(Duration::from_millis(50));
        open_loop(setup, move |_, rng| Call {
            timeout,
            ..read(rng.u32(5..=40))
        })
    });
    plan.add("pipelined writes, one stall of 600 ms", |setup| {
        open_loop(setup, |index, _| write(if index == 300 { 600 } else { 5 }))
    });
    plan.add("handlers slow down from 5 to 300 ms", |setup| {
        open_loop(setup, |index, _| read(if index < 300 { 5 } else { 300 }))
    });
    plan
}

fn links() -> [LinkSpec; 3] {
    [LinkSpec::new(1000.0, 2); 3]
}

/// Returns an ordered call that occupies the disk.
fn write(disk_ms: u32) -> Call {
    Call {
        work: Work {
            disk_ms,
            ..Work::default()
        },
        timeout: Some(TIMEOUT),
        ordered: true,
        ..Call::default()
    }
}

/// Returns a concurrent call that waits without a queue.
fn read(wait_ms: u32) -> Call {
    Call {
        work: Work {
            wait_ms,
            ..Work::default()
        },
        timeout: Some(TIMEOUT),
        ..Call::default()
    }
}

/// Makes `rounds` batches of `size` calls, `width` calls at a time.
async fn batches(setup: Setup, rounds: usize, size: usize, width: usize, call: Call) -> Outcome {
    let hosts = Host::start_all(setup, links()).await?;
    let client = Client::connect(setup, &hosts).await?;
    let mut results = Vec::new();
    for _ in 0..rounds {
        let calls = stream::repeat_with(|| client.call(&call)).take(size);
        results.extend(calls.buffer_unordered(width).collect::<Vec<_>>().await);
    }
    Ok(Some(share_served(setup, &results)))
}

/// Starts the calls that `call` returns for each index, at a fixed rate.
async fn open_loop(setup: Setup, call: impl Fn(u32, &mut Rng) -> Call) -> Outcome {
    let hosts = Host::start_all(setup, links()).await?;
    let client = Client::connect(setup, &hosts).await?;
    let (mut rng, mut calls) = (Rng::with_seed(SEED), JoinSet::new());
    for index in 0..OPEN_LOOP_CALLS {
        let (client, call) = (client.clone(), call(index, &mut rng));
        calls.spawn(async move { client.call(&call).await });
        sleep(OPEN_LOOP_INTERVAL).await;
    }
    Ok(Some(share_served(setup, &calls.join_all().await)))
}

/// Returns the share of successes, and prints the first error.
fn share_served(setup: Setup, results: &[Result<(), String>]) -> f64 {
    if let Some(Err(error)) = results.iter().find(|it| it.is_err()) {
        eprintln!("a call with {} failed: {error}", setup.system.name());
    }
    results.iter().flatten().count() as f64 / results.len() as f64
}
