//! Text rendering of the report.

use comfy_table::CellAlignment::{self, Left, Right};
use comfy_table::{Table, presets};
use gorums_quorums::Rounded;

use super::Report;
use super::quorums::QuorumsReport;
use super::used::ChoiceReport;

/// Rows of cells.
type Rows = Vec<Vec<String>>;

/// The column alignment of the strategy tables.
const CHOICE_COLUMNS: &[CellAlignment] = &[Right, Right, Left];

/// Renders the report as text.
pub(super) fn render(report: &Report) -> String {
    let mut parts = Vec::new();
    if let Some(search) = report.search {
        let systems = match (search.systems, search.is_complete) {
            (1, true) => "the only system".into(),
            (systems, true) => format!("the best of all {systems} systems"),
            (systems, false) => format!("the best of the first {systems} systems"),
        };
        parts.push(format!("{systems} in which each node appears once\n"));
    }

    parts.push(format!(
        "reads   {}\nwrites  {}\n",
        report.reads.expression, report.writes.expression
    ));
    parts.push(aligned(&quorums(report), &[Left, Right, Right, Right]));

    parts.push(format!(
        "{}\n{}",
        report.question.text,
        aligned(&totals(report), &[Left, Right, Left])
    ));
    parts.push(aligned(
        &choices("read quorum", &report.strategy.reads),
        CHOICE_COLUMNS,
    ));
    parts.push(aligned(
        &choices("write quorum", &report.strategy.writes),
        CHOICE_COLUMNS,
    ));
    parts.push(aligned(&nodes(report), &[Left]));

    if !report.notes.is_empty() {
        let notes = report.notes.iter().map(|note| format!("note: {note}\n"));
        parts.push(notes.collect());
    }

    parts.join("\n")
}

/// Formats the rows as a table. Columns beyond `alignments` are right-aligned.
fn aligned(rows: &Rows, alignments: &[CellAlignment]) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING).add_rows(rows);

    for (index, column) in table.column_iter_mut().enumerate() {
        column.set_padding((0, 2));
        column.set_cell_alignment(alignments.get(index).copied().unwrap_or(Right));
    }
    table.trim_fmt() + "\n"
}

fn quorums(report: &Report) -> Rows {
    let at_most = if report.is_resilience_exact {
        ""
    } else {
        "<= "
    };

    vec![
        texts(["", "quorums", "nodes each", "failures survived"]),
        quorums_row("reads", &report.reads, at_most),
        quorums_row("writes", &report.writes, at_most),
        vec![
            "both".into(),
            String::new(),
            String::new(),
            format!("{at_most}{}", report.resilience),
        ],
    ]
}

/// Summarizes the read or write quorums. `at_most` is the prefix of their resilience.
fn quorums_row(name: &str, report: &QuorumsReport, at_most: &str) -> Vec<String> {
    let at_least = if report.is_complete { "" } else { ">= " };
    let nodes = if report.smallest < report.largest {
        format!("{} to {}", report.smallest, report.largest)
    } else {
        report.smallest.to_string()
    };

    vec![
        name.into(),
        format!("{at_least}{}", report.quorums),
        nodes,
        format!("{at_most}{}", report.resilience),
    ]
}

fn totals(report: &Report) -> Rows {
    let strategy = &report.strategy;
    let units = &report.units;
    let totals = [
        ("load", strategy.load, units.load),
        ("capacity", strategy.capacity, units.capacity),
        ("network", strategy.network, units.network),
        ("latency", strategy.latency, units.latency),
    ];

    totals
        .map(|(name, value, unit)| texts([name, &Rounded(value).to_string(), unit]))
        .into()
}

fn choices(kind: &str, choices: &[ChoiceReport]) -> Rows {
    let mut rows = vec![texts(["probability", "latency, s", kind])];
    rows.extend(choices.iter().map(|choice| {
        vec![
            format!("{:.4}", choice.probability),
            Rounded(choice.latency).to_string(),
            choice.quorum.join(" "),
        ]
    }));
    rows
}

fn nodes(report: &Report) -> Rows {
    let mut rows = vec![texts([
        "node",
        "reads/s",
        "writes/s",
        "latency, s",
        "load, s",
        "share",
        "busy at capacity",
        "commands/s",
    ])];
    rows.extend(report.nodes.iter().map(|node| {
        vec![
            node.name.clone(),
            Rounded(node.read_capacity).to_string(),
            Rounded(node.write_capacity).to_string(),
            Rounded(node.latency).to_string(),
            Rounded(node.load).to_string(),
            percent(node.share),
            percent(node.utilization),
            Rounded(node.throughput).to_string(),
        ]
    }));
    rows
}

fn percent(fraction: f64) -> String {
    format!("{:.1}%", fraction * 100.0)
}

fn texts<const N: usize>(texts: [&str; N]) -> Vec<String> {
    texts.map(str::to_string).into()
}
