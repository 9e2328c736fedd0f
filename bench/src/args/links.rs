//! The command line of `links`.

use std::path::PathBuf;

use clap::ValueEnum;
use gorums_runtime::Transport;
use serde::Serialize;

use crate::error::Error;

/// Arguments of `links`.
#[derive(Debug, clap::Args)]
pub(crate) struct Links {
    /// Scenarios to run [default: all]
    #[arg(value_enum, value_name = "SCENARIO")]
    scenarios: Vec<Scenario>,

    /// Systems to measure
    #[arg(long, value_enum, value_name = "SYSTEM,...", value_delimiter = ',', default_values_t = System::value_variants().to_vec())]
    pub(crate) systems: Vec<System>,

    /// Run bandwidth, mixed and lagging in real time, on loopback TCP through a delaying proxy
    #[arg(long)]
    pub(crate) tcp: bool,

    /// Write the result as JSON to this file
    #[arg(long, value_name = "FILE")]
    pub(crate) json: Option<PathBuf>,

    /// Run the load scenario, and plot it in this SVG file
    #[arg(long, value_name = "FILE", conflicts_with = "tcp")]
    pub(crate) svg: Option<PathBuf>,
}

impl Links {
    /// Returns the scenarios to run.
    pub(crate) fn scenarios(&self) -> Result<Vec<Scenario>, Error> {
        let available = if self.tcp {
            &[Scenario::Bandwidth, Scenario::Mixed, Scenario::Lagging]
        } else {
            Scenario::value_variants()
        };
        let mut selected = self.scenarios.clone();
        if selected.is_empty() {
            return Ok(available.to_vec());
        }
        if !selected.iter().all(|scenario| available.contains(scenario)) {
            return Err(Error::SimulatedOnly);
        }
        if self.svg.is_some() && !selected.contains(&Scenario::Load) {
            selected.push(Scenario::Load);
        }
        Ok(selected)
    }
}

/// A group of measurements that forms one table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Scenario {
    /// Throughput on a fast link with a long round trip
    Bandwidth,
    /// Throughput on a long link when callers start together, with equal or varying payloads
    Callers,
    /// Latency of small calls during bulk transfers
    Mixed,
    /// Outage when a quorum suddenly needs a lagging replica
    Lagging,
    /// Successful calls during a load peak
    Overload,
    /// Time to recover from a load peak
    Recovery,
    /// Successful calls against offered load
    Load,
    /// Successful calls of workloads that only resemble overload
    Healthy,
    /// One large message on a slow link
    Narrow,
    /// Failed calls during a rolling restart
    Restart,
}

/// A client and server under test.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum System {
    /// gorums-rs over node streams
    Streams,
    /// Node streams with the option that addresses the scenario, if there is one
    StreamsTuned,
    /// Node streams whose replicas have a plain mutex in place of the semaphore, like tonic's
    StreamsMutex,
    /// gorums-rs over plain gRPC
    Grpc,
    /// Plain gRPC with the option that addresses the scenario, if there is one
    GrpcTuned,
    /// A hand-written tonic client and tonic's server, with default windows
    Tonic,
    /// A hand-written tonic client and tonic's server, with adaptive windows
    TonicAdaptive,
}

impl System {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Streams => "node streams",
            Self::StreamsTuned => "node streams, tuned",
            Self::StreamsMutex => "node streams, mutex",
            Self::Grpc => "plain gRPC",
            Self::GrpcTuned => "plain gRPC, tuned",
            Self::Tonic => "tonic",
            Self::TonicAdaptive => "tonic, adaptive",
        }
    }

    /// Returns the transport of gorums-rs, or `None` for hand-written tonic.
    pub(crate) fn transport(self) -> Option<Transport> {
        match self {
            Self::Streams | Self::StreamsTuned | Self::StreamsMutex => Some(Transport::NodeStream),
            Self::Grpc | Self::GrpcTuned => Some(Transport::Grpc),
            Self::Tonic | Self::TonicAdaptive => None,
        }
    }

    pub(crate) fn is_tuned(self) -> bool {
        matches!(self, Self::StreamsTuned | Self::GrpcTuned)
    }
}
