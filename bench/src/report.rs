//! Prints results as text or JSON.

use std::fmt::Write;
use std::path::Path;

use serde::Serialize;

use crate::args::System;
use crate::error::Error;
use crate::stats::{Measured, Waiting};

/// Prints the results for one system.
pub(crate) fn one(system: System, measured: &Measured, json: bool) {
    if json {
        println!("{}", text_of(measured))
    } else {
        print!("{}", format_one(system, measured))
    }
}

/// Prints the results of a memory measurement.
pub(crate) fn waiting(system: System, waiting: &Waiting, json: bool) {
    if json {
        println!("{}", text_of(waiting))
    } else {
        print!("{}", format_waiting(system, waiting))
    }
}

/// Serializes results. This cannot fail, because they hold only numbers and strings.
fn text_of(measured: &impl Serialize) -> String {
    serde_json::to_string_pretty(measured).unwrap_or_default()
}

/// Writes results to a file.
pub(crate) fn write(path: &Path, results: &impl Serialize) -> Result<(), Error> {
    std::fs::write(path, text_of(results)).map_err(|source| Error::Write {
        path: path.to_path_buf(),
        source,
    })
}

/// Formats the results for one system.
fn format_one(system: System, measured: &Measured) -> String {
    let mut text = String::new();
    let mut line = |name: &str, value: String| {
        // Writing to a string does not fail.
        let _ = writeln!(text, "{name:<28} {value:>12}");
    };
    line("system", system.name().to_string());
    line("calls per second", format!("{:.0}", measured.per_second));
    line("latency p50, us", format!("{:.1}", measured.p50));
    line("latency p90, us", format!("{:.1}", measured.p90));
    line("latency p99, us", format!("{:.1}", measured.p99));
    line("latency p99.9, us", format!("{:.1}", measured.p999));
    line("latency max, us", format!("{:.1}", measured.max));
    line("client CPU per call, us", some(measured.client_cpu));
    line("servers' CPU per call, us", some(measured.server_cpu));
    line("allocations per call", some(measured.allocations));
    line("client's peak memory, MiB", mebibytes(measured.peak_memory));
    line("calls", measured.calls.to_string());
    line("errors", measured.errors.to_string());
    if let Some(error) = &measured.error {
        let _ = writeln!(text, "an error: {error}");
    }
    text
}

/// Formats the results of a memory measurement.
fn format_waiting(system: System, waiting: &Waiting) -> String {
    let mut text = String::new();
    let mut line = |name: &str, value: String| {
        let _ = writeln!(text, "{name:<32} {value:>12}");
    };
    line("system", system.name().to_string());
    line("calls that wait", waiting.calls.to_string());
    line(
        "resident, B per call and node",
        format!("{:.0}", waiting.resident),
    );
    line("allocated, B per call and node", whole(waiting.allocated));
    line("peak memory, MiB", mebibytes(waiting.peak_memory));
    text
}

/// Formats a value with one decimal, or a dash if it is unknown.
pub(crate) fn some(figure: Option<f64>) -> String {
    figure.map_or_else(|| "-".to_string(), |figure| format!("{figure:.1}"))
}

/// Formats a value without decimals, or a dash if it is unknown.
pub(crate) fn whole(figure: Option<f64>) -> String {
    figure.map_or_else(|| "-".to_string(), |figure| format!("{figure:.0}"))
}

/// Formats a size in MiB, or a dash if it is unknown.
pub(crate) fn mebibytes(bytes: Option<u64>) -> String {
    some(bytes.map(|bytes| bytes as f64 / f64::from(1 << 20)))
}
