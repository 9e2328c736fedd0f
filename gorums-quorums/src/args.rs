//! Command-line arguments.

use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgGroup, Args as ClapArgs, Parser, Subcommand, ValueEnum};
use gorums_quorums::{Metric, ReadFractions};

use crate::node_spec::{Capacities, NodeSpec};

/// Analyse quorum systems and search for the best one.
///
/// A strategy says how often to use each quorum. Strategies are compared by:
///
///   load      seconds that the busiest node spends per command
///   capacity  commands per second at which the busiest node is saturated
///   latency   mean time in seconds until a quorum has replied
///   network   mean number of nodes contacted per command
///
/// These numbers apply to calls that contact only one quorum. A call to all
/// nodes puts load on every node.
#[derive(Debug, Parser)]
#[command(name = "gorums-quorums", version, verbatim_doc_comment)]
pub(crate) struct Args {
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Analyse a quorum system and find its optimal strategy
    Analyze(Analyze),
    /// Search for the best quorum system for a set of nodes
    Search(Search),
}

const ANALYZE_HELP: &str = "\
Expressions:
  a                              a node
  a & b, a * b                   a quorum of both; binds more tightly than |
  a | b, a + b                   a quorum of either
  choose(2, [a, b & c, d])       quorums of at least 2 list items
  majority([a, b, c])            more than half of the list; also all and any
  weights(4, [a: 3, b: 2, c: 1]) nodes with a combined weight of at least 4
  weights(2/3, [a: 3, b: 2])     nodes with more than 2/3 of the total weight

A node name consists of letters, marks and digits of any script, and the
characters `_`, `-` and `.`.

Examples:
  gorums-quorums analyze 'a*b*c + d*e*f' --reads 0.75
  gorums-quorums analyze 'majority([a, b, c])' --node a:1000 --node b,c:500 --node a,b@0.01
  gorums-quorums analyze 'a*b + c*d' --optimize latency --max-load 1/150 --svg load.svg

Exit code: 0 on success, 1 if there is no result, 2 if the input is invalid.";

/// Arguments of the `analyze` subcommand.
#[derive(Debug, ClapArgs)]
#[command(after_help = ANALYZE_HELP, group(ArgGroup::new("system").required(true).multiple(true)))]
pub(crate) struct Analyze {
    /// The read quorums. Without --writes, the write quorums are their dual: all sets that
    /// intersect every read quorum
    #[arg(value_name = "EXPRESSION", group = "system")]
    pub(crate) expression: Option<String>,

    /// The write quorums. If no read quorums are given, they are the dual of these
    #[arg(long, value_name = "EXPRESSION", group = "system")]
    pub(crate) writes: Option<String>,

    #[command(flatten)]
    pub(crate) common: CommonArgs,
}

const SEARCH_HELP: &str = "\
The search covers all systems in which each node appears once, such as
choose(2, [a, b & c, d]), starting with the least nested. Write quorums are the
dual of the read quorums. Six distinct nodes give 13684 systems, and seven give
many more. Nodes with equal capacity and latency reduce that number.

A node name consists of letters, marks and digits of any script, and the
characters `_`, `-` and `.`.

Examples:
  gorums-quorums search a b c d e --reads 0.9 --resilience 1
  gorums-quorums search a,c,e:10000/1000 b,d,f:5000/500 -f 1 --time-limit 10

Exit code: 0 on success, 1 if there is no result, 2 if the input is invalid.";

/// Arguments of the `search` subcommand.
#[derive(Debug, ClapArgs)]
#[command(after_help = SEARCH_HELP)]
pub(crate) struct Search {
    /// The nodes, as names or in the format of --node
    #[arg(value_name = "NODE", required = true)]
    pub(crate) nodes: Vec<NodeSpec>,

    /// Require a read quorum and a write quorum to survive any N node failures
    #[arg(long, value_name = "N", default_value_t = 0)]
    pub(crate) resilience: usize,

    /// Stop after this many seconds and report the best system found so far
    #[arg(long, value_name = "SECONDS", default_value = "60", value_parser = seconds, allow_negative_numbers = true)]
    pub(crate) time_limit: Duration,

    #[command(flatten)]
    pub(crate) common: CommonArgs,
}

/// Options shared by both subcommands.
#[derive(Debug, ClapArgs)]
pub(crate) struct CommonArgs {
    /// The fraction of commands that are reads (0.75), or several fractions with weights
    /// (0.1=1,0.75=1)
    #[arg(
        long,
        visible_alias = "read-fraction",
        value_name = "FRACTION",
        default_value = "0.5",
        allow_negative_numbers = true
    )]
    pub(crate) reads: ReadFractions,

    /// The metric to minimize
    #[arg(long, value_enum, value_name = "METRIC", default_value_t = Optimize::Load)]
    pub(crate) optimize: Optimize,

    /// Maximum load in seconds per command; use 1/1500 to require a capacity of 1500 commands per
    /// second
    #[arg(long, value_name = "LOAD", value_parser = ratio, allow_negative_numbers = true)]
    pub(crate) max_load: Option<f64>,

    /// Maximum latency in seconds
    #[arg(long, value_name = "SECONDS", value_parser = ratio, allow_negative_numbers = true)]
    pub(crate) max_latency: Option<f64>,

    /// Maximum network load in nodes per command
    #[arg(long, value_name = "NODES", value_parser = ratio, allow_negative_numbers = true)]
    pub(crate) max_network: Option<f64>,

    /// Contact enough nodes that a quorum remains if any N of them fail
    #[arg(short, long, value_name = "N", default_value_t = 0)]
    pub(crate) failures: usize,

    /// Set the capacity and latency of nodes: a:1000 (commands per second), a:10000/1000
    /// (reads/writes per second), a@0.003 (latency in seconds), or combined: a,b:10000/1000@0.003.
    /// Repeat the option to set further values
    #[arg(long = "node", value_name = "NAMES[:CAPACITY][@LATENCY]")]
    pub(crate) specs: Vec<NodeSpec>,

    /// Default node capacity in commands per second, or in reads/writes per second: 10000/1000
    #[arg(
        long,
        value_name = "CAPACITY",
        default_value = "1",
        allow_negative_numbers = true
    )]
    pub(crate) capacity: Capacities,

    /// Default node latency in seconds
    #[arg(
        long,
        value_name = "SECONDS",
        default_value_t = 1.0,
        allow_negative_numbers = true
    )]
    pub(crate) latency: f64,

    /// Maximum number of read quorums and of write quorums to enumerate; lowered automatically for
    /// large systems. The output says if quorums were left out. Defaults to 10000, or 1000 per
    /// system in a search
    #[arg(long, value_name = "N", value_parser = limit)]
    pub(crate) limit: Option<usize>,

    /// Print the report as JSON
    #[arg(long)]
    pub(crate) json: bool,

    /// Write an SVG plot of the load against the read fraction
    #[arg(long, value_name = "FILE")]
    pub(crate) svg: Option<PathBuf>,
}

/// The metric to minimize.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum Optimize {
    /// Seconds that the busiest node spends per command
    Load,
    /// Seconds until a quorum has replied
    Latency,
    /// Number of nodes contacted per command
    Network,
}

impl From<Optimize> for Metric {
    fn from(optimize: Optimize) -> Self {
        match optimize {
            Optimize::Load => Self::Load,
            Optimize::Latency => Self::Latency,
            Optimize::Network => Self::Network,
        }
    }
}

/// Parses a number or a fraction such as `1/1500`.
fn ratio(text: &str) -> Result<f64, String> {
    let ratio = match text.split_once('/') {
        Some((numerator, denominator)) => number(numerator)? / number(denominator)?,
        None => number(text)?,
    };

    if ratio.is_finite() && ratio >= 0.0 {
        Ok(ratio)
    } else {
        Err("it must be finite and not negative".into())
    }
}

fn number(text: &str) -> Result<f64, String> {
    text.trim()
        .parse()
        .map_err(|_| format!("`{text}` is not a number: write 0.001 or 1/1000"))
}

fn seconds(text: &str) -> Result<Duration, String> {
    let seconds = text.parse::<f64>().map_err(|error| error.to_string())?;
    Duration::try_from_secs_f64(seconds).map_err(|_| "it must be from 0 to 1e19 seconds".into())
}

/// The maximum value of `--limit`, which bounds memory use.
const MAX_LIMIT: usize = 100_000;

fn limit(text: &str) -> Result<usize, String> {
    let limit = text
        .parse()
        .map_err(|_| format!("`{text}` is not a number"))?;
    if (1..=MAX_LIMIT).contains(&limit) {
        Ok(limit)
    } else {
        Err(format!("it must be from 1 to {MAX_LIMIT}"))
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        Args::command().debug_assert();
    }

    #[test]
    fn bounds_are_numbers_or_ratios() {
        assert_eq!(ratio("0.5"), Ok(0.5));
        assert_eq!(ratio("1/1500"), Ok(1.0 / 1500.0));
        for text in ["", "-1", "1/0", "0/0", "NaN", "1/2/3", "a"] {
            assert!(ratio(text).is_err(), "{text}");
        }
    }
}
