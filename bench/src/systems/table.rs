//! The results as a table.

use std::fmt::Write as _;

use comfy_table::Table;

use super::results::{Cell, Figures, Ratios, Results, Row};
use super::rounds::Rounds;
use crate::aligned::aligned;
use crate::args::State;
use crate::metrics::Requests;
use crate::report::some;
use crate::stats::{Figure, Spread};

/// Formats the results for each system and its floor, with their ratios.
pub(super) fn of(results: &Results) -> String {
    let mut text = String::new();
    // Writing to a string does not fail.
    let _ = writeln!(
        text,
        "{}, {} client threads; medians of {} rounds of {} ms",
        results.machine, results.client_threads, results.rounds, results.duration,
    );
    let _ = writeln!(
        text,
        "The state is in memory, or on disk in {}, with an fsync before each answer that needs it.\n\
         A floor has the same rounds of messages for each command, with handlers that do nothing and without state. It does not\n\
         batch commands, which some systems do. Messages are requests to replicas, also those to oneself.",
        results.dir.display(),
    );
    if !Requests::COUNTED {
        text.push_str("They are counted with --features metrics.\n");
    }
    let has_groups = |cell: &Cell| cell.setting.sharding.is_some();
    if results.cells.iter().any(has_groups) {
        text.push_str(
            "An idle cluster has leaders, and no writes yet. Its CPU time is that of all replicas together. A member's memory is\n\
             the growth of a replica's anonymous resident memory over a replica without groups, divided by the groups.\n",
        );
    }
    add_floors(&mut text, results);
    for cell in &results.cells {
        add_cell(&mut text, cell);
    }
    text
}

/// Appends a description of each floor.
fn add_floors(text: &mut String, results: &Results) {
    let mut floors: Vec<(Rounds, Vec<&str>)> = Vec::new();
    for row in results.cells.iter().flat_map(|cell| &cell.rows) {
        match floors.iter_mut().find(|(rounds, _)| *rounds == row.rounds) {
            Some((_, systems)) if systems.contains(&&*row.system) => {}
            Some((_, systems)) => systems.push(&row.system),
            None => floors.push((row.rounds, vec![&row.system])),
        }
    }
    text.push('\n');
    for (rounds, systems) in floors {
        let _ = writeln!(text, "floor of {}:\n    {rounds}", systems.join("; "));
    }
}

fn add_cell(text: &mut String, cell: &Cell) {
    let _ = writeln!(text, "\n{}", cell.setting);

    let mut table = Table::new();
    table.add_row([
        "system",
        "state",
        "commands/s",
        "p50 us",
        "p99 us",
        "messages",
        "client us",
        "replicas us",
        "errors",
    ]);
    for row in &cell.rows {
        for variant in &row.variants {
            add_figures(
                &mut table,
                &row.system,
                variant.state.name(),
                &variant.figures,
            );
        }
        add_figures(&mut table, "", "floor", &row.floor);
    }
    text.push_str(&aligned(table, 2));

    add_ratios(text, cell);
    if cell.setting.sharding.is_some() {
        add_idle(text, &cell.rows);
    }
    for row in &cell.rows {
        let figures = row.variants.iter().map(|variant| &variant.figures);
        let mut errors = figures.filter_map(|it| it.summary.median.error.as_ref());
        if let Some(error) = errors.next() {
            let _ = writeln!(text, "an error of {}: {error}", row.system);
        }
    }
}

fn add_figures(table: &mut Table, system: &str, state: &str, figures: &Figures) {
    let median = &figures.summary.median;
    let messages = figures.messages.map(|messages| messages.median);
    table.add_row([
        system.to_string(),
        state.to_string(),
        format!("{:.0}", median.per_second),
        format!("{:.1}", median.p50),
        format!("{:.1}", median.p99),
        messages.map_or_else(|| "-".to_string(), |messages| format!("{messages:.2}")),
        some(median.client_cpu),
        some(median.server_cpu),
        median.errors.to_string(),
    ]);
}

/// Appends the ratios to the floor and to each baseline, under common headings.
fn add_ratios(text: &mut String, cell: &Cell) {
    let mut table = Table::new();
    let labels = ["ratio to the floor", "state"];
    table.add_row(labels.into_iter().chain(Figure::SHOWN.map(column)));
    for row in &cell.rows {
        for variant in &row.variants {
            add_ratio_row(&mut table, &row.system, variant.state, &variant.ratios);
        }
    }

    for comparisons in cell.comparisons.chunk_by(|a, b| a.baseline == b.baseline) {
        table.add_row([format!("ratio to {}", comparisons[0].baseline)]);
        for comparison in comparisons {
            add_ratio_row(
                &mut table,
                &comparison.system,
                comparison.state,
                &comparison.ratios,
            );
        }
    }
    text.push_str(&aligned(table, 2));
}

fn add_ratio_row(table: &mut Table, system: &str, state: State, ratios: &Ratios) {
    let labels = [system.to_string(), state.name().to_string()];
    let spreads = ratios.iter().map(|(_, ratio)| spread(*ratio));
    table.add_row(labels.into_iter().chain(spreads));
}

fn add_idle(text: &mut String, rows: &[Row]) {
    let kibibytes = |bytes: Spread| Spread {
        median: bytes.median / 1024.0,
        min: bytes.min / 1024.0,
        max: bytes.max / 1024.0,
    };

    let mut table = Table::new();
    table.add_row(["idle cluster", "CPU ms/s", "KiB per member"]);
    for row in rows {
        let variants = row.variants.iter();
        for idle in variants.filter_map(|variant| variant.figures.idle.as_ref()) {
            let memory = spread(idle.bytes_per_member.map(kibibytes));
            table.add_row([row.system.clone(), spread(idle.cpu_ms_per_second), memory]);
        }
    }
    text.push_str(&aligned(table, 1));
}

/// Returns the column heading of a statistic.
fn column(figure: Figure) -> &'static str {
    match figure {
        Figure::PerSecond => "commands/s",
        Figure::ServerCpu => "replica CPU",
        other => other.name(),
    }
}

/// Formats a median with its range over the rounds.
fn spread(ratio: Option<Spread>) -> String {
    ratio.map_or_else(
        || "-".to_string(),
        |it| format!("{:.2} ({:.2} - {:.2})", it.median, it.min, it.max),
    )
}
