//! Measures the two tables of calls per second in `docs/benchmarks.md`.

mod go;
mod row;
mod series;
mod table;
mod workload;

use std::time::Duration;

use crate::args::Call;
use crate::args::throughput::Throughput;
use crate::error::Error;
use crate::progress::Progress;

use row::{Row, job_row, plain_row};
use workload::{CALLERS, LARGE_PAYLOAD_BYTES, SMALL_PAYLOAD_BYTES};

/// Measures all tables, and prints them as Markdown.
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
    let run_time = Duration::from_millis(args.duration.saturating_add(args.warmup));
    let total_time = run_time.saturating_mul(measurements as u32);
    let progress = Progress::begin(measurements, total_time);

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
