//! The repeated measurements of one system.

use std::path::{Path, PathBuf};

use super::go;
use super::workload::{REPLICAS, Workload};
use crate::args::throughput::Throughput;
use crate::args::{Run, Setup, System};
use crate::error::Error;
use crate::process;
use crate::stats::Measured;

/// A program that makes calls, with its settings.
#[derive(Clone, Debug)]
enum Driver {
    /// The subcommand `run` of a build of this program.
    Bench { program: PathBuf, system: System },
    /// The benchmark of Gorums for Go.
    Go { program: PathBuf, buffer_size: u32 },
}

/// A driver's calls per second in each round so far.
#[derive(Debug)]
pub(super) struct Series {
    driver: Driver,
    workload: Workload,
    pub(super) rounds: Vec<f64>,
}

impl Series {
    pub(super) fn of(program: &Path, system: System, workload: Workload) -> Self {
        let program = program.to_path_buf();
        Self {
            driver: Driver::Bench { program, system },
            workload,
            rounds: Vec::new(),
        }
    }

    pub(super) fn of_go(program: &Path, buffer_size: u32, workload: Workload) -> Self {
        let program = program.to_path_buf();
        Self {
            driver: Driver::Go {
                program,
                buffer_size,
            },
            workload,
            rounds: Vec::new(),
        }
    }

    /// Returns the calls per second of one measurement, on servers of its own.
    pub(super) fn measure(&self, args: &Throughput) -> Result<f64, Error> {
        match &self.driver {
            Driver::Bench { program, system } => measure(program, *system, self.workload, args),
            Driver::Go {
                program,
                buffer_size,
            } => go::measure(program, *buffer_size, self.workload, args),
        }
    }
}

/// Returns the calls per second that `run` reports. Fails if any call failed.
fn measure(
    program: &Path,
    system: System,
    workload: Workload,
    args: &Throughput,
) -> Result<f64, Error> {
    let run = Run {
        setup: Setup::local(args.duration, args.warmup),
        system,
        call: workload.call,
        n: REPLICAS,
        quorum: None,
        payload: workload.payload,
        concurrency: workload.callers,
        rate: None,
        slow: 0,
        json: false,
    };

    let measured: Measured = process::run_in(program, &run)?;
    match measured.error {
        None => Ok(measured.per_second),
        Some(error) => Err(Error::FailedCalls {
            system: system.name(),
            error,
        }),
    }
}
