//! Scenarios in which calls arrive faster than the replicas' disks can serve them.

use std::fmt;
use std::time::Duration;

use fastrand::Rng;
use futures::future::try_join_all;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use super::plan::{Outcome, Plan};
use crate::error::Error;
use crate::links::cluster::{Call, Client, Host, LinkSpec, Setup, Tuning, Work};

/// The rows of the load scenario, as multiples of the capacity.
pub(crate) const OFFERED_LOADS: [f64; 10] = [0.1, 0.5, 0.8, 0.9, 1.0, 1.1, 1.2, 1.5, 2.0, 3.0];

const DISK_MS: u32 = 5;
const CAPACITY_PER_SECOND: f64 = 1000.0 / DISK_MS as f64;
const TIMEOUT: Duration = Duration::from_millis(500);

/// The load before and after a peak, as a multiple of the capacity.
const NORMAL_LOAD: f64 = 0.8;
const WARMUP: Duration = Duration::from_secs(3);
const PEAK: Duration = Duration::from_secs(10);

/// The time without a failed call after which a system has recovered.
const RECOVERED_AFTER: Duration = Duration::from_secs(5);

pub(super) fn overload() -> Plan {
    let mut plan = Plan::new(
        "Successful calls during a load peak of 10 s, as a share of capacity",
        Some(Tuning::AdmissionControl),
    );
    for load in [1.1, 2.0] {
        for callers in Callers::all() {
            let name = format!("{load:.1} x capacity, {callers}");
            plan.add_seeded(name, move |setup, rng| goodput(setup, rng, callers, load));
        }
    }
    plan
}

pub(super) fn load() -> Plan {
    let mut plan = Plan::new(
        "Successful calls of 20 clients by offered load, as a share of capacity",
        Some(Tuning::AdmissionControl),
    );
    let callers = Callers {
        clients: 20,
        ordered: false,
    };
    for load in OFFERED_LOADS {
        let name = format!("{load:.1} x capacity");
        plan.add_seeded(name, move |setup, rng| goodput(setup, rng, callers, load));
    }
    plan
}

/// Counts the calls that succeed during a whole peak. Any part of it would favour the system whose
/// losses fall outside that part.
async fn goodput(setup: Setup, rng: Rng, callers: Callers, load: f64) -> Outcome {
    let mut generator = Generator::warmed_up(setup, rng, callers).await?;
    let successes = generator.offer(load, PEAK).await.successes;
    let capacity = CAPACITY_PER_SECOND * PEAK.as_secs_f64();
    Ok(Some(f64::from(successes) / capacity))
}

pub(super) fn recovery() -> Plan {
    let mut plan = Plan::new(
        "Time until new calls stop failing after 10 s at twice the capacity, in s",
        Some(Tuning::AdmissionControl),
    );
    for callers in Callers::all() {
        plan.add_seeded(callers.to_string(), move |setup, rng| {
            recovery_seconds(setup, rng, callers)
        });
    }
    plan
}

async fn recovery_seconds(setup: Setup, rng: Rng, callers: Callers) -> Outcome {
    let mut generator = Generator::warmed_up(setup, rng, callers).await?;
    generator.offer(2.0, PEAK).await;
    let peak_end = Instant::now();
    let mut recovered = peak_end;
    loop {
        let completed = generator.offer(NORMAL_LOAD, RECOVERED_AFTER).await;
        match completed.last_failure {
            Some(failure) => recovered = recovered.max(failure),
            // Calls that hang do not fail either.
            None if completed.successes == 0 => return Ok(None),
            None => return Ok(Some((recovered - peak_end).as_secs_f64())),
        }
    }
}

/// The number of independent clients, and the method that they call.
#[derive(Clone, Copy)]
struct Callers {
    clients: usize,
    ordered: bool,
}

impl Callers {
    fn all() -> impl Iterator<Item = Self> {
        let methods = |clients| [true, false].map(|ordered| Self { clients, ordered });
        [1, 20, 200].into_iter().flat_map(methods)
    }
}

impl fmt::Display for Callers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plural = if self.clients == 1 { "" } else { "s" };
        let method = if self.ordered {
            "ordered"
        } else {
            "concurrent"
        };
        write!(f, "{} client{plural}, {method}", self.clients)
    }
}

/// An open-loop load generator: calls arrive as a Poisson process, each at a random client.
struct Generator {
    clients: Vec<Client>,
    call: Call,
    rng: Rng,
    /// The calls in flight. A failed call returns its start time.
    calls: JoinSet<Result<(), Instant>>,
    _hosts: Vec<Host>,
}

/// The calls that completed during a period.
#[derive(Default)]
struct Completed {
    successes: u32,
    /// The latest start time of a failed call.
    last_failure: Option<Instant>,
}

impl Generator {
    async fn warmed_up(setup: Setup, rng: Rng, callers: Callers) -> Result<Self, Error> {
        let hosts = Host::start_all(setup, [LinkSpec::new(1000.0, 10); 3]).await?;
        let clients = (0..callers.clients).map(|_| Client::connect(setup, &hosts));
        let mut generator = Self {
            clients: try_join_all(clients).await?,
            call: Call {
                work: Work {
                    disk_ms: DISK_MS,
                    ..Work::default()
                },
                timeout: Some(TIMEOUT),
                ordered: callers.ordered,
                ..Call::default()
            },
            rng,
            calls: JoinSet::new(),
            _hosts: hosts,
        };
        generator.offer(NORMAL_LOAD, WARMUP).await;
        Ok(generator)
    }

    /// Starts calls at `load` times the capacity for `period`.
    async fn offer(&mut self, load: f64, period: Duration) -> Completed {
        let start = Instant::now();
        // Given their number, the arrivals of a Poisson process are uniformly distributed.
        let count = (load * CAPACITY_PER_SECOND * period.as_secs_f64()).round() as usize;
        let mut arrivals: Vec<_> = (0..count)
            .map(|_| start + period.mul_f64(self.rng.f64()))
            .collect();
        arrivals.sort();
        for arrival in arrivals {
            sleep_until(arrival).await;
            let client = self.clients[self.rng.usize(..self.clients.len())].clone();
            let call = self.call.clone();
            self.calls
                .spawn(async move { client.call(&call).await.map_err(|_| arrival) });
        }
        sleep_until(start + period).await;

        let mut completed = Completed::default();
        while let Some(result) = self.calls.try_join_next() {
            match result.expect("calls do not panic") {
                Ok(()) => completed.successes += 1,
                Err(start) => completed.last_failure = completed.last_failure.max(Some(start)),
            }
        }
        completed
    }
}
