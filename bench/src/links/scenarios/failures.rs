//! Scenarios in which replicas crash while a majority stays up.

use std::pin::pin;
use std::time::Duration;

use futures::StreamExt;
use tokio::task::JoinSet;
use tokio::time::{Instant, interval, sleep};

use super::plan::{Outcome, Plan};
use super::traffic::{KIB, Operation, START_INTERVAL, closed_loop};
use crate::error::Error;
use crate::links::cluster::{Call, Client, Host, LinkSpec, Setup, Stragglers, Tuning};

const TIMEOUT: Duration = Duration::from_secs(1);

pub(super) fn lagging() -> Plan {
    let mut plan = Plan::new(
        "Longest time without a successful call when one replica lags and another crashes, in s",
        Some(Tuning::MaxLag(Duration::from_millis(500))),
    );
    // A client that delivers stragglers keeps the slow replica up to date, but builds a backlog.
    // The rows with a timeout give all systems the same guarantee. Without one, a node stream's
    // full queue drops further writes, which shortens its outage.
    for (label, stragglers, timeout) in [
        (
            "cancel stragglers, 1 s timeout",
            Stragglers::Cancel,
            Some(TIMEOUT),
        ),
        (
            "deliver stragglers, 1 s timeout",
            Stragglers::Deliver,
            Some(TIMEOUT),
        ),
        ("deliver stragglers, no timeout", Stragglers::Deliver, None),
    ] {
        for operation in Operation::ALL {
            let call = Call {
                timeout,
                stragglers: Some(stragglers),
                ..operation.of(64 * KIB)
            };
            let name = format!("{operation}, {label}");
            plan.add(name, move |setup| outage_seconds(setup, call.clone()));
        }
    }
    plan
}

async fn outage_seconds(setup: Setup, call: Call) -> Outcome {
    const BEFORE_CRASH: Duration = Duration::from_secs(10);
    const AFTER_CRASH: Duration = Duration::from_secs(5);

    let links = [100.0, 100.0, 10.0].map(|megabits| LinkSpec::new(megabits, 10));
    let mut hosts = Host::start_all(setup, links).await?;
    let client = Client::connect(setup, &hosts).await?;
    let mut successes = closed_loop(&client, 4, START_INTERVAL, move || call.clone());
    sleep(BEFORE_CRASH).await;
    hosts[0].crash().await;

    let crash = Instant::now();
    let (mut latest, mut longest_gap) = (crash, Duration::ZERO);
    while latest < crash + AFTER_CRASH
        && let Some((success, _)) = successes.next().await
    {
        longest_gap = longest_gap.max(success.saturating_duration_since(latest));
        latest = latest.max(success);
    }
    Ok(Some(longest_gap.as_secs_f64()))
}

pub(super) fn restart() -> Plan {
    let mut plan = Plan::new("Failed writes during a rolling restart, in percent", None);
    plan.add("4 s down, 300 ms apart", failed_percent);
    plan
}

async fn failed_percent(setup: Setup) -> Outcome {
    const CALL_INTERVAL: Duration = Duration::from_millis(10);

    let mut hosts = Host::start_all(setup, [LinkSpec::new(1000.0, 10); 3]).await?;
    let client = Client::connect(setup, &hosts).await?;
    let call = Call {
        timeout: Some(TIMEOUT),
        ..Operation::Write.of(KIB)
    };
    let mut restarts = pin!(restart_each(&mut hosts));
    let mut ticks = interval(CALL_INTERVAL);
    let mut calls = JoinSet::new();
    loop {
        tokio::select! {
            biased;
            result = &mut restarts => break result?,
            _ = ticks.tick() => {
                let (client, call) = (client.clone(), call.clone());
                calls.spawn(async move { client.call(&call).await });
            }
        }
    }
    let results = calls.join_all().await;
    let failed = results.iter().filter(|result| result.is_err()).count();
    Ok(Some(100.0 * failed as f64 / results.len() as f64))
}

async fn restart_each(hosts: &mut [Host]) -> Result<(), Error> {
    const DOWNTIME: Duration = Duration::from_secs(4);
    const PAUSE: Duration = Duration::from_millis(300);

    for host in hosts {
        host.crash().await;
        sleep(DOWNTIME).await;
        host.start().await?;
        sleep(PAUSE).await;
    }
    Ok(())
}
