//! The systems that one row of a table compares.

use std::iter;
use std::path::Path;

use super::go;
use super::series::Series;
use super::workload::{SMALL_PAYLOAD_BYTES, Workload};
use crate::args::throughput::Throughput;
use crate::args::{Call, System, name};
use crate::error::Error;
use crate::progress::Progress;

/// A system that node streams are compared with. Only its fastest variant counts.
#[derive(Debug)]
pub(super) struct Baseline {
    pub(super) name: &'static str,
    pub(super) variants: Vec<Series>,
}

/// The measurements behind one row of a table.
#[derive(Debug)]
pub(super) struct Row {
    pub(super) label: String,
    pub(super) streams: Series,
    pub(super) baselines: Vec<Baseline>,
}

/// Plans a row for handlers that return at once.
pub(super) fn plain_row(
    args: &Throughput,
    this_program: &Path,
    payload: usize,
    callers: u32,
) -> Row {
    let workload = Workload {
        call: Call::Quorum,
        payload,
        callers,
    };

    let mut baselines = vec![
        Baseline::of("tonic", this_program, &[System::Tonic], workload),
        Baseline::of("bare streams", this_program, &[System::Bare], workload),
        Baseline::of("HTTP/2", this_program, &[System::Http2], workload),
        Baseline::of("plain gRPC", this_program, &[System::Grpc], workload),
        Baseline::of("raw TCP", this_program, &[System::Tcp], workload),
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
pub(super) fn job_row(args: &Throughput, this_program: &Path, call: Call, callers: u32) -> Row {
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
    let http2 = Baseline::of("HTTP/2", this_program, &[System::Http2], workload);
    let heading = "our handlers that return at once";
    let at_once = Baseline::of(heading, this_program, &[System::Streams], without_job);

    let mut baselines = vec![tonic, http2];
    baselines.extend(Baseline::tarpc(args, workload));
    baselines.push(at_once);

    Row {
        label: format!("`{}`, {callers}", name(call)),
        streams: Series::of(this_program, System::Streams, workload),
        baselines,
    }
}

impl Row {
    pub(super) fn series_mut(&mut self) -> impl Iterator<Item = &mut Series> {
        let baselines = self.baselines.iter_mut();
        let variants = baselines.flat_map(|baseline| &mut baseline.variants);
        iter::once(&mut self.streams).chain(variants)
    }

    /// Measures each series once, so that a change in the machine's speed affects all alike.
    pub(super) fn measure_round(
        &mut self,
        args: &Throughput,
        progress: &Progress,
    ) -> Result<(), Error> {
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
        let variants = go::BUFFER_SIZES.map(|size| Series::of_go(program, size, workload));
        Some(Self {
            name: "Go",
            variants: variants.into(),
        })
    }
}
