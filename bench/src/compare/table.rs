//! Formats a comparison as text tables.

use std::fmt::Write;
use std::iter::once;

use comfy_table::Table;

use super::results::{Cell, Comparison, OptionCell, Ratios, SLOW, SlowCell, WAITING};
use crate::aligned::aligned;
use crate::args::System;
use crate::report::{mebibytes, some, whole};
use crate::stats::{Figure, Spread, Summary, Waiting};

/// Formats the results for all systems.
pub(crate) fn of_all(comparison: &Comparison) -> String {
    let mut text = String::new();
    // Writing to a string does not fail.
    let _ = writeln!(
        text,
        "{}, {} client threads; medians of {} rounds of {} ms; {}\n\
         the measuring itself takes {} us of client CPU per call, which is in all figures",
        comparison.machine,
        comparison.client_threads,
        comparison.rounds,
        comparison.duration,
        match comparison.timeout {
            0 => "no timeout".to_string(),
            timeout => format!("timeout {timeout} ms, except for bare and raw TCP"),
        },
        comparison
            .own_cpu
            .map_or_else(|| "-".to_string(), |cpu| format!("{cpu:.2}")),
    );
    for cell in &comparison.cells {
        add_cell(&mut text, cell);
    }
    for cell in &comparison.options {
        add_options(&mut text, cell);
    }
    for cell in &comparison.slow {
        add_slow(&mut text, cell);
    }
    if !comparison.waiting.is_empty() {
        add_waiting(&mut text, &comparison.waiting);
    }
    if !comparison.notes.is_empty() {
        text.push('\n');
    }
    for note in &comparison.notes {
        let _ = writeln!(text, "{note}");
    }
    text
}

fn add_cell(text: &mut String, cell: &Cell) {
    let _ = writeln!(text, "\n{}", title(cell));

    let mut table = Table::new();
    table.add_row([
        "system",
        "calls/s",
        "min - max",
        "p50 us",
        "min - max",
        "p99 us",
        "cpu us",
        "srv us",
        "allocs",
        "peak MiB",
        "errors",
    ]);
    for (system, summary) in &cell.systems {
        let Summary {
            median, min, max, ..
        } = summary;
        table.add_row([
            system.name().to_string(),
            format!("{:.0}", median.per_second),
            format!("{:.0} - {:.0}", min.per_second, max.per_second),
            format!("{:.1}", median.p50),
            format!("{:.0} - {:.0}", min.p50, max.p50),
            format!("{:.1}", median.p99),
            some(median.client_cpu),
            some(median.server_cpu),
            some(median.allocations),
            mebibytes(median.peak_memory),
            median.errors.to_string(),
        ]);
    }
    text.push_str(&aligned(table, 1));

    add_ratios(text, &cell.ratios);
    let errors = cell.systems.iter().filter_map(|(system, summary)| {
        let error = summary.median.error.as_ref()?;
        Some(format!("{}: {error}", system.name()))
    });
    for error in errors {
        let _ = writeln!(text, "first error of {error}");
    }
}

fn add_ratios(text: &mut String, ratios: &[Ratios]) {
    if ratios.is_empty() {
        return;
    }

    let mut table = Table::new();
    table.add_row(once("ratio (min - max)").chain(Figure::SHOWN.map(Figure::name)));
    for ratios in ratios {
        table.add_row([
            format!("{} / {}", ratios.of.name(), ratios.to.name()),
            spread(ratios.per_second),
            spread(ratios.p50),
            spread(ratios.p99),
            spread(ratios.client_cpu),
            spread(ratios.server_cpu),
        ]);
    }
    text.push_str(&aligned(table, 1));
}

fn add_options(text: &mut String, cell: &OptionCell) {
    let OptionCell {
        n, payload, load, ..
    } = cell;
    let _ = writeln!(
        text,
        "\noptions of node streams, n = {n}, {payload} B, {load}"
    );

    let mut table = Table::new();
    table.add_row([
        "options",
        "calls/s",
        "ratio (min - max)",
        "client CPU",
        "server CPU",
        "errors",
    ]);
    for row in &cell.rows {
        table.add_row([
            row.name.to_string(),
            format!("{:.0}", row.summary.median.per_second),
            spread(row.per_second),
            spread(row.client_cpu),
            spread(row.server_cpu),
            row.summary.median.errors.to_string(),
        ]);
    }
    text.push_str(&aligned(table, 1));
}

fn add_slow(text: &mut String, cell: &SlowCell) {
    let _ = writeln!(
        text,
        "\none replica of 3 slow by {SLOW} ms, q = 2, {}",
        cell.load
    );

    let mut table = Table::new();
    table.add_row([
        "system",
        "p50 us",
        "with slow",
        "p99 us",
        "with slow",
        "p99 ratio",
        "errors",
    ]);
    for (system, slow) in &cell.systems {
        let without = &slow.without.median;
        let with = &slow.with.median;
        table.add_row([
            system.name().to_string(),
            format!("{:.1}", without.p50),
            format!("{:.1}", with.p50),
            format!("{:.1}", without.p99),
            format!("{:.1}", with.p99),
            spread(slow.p99),
            (without.errors + with.errors).to_string(),
        ]);
    }
    text.push_str(&aligned(table, 1));
}

fn add_waiting(text: &mut String, waiting: &[(System, Waiting)]) {
    let _ = writeln!(
        text,
        "\n{WAITING} calls in flight to 3 nodes: the client's bytes per call and node"
    );

    let mut table = Table::new();
    table.add_row(["system", "resident", "allocated", "peak MiB"]);
    for (system, waiting) in waiting {
        table.add_row([
            system.name().to_string(),
            format!("{:.0}", waiting.resident),
            whole(waiting.allocated),
            mebibytes(waiting.peak_memory),
        ]);
    }
    text.push_str(&aligned(table, 1));
}

/// Describes a setting.
pub(super) fn title(cell: &Cell) -> String {
    format!(
        "n = {}, q = {}, {} B, {}",
        cell.n, cell.quorum, cell.payload, cell.load
    )
}

fn spread(ratio: Option<Spread>) -> String {
    ratio.map_or_else(
        || "-".to_string(),
        |ratio| format!("{:.2} ({:.2} - {:.2})", ratio.median, ratio.min, ratio.max),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compare::results::tests::comparison;

    /// Returns the line that begins with `start`, with normalized whitespace.
    fn line(text: &str, start: &str) -> String {
        let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
        let mut lines = text.lines().map(words);
        lines
            .find(|line| line.starts_with(start))
            .unwrap_or_else(|| panic!("no line {start:?} in\n{text}"))
    }

    #[test]
    fn comparison_shows_medians_and_ranges() {
        let text = of_all(&comparison());
        assert!(text.contains("\nn = 3, q = 2, 16 B, 1 call in flight\n"));
        assert!(text.contains("\nn = 3, q = 2, 16 B, 10 calls per second\n"));
        assert_eq!(
            line(&text, "node streams"),
            "node streams 50 40 - 60 20000.0 16667 - 25000 60000.0 10000.0 10000.0 - 8.0 0"
        );
        assert_eq!(
            line(&text, "node streams / tonic by hand"),
            "node streams / tonic by hand 2.00 (2.00 - 3.00) 0.50 (0.33 - 0.50) \
             0.50 (0.33 - 0.50) 0.50 (0.33 - 0.50) 0.50 (0.33 - 0.50)"
        );
    }

    #[test]
    fn slow_replicas_waiting_calls_and_notes_are_shown() {
        let text = of_all(&comparison());
        assert!(text.contains("one replica of 3 slow by 10 ms, q = 2, 970 calls per second"));
        assert!(text.contains("2.00 (2.00 - 2.00)"));
        let (_, waiting) = text
            .split_once("10000 calls in flight to 3")
            .expect("shown");
        assert_eq!(
            line(waiting, "tonic by hand"),
            "tonic by hand 6000 5990 30.0"
        );
        assert!(text.ends_with("\na note\n"));
    }

    #[test]
    fn columns_align_with_headings() {
        let text = of_all(&comparison());
        let header = text.lines().find(|line| line.starts_with("system"));
        let row = text.lines().find(|line| line.starts_with("raw TCP"));
        assert_eq!(header.map(str::len), row.map(str::len));
    }
}
