//! The results as a table.

use std::fmt::Write as _;

use comfy_table::Table;

use super::figures::Figures;
use super::kind::Kind;
use crate::aligned::aligned;
use crate::args;

/// Formats the results for each kind of call, with their ratios.
pub(super) fn of(args: &args::Thrifty, figures: &[Figures; Kind::ALL.len()]) -> String {
    let mut text = String::new();
    let calls = match args.concurrency {
        1 => "one call at a time".to_string(),
        calls => format!("{calls} calls in flight"),
    };
    // Writing to a string does not fail.
    let _ = writeln!(
        text,
        "n = {}, q = {}, {} B, {calls}; a share of {} of the replies is late by {} ms",
        args.n,
        args::majority(args.n.into()),
        args.payload,
        args.late_share,
        args.late_by,
    );
    let _ = writeln!(
        text,
        "hedged at the percentile {}; each call allows {} hedges, and {} may come at once\n",
        args.hedge_at, args.hedge_budget, args.hedge_burst,
    );

    let mut table = Table::new();
    table.add_row([
        "calls to",
        "messages/call",
        "calls",
        "calls/s",
        "p50 (us)",
        "p99 (us)",
        "p99.9 (us)",
    ]);
    for (kind, figures) in Kind::ALL.iter().zip(figures) {
        table.add_row([
            kind.name().to_string(),
            format!("{:.3}", figures.messages()),
            figures.calls().to_string(),
            format!("{:.0}", figures.per_second()),
            format!("{:.1}", figures.quantile(0.5)),
            format!("{:.1}", figures.quantile(0.99)),
            format!("{:.1}", figures.quantile(0.999)),
        ]);
    }
    text.push_str(&aligned(table, 1));

    let [all, thrifty, hedged, fastest] = figures;
    let p99 = |of: &Figures| of.quantile(0.99) / thrifty.quantile(0.99);
    let messages = |of: &Figures, to: &Figures| of.messages() / to.messages();
    let extra = |of: &Figures| format!("{:+.1} %", (messages(of, thrifty) - 1.0) * 100.0);
    let mut ratios = Table::new();
    for (name, ratio) in [
        ("p99, hedged / thrifty", format!("{:.3}", p99(hedged))),
        (
            "p99, fastest and hedged / thrifty",
            format!("{:.3}", p99(fastest)),
        ),
        (
            "messages, thrifty / all",
            format!("{:.3}", messages(thrifty, all)),
        ),
        ("messages, hedged over thrifty", extra(hedged)),
        ("messages, fastest and hedged over thrifty", extra(fastest)),
    ] {
        ratios.add_row([name, ratio.as_str()]);
    }
    text + "\n" + &aligned(ratios, 1)
}
