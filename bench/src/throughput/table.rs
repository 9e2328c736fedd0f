//! Formats measured rows as a Markdown table.

use super::row::Row;
use super::series::Series;
use crate::stats::Spread;

/// Formats `rows`, which have the same baselines. `labels` is the heading of the first column.
pub(super) fn format(labels: &str, rows: &[Row]) -> String {
    let mut headings = vec![labels.to_string(), "Calls per second".to_string()];
    let baselines = rows.first().into_iter().flat_map(|row| &row.baselines);
    headings.extend(baselines.map(|baseline| format!("To {}", baseline.name)));

    let mut text = header(&headings);
    for row in rows {
        let mut cells = vec![row.label.clone(), format!("{:.0}", median(&row.streams))];
        for baseline in &row.baselines {
            cells.push(ratio(&row.streams, &baseline.variants));
        }
        text += &line(&cells);
    }
    text
}

fn header(headings: &[String]) -> String {
    format!("{}|{}\n", line(headings), "---|".repeat(headings.len()))
}

fn line(cells: &[String]) -> String {
    format!("| {} |\n", cells.join(" | "))
}

fn median(series: &Series) -> f64 {
    Spread::of(series.rounds.iter().copied()).map_or(f64::NAN, |spread| spread.median)
}

/// Formats the median and range of each round's ratio to the fastest of `variants`.
fn ratio(streams: &Series, variants: &[Series]) -> String {
    let fastest = variants
        .iter()
        .max_by(|a, b| median(a).total_cmp(&median(b)));
    let theirs = fastest.into_iter().flat_map(|series| &series.rounds);

    let ratios = streams.rounds.iter().zip(theirs).map(|(of, to)| of / to);
    let Some(Spread { median, min, max }) = Spread::of(ratios) else {
        return "-".to_string();
    };

    let decimals = match median {
        10.0.. => 0,
        1.5.. => 1,
        _ => 2,
    };
    format!("{median:.decimals$} ({min:.decimals$}–{max:.decimals$})")
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::args::{Call, System};
    use crate::throughput::row::Baseline;
    use crate::throughput::workload::Workload;

    fn series(rounds: [f64; 3]) -> Series {
        let workload = Workload {
            call: Call::Quorum,
            payload: 16,
            callers: 1,
        };
        let mut series = Series::of(Path::new("unused"), System::Streams, workload);
        series.rounds = rounds.into();
        series
    }

    #[test]
    fn ratios_are_per_round_and_to_the_variant_with_the_highest_median() {
        let baseline = Baseline {
            name: "tarpc",
            variants: vec![series([900.0, 10.0, 10.0]), series([50.0, 400.0, 300.0])],
        };
        let row = Row {
            label: "16 B, 1".to_string(),
            streams: series([100.0, 200.0, 300.0]),
            baselines: vec![baseline],
        };

        let expected = "| Payload, callers | Calls per second | To tarpc |\n\
            |---|---|---|\n\
            | 16 B, 1 | 200 | 1.00 (0.50–2.00) |\n";
        assert_eq!(format("Payload, callers", &[row]), expected);
    }
}
