//! Measures the two tables of calls per second in `docs/benchmarks.md`.

mod go;
mod table;

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::args::throughput::Throughput;
use crate::args::{Call, Run, Setup, System, name};
use crate::error::Error;
use crate::process;
use crate::progress::Progress;
use crate::stats::Measured;

const REPLICAS: u16 = 3;
const SMALL_PAYLOAD_BYTES: usize = 16;
const LARGE_PAYLOAD_BYTES: usize = 64 * 1024;
const CALLERS: [u32; 2] = [1, 64];

/// The calls of one measurement.
#[derive(Clone, Copy, Debug)]
struct Workload {
    call: Call,
    payload: usize,
    callers: u32,
}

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
struct Series {
    driver: Driver,
    workload: Workload,
    rounds: Vec<f64>,
}

/// A system that node streams are compared with. Only its fastest variant counts.
#[derive(Debug)]
struct Baseline {
    name: &'static str,
    variants: Vec<Series>,
}

/// The measurements behind one row of a table.
#[derive(Debug)]
struct Row {
    label: String,
    streams: Series,
    baselines: Vec<Baseline>,
}

/// Measures both tables, and prints them as Markdown.
pub(crate) fn run(args: &Throughput) -> Result<(), Error> {
    let this_program = std::env::current_exe().map_err(Error::Client)?;
    let mut plain_rows = Vec::new();
    let mut job_rows = Vec::new();
    for callers in CALLERS {
        for payload in [SMALL_PAYLOAD_BYTES, LARGE_PAYLOAD_BYTES] {
            plain_rows.push(plain_row(args, &this_program, payload, callers));
        }
        for call in [Call::OrderedJob, Call::ConcurrentJob] {
            job_rows.push(job_row(args, &this_program, call, callers));
        }
    }

    let mut rows: Vec<&mut Row> = plain_rows.iter_mut().chain(&mut job_rows).collect();
    let series_count: usize = rows.iter_mut().map(|row| row.series_mut().count()).sum();
    let measurements = series_count * usize::from(args.rounds);
    let each = Duration::from_millis(args.duration.saturating_add(args.warmup));
    let progress = Progress::begin(measurements, each.saturating_mul(measurements as u32));

    for row in rows {
        for _ in 0..args.rounds {
            row.measure_round(args, &progress)?;
        }
    }
    progress.end();

    println!("{}", table::format("Payload, callers", &plain_rows));
    print!("{}", table::format("Call, callers", &job_rows));
    Ok(())
}

/// Plans a row for handlers that return at once.
fn plain_row(args: &Throughput, this_program: &Path, payload: usize, callers: u32) -> Row {
    let workload = Workload {
        call: Call::Quorum,
        payload,
        callers,
    };

    let mut baselines = vec![
        Baseline::of("tonic", this_program, &[System::Tonic], workload),
        Baseline::of("bare streams", this_program, &[System::Bare], workload),
        Baseline::of("plain gRPC", this_program, &[System::Grpc], workload),
    ];
    baselines.extend(Baseline::tarpc(args, workload));
    baselines.extend(Baseline::go(args, workload));

    let label = match payload {
        0..1024 => format!("{payload} B, {callers}"),
        _ => format!("{} KiB, {callers}", payload / 1024),
    };
    Row {
        label,
        streams: Series::of(this_program, System::Streams, workload),
        baselines,
    }
}

/// Plans a row for jobs.
fn job_row(args: &Throughput, this_program: &Path, call: Call, callers: u32) -> Row {
    let workload = Workload {
        call,
        payload: SMALL_PAYLOAD_BYTES,
        callers,
    };
    let without_job = Workload {
        call: Call::Quorum,
        ..workload
    };

    let tonic = Baseline::of("tonic", this_program, &[System::Tonic], workload);
    let at_once = "our handlers that return at once";
    let at_once = Baseline::of(at_once, this_program, &[System::Streams], without_job);

    let mut baselines = vec![tonic];
    baselines.extend(Baseline::tarpc(args, workload));
    baselines.push(at_once);

    Row {
        label: format!("`{}`, {callers}", name(call)),
        streams: Series::of(this_program, System::Streams, workload),
        baselines,
    }
}

impl Row {
    fn series_mut(&mut self) -> impl Iterator<Item = &mut Series> {
        let variants = self.baselines.iter_mut().flat_map(|it| &mut it.variants);
        [&mut self.streams].into_iter().chain(variants)
    }

    /// Measures each series once, so that a change in the machine's speed affects all alike.
    fn measure_round(&mut self, args: &Throughput, progress: &Progress) -> Result<(), Error> {
        let label = self.label.clone();
        for series in self.series_mut() {
            progress.show(label.clone());
            let per_second = series.measure(args)?;
            series.rounds.push(per_second);
            progress.step();
        }
        Ok(())
    }
}

impl Baseline {
    fn of(name: &'static str, program: &Path, systems: &[System], workload: Workload) -> Self {
        let series = |system: &System| Series::of(program, *system, workload);
        Self {
            name,
            variants: systems.iter().map(series).collect(),
        }
    }

    /// Returns `None` without `--tarpc`.
    fn tarpc(args: &Throughput, workload: Workload) -> Option<Self> {
        let systems = [System::Tarpc, System::TarpcSpawned];
        Some(Self::of("tarpc", args.tarpc.as_ref()?, &systems, workload))
    }

    /// Returns `None` without `--go`.
    fn go(args: &Throughput, workload: Workload) -> Option<Self> {
        let program = args.go.as_ref()?;
        let variants = go::BUFFER_SIZES.map(|buffer_size| Series {
            driver: Driver::Go {
                program: program.clone(),
                buffer_size,
            },
            workload,
            rounds: Vec::new(),
        });
        Some(Self {
            name: "Go",
            variants: variants.into(),
        })
    }
}

impl Series {
    fn of(program: &Path, system: System, workload: Workload) -> Self {
        let program = program.to_path_buf();
        Self {
            driver: Driver::Bench { program, system },
            workload,
            rounds: Vec::new(),
        }
    }

    /// Returns the calls per second of one measurement, on servers of its own.
    fn measure(&self, args: &Throughput) -> Result<f64, Error> {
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
