//! Counting of yes and no votes.

use crate::{NodeSet, QuorumSystem, Verdict};

/// A tally of yes and no votes, for example in a leader election.
///
/// Only the first vote of each node counts.
///
/// ```
/// use gorums_quorum::{Quorums, Verdict, Votes};
///
/// let voters = Quorums::majority([1, 2, 3]);
/// let mut votes = Votes::new(&voters);
/// assert_eq!(votes.yes(&1), Verdict::Possible);
/// assert_eq!(votes.yes(&1), Verdict::Possible);
/// assert_eq!(votes.no(&2), Verdict::Possible);
/// assert_eq!(votes.yes(&3), Verdict::Formed);
/// ```
#[derive(Clone, Debug)]
pub struct Votes<S> {
    system: S,
    yes: NodeSet,
    no: NodeSet,
}

impl<S: QuorumSystem> Votes<S> {
    /// Creates an empty tally.
    pub fn new(system: S) -> Self {
        let nodes = system.universe().len();
        Self {
            system,
            yes: NodeSet::with_room_for(nodes),
            no: NodeSet::with_room_for(nodes),
        }
    }

    /// Records a yes vote and returns the new verdict.
    pub fn yes(&mut self, node: &S::Node) -> Verdict {
        if let Some(position) = self.system.universe().position(node)
            && !self.no.contains(position)
        {
            self.yes.insert(position);
        }
        self.verdict()
    }

    /// Records a no vote and returns the new verdict. Also use this for a node that will not reply.
    pub fn no(&mut self, node: &S::Node) -> Verdict {
        if let Some(position) = self.system.universe().position(node)
            && !self.yes.contains(position)
        {
            self.no.insert(position);
        }
        self.verdict()
    }

    /// Returns the current verdict.
    pub fn verdict(&self) -> Verdict {
        self.system.verdict(&self.yes, &self.no)
    }

    /// Iterates over the nodes that voted yes, in ascending order.
    pub fn supporters(&self) -> impl Iterator<Item = &S::Node> {
        self.system.universe().nodes(&self.yes)
    }
}
