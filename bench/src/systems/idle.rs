//! The costs of groups that have a leader, before their first write.

use std::thread::sleep;
use std::time::{Duration, Instant};

use serde::Serialize;

use super::groups::Sharding;
use super::replicas::Replicas;
use crate::error::Error;
use crate::stats::Spread;

/// The costs of an idle cluster in one round, if the OS reports them.
#[derive(Clone, Copy)]
pub(super) struct Idle {
    cpu_ms_per_second: Option<f64>,
    bytes_per_member: Option<f64>,
}

impl Idle {
    /// Watches the replicas for `duration_ms`, rounded up to whole heartbeat intervals.
    pub(super) fn measure(
        replicas: &Replicas,
        sharding: Sharding,
        duration_ms: u64,
    ) -> Result<Self, Error> {
        // The groups start together, so their heartbeats come in bursts. Skip the first burst, and
        // begin between two.
        sleep(Duration::from_millis(sharding.heartbeat_ms * 3 / 2));
        let window_ms = duration_ms.next_multiple_of(sharding.heartbeat_ms);
        let cpu_ms_per_second = cpu_ms_per_second(replicas, Duration::from_millis(window_ms));

        let n = replicas.peers().len() as u16;
        let empty = Replicas::start(replicas.serves(), n, Some(Sharding::new(0)), None)?;
        let memory = replicas.memory().zip(empty.memory());
        let growth = memory.map(|(with, without)| with.saturating_sub(without));
        let members = f64::from(n) * f64::from(sharding.groups);

        Ok(Self {
            cpu_ms_per_second,
            bytes_per_member: growth.map(|bytes| bytes as f64 / members),
        })
    }
}

fn cpu_ms_per_second(replicas: &Replicas, window: Duration) -> Option<f64> {
    let before = replicas.cpu()?;
    let start = Instant::now();
    sleep(window);

    let used = replicas.cpu()?.saturating_sub(before);
    Some(1e3 * used.div_duration_f64(start.elapsed()))
}

/// The costs of an idle cluster in several rounds.
#[derive(Debug, Serialize)]
pub(super) struct IdleFigures {
    /// The CPU time of all replicas together.
    pub(super) cpu_ms_per_second: Option<Spread>,
    /// The growth of a replica's anonymous resident memory over one without groups, per group.
    pub(super) bytes_per_member: Option<Spread>,
}

impl IdleFigures {
    /// Returns `None` if there are no rounds.
    pub(super) fn of(rounds: &[Idle]) -> Option<Self> {
        let cpu = rounds.iter().filter_map(|round| round.cpu_ms_per_second);
        let memory = rounds.iter().filter_map(|round| round.bytes_per_member);
        (!rounds.is_empty()).then(|| Self {
            cpu_ms_per_second: Spread::of(cpu),
            bytes_per_member: Spread::of(memory),
        })
    }
}
