//! The command line of `throughput`.

use std::path::PathBuf;

use clap::Args;

/// Arguments of `throughput`.
#[derive(Debug, Args)]
pub(crate) struct Throughput {
    /// Duration of each measurement, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 2000, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) duration: u64,

    /// Warm-up time before each measurement, in milliseconds
    #[arg(long, value_name = "MS", default_value_t = 150)]
    pub(crate) warmup: u64,

    /// Number of rounds; each measures every system, and the medians are reported
    #[arg(long, value_name = "N", default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) rounds: u16,

    /// Also measure tarpc, with this build of gorums-bench that has the feature `tarpc`
    #[arg(long, value_name = "PROGRAM")]
    pub(crate) tarpc: Option<PathBuf>,

    /// Also measure Gorums for Go, with this build of its `cmd/benchmark`
    #[arg(long, value_name = "PROGRAM")]
    pub(crate) go: Option<PathBuf>,
}
