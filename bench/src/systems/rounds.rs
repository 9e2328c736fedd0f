//! The message patterns of commands.

use std::fmt;

use serde::Serialize;

/// The message pattern of a command in the absence of failures. Each round waits for a quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Rounds {
    /// The client asks a majority for a value.
    Query,
    /// The client queries a majority, then writes to a majority.
    QueryAndStore,
    /// The client sends a value to a leader, which replicates it to a quorum.
    Led {
        /// The number of leaders over which the clients are spread.
        leaders: usize,
        /// How many replicas have to answer the leader.
        quorum: usize,
        /// Whether the leader calls itself, too.
        itself: bool,
        /// Whether the leader then multicasts a commit.
        commit: bool,
    },
}

impl fmt::Display for Rounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Query => f.write_str("the client's query of a majority"),
            Self::QueryAndStore => {
                f.write_str("the client's query of a majority, and its store at a majority")
            }
            Self::Led {
                leaders,
                quorum,
                itself,
                commit,
            } => {
                match leaders {
                    1 => f.write_str("a call to the leader")?,
                    leaders => write!(f, "a call to one of {leaders} leaders")?,
                }
                let replicas = if *itself { "replicas" } else { "others" };
                write!(
                    f,
                    ", its round to all {replicas} until {quorum} of them have answered"
                )?;
                if *commit {
                    f.write_str(", and its multicast to all")
                } else {
                    Ok(())
                }
            }
        }
    }
}
