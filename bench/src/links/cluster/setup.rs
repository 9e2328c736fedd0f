//! The parameters of a measurement.

use std::fmt;
use std::time::Duration;

use serde::Serialize;
use tokio::runtime::{Builder, Runtime};

use crate::args::links::System;
use crate::error::Error;

/// The system under test, and the network that it runs on.
#[derive(Clone, Copy)]
pub(crate) struct Setup {
    pub(crate) network: Network,
    pub(crate) system: System,
    pub(crate) tuning: Option<Tuning>,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Network {
    /// In-memory links on a paused clock, where computation takes no time.
    Simulated,
    /// Loopback TCP through a proxy, in real time.
    Tcp,
}

impl Network {
    pub(crate) fn runtime(self) -> Result<Runtime, Error> {
        let runtime = match self {
            Self::Simulated => Builder::new_current_thread()
                .enable_time()
                .start_paused(true)
                .build(),
            Self::Tcp => Builder::new_multi_thread().enable_all().build(),
        };
        runtime.map_err(Error::Runtime)
    }
}

/// The one option in which a tuned system differs from the defaults.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tuning {
    BulkLane,
    MaxLag(Duration),
    /// The replicas then have no semaphore, like the servers that this option is for.
    AdmissionControl,
}

impl fmt::Display for Tuning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::BulkLane => f.write_str("a lane for the large calls"),
            Self::MaxLag(lag) => write!(f, "a max lag of {lag:?}"),
            Self::AdmissionControl => {
                f.write_str("admission control in place of the replicas' semaphore")
            }
        }
    }
}

/// The rate and delay of each direction of the link to one replica.
#[derive(Clone, Copy)]
pub(crate) struct LinkSpec {
    pub(crate) bits_per_second: u64,
    pub(crate) one_way: Duration,
}

impl LinkSpec {
    pub(crate) fn new(megabits_per_second: f64, round_trip_ms: u64) -> Self {
        Self {
            bits_per_second: (megabits_per_second * 1e6) as u64,
            one_way: Duration::from_millis(round_trip_ms) / 2,
        }
    }

    /// Returns the time for which `bytes` occupy the link.
    pub(crate) fn time_for(self, bytes: usize) -> Duration {
        Duration::from_secs_f64(bytes as f64 * 8.0 / self.bits_per_second as f64)
    }

    /// Returns the bytes that the link carries in `time`.
    pub(crate) fn bytes_in(self, time: Duration) -> usize {
        (self.bits_per_second as f64 / 8.0 * time.as_secs_f64()) as usize
    }
}
