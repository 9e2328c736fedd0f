//! Errors from building and checking quorum systems.

use std::fmt;

/// An error from building or checking a quorum system.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum QuorumError {
    /// The threshold is 0, so a call would be decided before any node replies.
    #[error("a quorum of 0 {of} is not allowed: the threshold must be at least 1")]
    Zero {
        /// The unit of the threshold: nodes, systems, domains or weight.
        of: &'static str,
    },
    /// The threshold exceeds the total, so no quorum can form.
    #[error("no quorum can form: the threshold is {least} {of}, but the total is {there}")]
    TooMany {
        /// The threshold.
        least: u128,
        /// The unit of the threshold: nodes, systems, domains or weight.
        of: &'static str,
        /// The available total.
        there: u128,
    },
    /// A node is listed more than once.
    #[error("duplicate node {node}: it would be counted twice")]
    Twice {
        /// The duplicate node.
        node: String,
    },
    /// There are too few nodes to tolerate the given number of Byzantine faults.
    #[error("{nodes} nodes, of which {byzantine} may be Byzantine: {needed} are needed")]
    TooFew {
        /// The number of nodes.
        nodes: usize,
        /// The number of nodes that may be Byzantine.
        byzantine: usize,
        /// The minimum number of nodes required.
        needed: usize,
    },
    /// The system requires an odd number of nodes.
    #[error("expected an odd number of nodes (2f + 1), got {nodes}")]
    Even {
        /// The number of nodes.
        nodes: usize,
    },
    /// A share of the total weight is not less than 1.
    #[error("invalid share {numerator}/{denominator}: it must be less than 1")]
    NoShare {
        /// The share's numerator.
        numerator: u64,
        /// The share's denominator.
        denominator: u64,
    },
    /// Some quorums do not intersect in enough nodes.
    #[error("{0}")]
    Disjoint(Disjoint),
    /// The intersection check reached its step limit.
    #[error(
        "could not determine within {steps} steps whether all quorums intersect; derive one \
         system from the other with ReadWrite::of_reads or ReadWrite::of_writes"
    )]
    Undecided {
        /// The number of sets examined.
        steps: usize,
    },
}

/// A counterexample to an intersection check: one quorum from each system, with too few nodes in
/// common.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Disjoint {
    /// The node names of each quorum, in the order of the systems.
    pub quorums: Vec<Vec<String>>,
    /// The size of their intersection.
    pub common: usize,
    /// The required size of the intersection.
    pub required: usize,
}

impl std::fmt::Display for Disjoint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("the quorums ")?;
        for (index, quorum) in self.quorums.iter().enumerate() {
            let and = if index == 0 { "" } else { " and " };
            write!(f, "{and}{{{}}}", quorum.join(", "))?;
        }

        match self.common {
            0 => f.write_str(" have no node in common")?,
            1 => f.write_str(" have only 1 node in common")?,
            common => write!(f, " have only {common} nodes in common")?,
        }
        if self.required > 1 {
            write!(f, "; they need {}", self.required)?;
        }
        Ok(())
    }
}

/// Same as `Display`, so that returning the error from `main` prints a readable message.
impl fmt::Debug for QuorumError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
