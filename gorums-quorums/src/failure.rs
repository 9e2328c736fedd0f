//! Errors and exit codes of the command-line tool.

use std::process::ExitCode;

use gorums_quorum::{ParseError, QuorumError};

use crate::expression;

/// An error that ends the program.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CliError {
    #[error("invalid expression for {of}: {}\n{}", error.message(), expression::snippet_with_caret(text, error.column()))]
    Expression {
        of: &'static str,
        text: String,
        error: ParseError,
    },
    #[error("the expression for {of} has {characters} characters; the maximum is {max}")]
    TooLong {
        of: &'static str,
        characters: usize,
        max: usize,
    },
    #[error(
        "read and write quorums do not intersect: {0}\nomit --writes to use the dual of the read \
         quorums, which always intersects them"
    )]
    Disjoint(QuorumError),
    #[error(
        "checking that all read and write quorums intersect takes too long; specify only one of \
         them to use its dual for the other"
    )]
    Undecided,
    #[error("unknown node {node}: the nodes are {}", nodes.join(", "))]
    UnknownNode { node: String, nodes: Vec<String> },
    #[error("node {node}: {error}")]
    Node {
        node: String,
        error: gorums_quorums::Error,
    },
    /// An input value is invalid.
    #[error("{0}")]
    Input(gorums_quorums::Error),
    /// The input is valid, but the analysis found no result.
    #[error("{0}")]
    Analysis(gorums_quorums::Error),
    #[error("failed to write the plot: {0}")]
    Plot(String),
    #[error("failed to print the report: {0}")]
    Output(std::io::Error),
    #[error("failed to encode the report as JSON: {0}")]
    Json(serde_json::Error),
}

impl CliError {
    /// Returns 2 for invalid input, as clap does for usage errors, and 1 otherwise.
    pub(crate) fn code(&self) -> ExitCode {
        ExitCode::from(match self {
            Self::Analysis(_) | Self::Plot(_) | Self::Output(_) | Self::Json(_) => 1,
            _ => 2,
        })
    }
}
