//! Scenarios in which large messages fill the links.

use std::time::Duration;

use futures::StreamExt;
use futures::future::join_all;
use tokio::time::sleep;

use super::plan::{Outcome, Plan};
use super::traffic::{KIB, MIB, Operation, START_INTERVAL, closed_loop, latency};
use crate::links::cluster::{Call, Client, Host, LinkSpec, Setup, Tuning};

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
                link_share(setup, link, operation, 128, START_INTERVAL)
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
                link_share(setup, link, operation, callers, Duration::ZERO)
            });
        }
    }
    plan
}

async fn link_share(
    setup: Setup,
    link: LinkSpec,
    operation: Operation,
    callers: usize,
    start_interval: Duration,
) -> Outcome {
    const PAYLOAD_BYTES: usize = 256 * KIB;
    // Multiplexed calls complete in waves, so measure whole waves instead of a fixed time.
    let (warmup_calls, calls) = (4 * callers, 8 * callers);

    let hosts = Host::start_all(setup, [link; 3]).await?;
    let client = Client::connect(setup, &hosts).await?;
    let successes = closed_loop(
        &client,
        callers,
        start_interval,
        &operation.of(PAYLOAD_BYTES),
    );
    let times: Vec<_> = successes.skip(warmup_calls).take(calls + 1).collect().await;
    let ideal = link.time_for(calls * PAYLOAD_BYTES);
    Ok(times
        .get(calls)
        .map(|&end| ideal.div_duration_f64(end - times[0])))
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
        closed_loop(&client, 16, START_INTERVAL, &call)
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
