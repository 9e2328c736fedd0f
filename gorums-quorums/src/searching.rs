//! The `search` subcommand.

use std::time::Duration;

use gorums_quorums::{Progress, Rounded, Search};
use indicatif::{ProgressBar, ProgressStyle};

use crate::analyze::question;
use crate::args;
use crate::capabilities::Capabilities;
use crate::failure::CliError;
use crate::report::{self, SearchReport};

/// The default quorum limit per system, kept low so that the search covers many systems.
const DEFAULT_LIMIT: usize = 1_000;

/// Runs the search and returns the report.
pub(crate) fn run(args: &args::Search) -> Result<String, CliError> {
    let capabilities = Capabilities::new(&args.nodes, &args.common)?;
    let names = args.nodes.iter().flat_map(|spec| &spec.names);
    let mut names: Vec<String> = names.cloned().collect();
    names.sort_unstable();
    names.dedup();
    capabilities.check(&names)?;

    let search = Search {
        question: question(&args.common)?,
        resilience: args.resilience,
        time_limit: Some(args.time_limit),
        limit: args.common.limit.unwrap_or(DEFAULT_LIMIT),
    };
    let nodes = names.into_iter().map(|name| {
        let node = capabilities.of(&name);
        (name, node)
    });

    let bar = spinner(args.time_limit);
    let found = search.run(nodes, |progress| show(&bar, &search, progress));
    bar.finish_and_clear();
    let found = found.map_err(CliError::Analysis)?;

    let searched = SearchReport {
        systems: found.systems,
        is_complete: found.is_complete,
    };
    report::render(
        &args.common,
        &found.system,
        &search.question,
        &found.strategy,
        Some(searched),
    )
}

/// Creates a spinner. It draws to stderr, and only if that is a terminal.
fn spinner(time_limit: Duration) -> ProgressBar {
    let bar = ProgressBar::new_spinner();
    if let Ok(style) = ProgressStyle::with_template("{spinner} {elapsed} of {prefix}: {msg}") {
        bar.set_style(style);
    }
    bar.set_prefix(format!("{} s", time_limit.as_secs_f64()));
    bar
}

fn show(bar: &ProgressBar, search: &Search, progress: Progress) {
    if bar.is_hidden() {
        return;
    }

    let metric = search.question.optimize;
    let best = match progress.best {
        Some(best) => format!("best {metric} so far: {} {}", Rounded(best), metric.unit()),
        None => "no solution yet".into(),
    };
    bar.set_message(format!("{} systems, {best}", progress.systems));
    bar.tick();
}
