//! Scenarios in which large messages fill the links.

use std::time::Duration;

use futures::StreamExt;
use futures::future::join_all;
use tokio::time::sleep;

use super::plan::{Outcome, Plan};
use super::traffic::{KIB, MIB, Operation, START_INTERVAL, closed_loop, latency};
use crate::links::cluster::{Call, Client, Host, LinkSpec, Setup, Tuning};

/// The mean payload of the calls that fill a fast link.
const PAYLOAD_BYTES: usize = 256 * KIB;

pub(super) fn bandwidth() -> Plan {
    let mut plan = Plan::new(
        "Share of a 1 Gbit/s link used by 128 callers of 256 KiB",
        None,
    );
    for round_trip_ms in [30, 100] {
        let link = LinkSpec::new(1000.0, round_trip_ms);
        for operation in Operation::ALL {
            let name = format!("{operation}, {round_trip_ms} ms round trip");
            plan.add(name, move |setup| {
                let call = operation.of(PAYLOAD_BYTES);
                link_share(setup, link, 128, START_INTERVAL, move || call.clone())
            });
        }
    }
    plan
}

pub(super) fn callers() -> Plan {
    let mut plan = Plan::new(
        "Share of a 1 Gbit/s link with a 100 ms round trip, used by callers of 256 KiB that start together",
        None,
    );
    let link = LinkSpec::new(1000.0, 100);
    for operation in Operation::ALL {
        for callers in [64, 128, 256] {
            let name = format!("{operation}, {callers} callers");
            plan.add(name, move |setup| {
                let call = operation.of(PAYLOAD_BYTES);
                link_share(setup, link, callers, Duration::ZERO, move || call.clone())
            });
        }
        // Multiplexed calls of equal size end together, which keeps their callers in step.
        for percent in [10, 50] {
            let name = format!("{operation}, 64 callers, sizes vary by {percent} %");
            let spread = PAYLOAD_BYTES * percent / 100;
            let sizes = PAYLOAD_BYTES - spread..=PAYLOAD_BYTES + spread;
            plan.add_seeded(name, move |setup, mut rng| {
                let sizes = sizes.clone();
                let next_call = move || operation.of(rng.usize(sizes.clone()));
                link_share(setup, link, 64, Duration::ZERO, next_call)
            });
        }
    }
    plan
}

async fn link_share(
    setup: Setup,
    link: LinkSpec,
    callers: usize,
    start_interval: Duration,
    next_call: impl FnMut() -> Call + Send + 'static,
) -> Outcome {
    // Multiplexed calls complete in waves, so measure whole waves instead of a fixed time.
    let (warmup_calls, calls) = (4 * callers, 8 * callers);

    let hosts = Host::start_all(setup, [link; 3]).await?;
    let client = Client::connect(setup, &hosts).await?;
    let successes = closed_loop(&client, callers, start_interval, next_call);
    let successes: Vec<_> = successes.skip(warmup_calls).take(calls + 1).collect().await;
    Ok(successes.get(calls).map(|&(end, _)| {
        let bytes = successes[1..].iter().map(|(_, bytes)| bytes).sum();
        link.time_for(bytes).div_duration_f64(end - successes[0].0)
    }))
}

pub(super) fn mixed() -> Plan {
    let mut plan = Plan::new(
        "Median latency of an empty call at 100 Mbit/s and a 10 ms round trip, in ms",
        Some(Tuning::BulkLane),
    );
    plan.add("idle", |setup| empty_call_ms(setup, None));
    for operation in Operation::ALL {
        let name = format!("during 16 {operation} of 2 MiB");
        plan.add(name, move |setup| empty_call_ms(setup, Some(operation)));
    }
    plan
}

async fn empty_call_ms(setup: Setup, bulk: Option<Operation>) -> Outcome {
    const WARMUP: Duration = Duration::from_secs(1);
    const PROBES: u32 = 21;
    const PROBE_INTERVAL: Duration = Duration::from_millis(137);

    let hosts = Host::start_all(setup, [LinkSpec::new(100.0, 10); 3]).await?;
    let client = Client::connect(setup, &hosts).await?;
    let bulk = bulk.map(|operation| {
        let call = Call {
            lane: (setup.tuning == Some(Tuning::BulkLane)).then_some("bulk"),
            ..operation.of(2 * MIB)
        };
        closed_loop(&client, 16, START_INTERVAL, move || call.clone())
    });
    let probes = (0..PROBES).map(async |probe| {
        sleep(WARMUP + probe * PROBE_INTERVAL).await;
        latency(&client, &Call::default()).await
    });
    let latencies: Option<Vec<_>> = join_all(probes).await.into_iter().collect();
    // A low latency counts only if the large calls succeed too.
    if let Some(mut successes) = bulk {
        successes.next().await;
    }
    Ok(latencies.map(|mut latencies| {
        latencies.sort();
        latencies[latencies.len() / 2].as_secs_f64() * 1e3
    }))
}

pub(super) fn narrow() -> Plan {
    let mut plan = Plan::new(
        "Time for one call of 3 MiB at a 100 ms round trip, in s",
        None,
    );
    for megabits in [2.0, 0.5] {
        let link = LinkSpec::new(megabits, 100);
        for operation in Operation::ALL {
            let name = format!("{operation}, {megabits} Mbit/s");
            plan.add(name, move |setup| transfer_seconds(setup, link, operation));
        }
    }
    plan
}

async fn transfer_seconds(setup: Setup, link: LinkSpec, operation: Operation) -> Outcome {
    let hosts = Host::start_all(setup, [link; 3]).await?;
    let client = Client::connect(setup, &hosts).await?;
    let latency = latency(&client, &operation.of(3 * MIB)).await;
    Ok(latency.map(|latency| latency.as_secs_f64()))
}
