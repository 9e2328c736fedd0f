//! The strategies by which a thrifty call picks its first quorum.

use std::collections::BTreeMap;
use std::sync::Arc;

use gorums_quorum::Quorums;

use crate::rpc::NodeId;
use crate::util::{comma_separated, debug_is_text};

/// [`Strategy::Fastest`] picks a random quorum for one in this many calls, so that previously slow
/// nodes are measured again.
const CALLS_PER_RANDOM_PICK: u8 = 64;

/// A policy for selecting quorums.
#[derive(Clone, Debug)]
pub(super) enum Strategy {
    Fastest,
    /// The position of each node in the user's order.
    InOrder(BTreeMap<NodeId, usize>),
    Uniform,
    Distribution(Arc<Distribution>),
}

#[derive(Debug)]
pub(super) struct Distribution {
    /// The quorums with their cumulative weights.
    quorums: Vec<(Vec<NodeId>, f64)>,
    total: f64,
}

/// The quorum selection for one call.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Pick<'a> {
    /// The quorum whose nodes rank highest, by latency or in the user's order.
    Best,
    /// A random quorum.
    Any,
    These(&'a [NodeId]),
}

/// An error returned by [`Thrifty::distribution`](crate::Thrifty::distribution).
#[derive(Clone, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum StrategyError {
    /// The nodes are not a quorum of the system.
    #[error("{{{}}} is not a quorum of {system}", comma_separated(nodes))]
    NoQuorum {
        /// The nodes.
        nodes: Vec<NodeId>,
        /// The system, as text.
        system: String,
    },
    /// A weight is negative or not finite.
    #[error("invalid quorum weight {weight}: it must be finite and not negative")]
    Weight {
        /// The weight.
        weight: f64,
    },
    /// No quorum has a positive weight.
    #[error("a strategy needs a quorum with a weight above 0")]
    Empty,
}

debug_is_text!(StrategyError);

impl Strategy {
    pub(super) fn distribution(
        system: &Quorums<NodeId>,
        quorums: impl IntoIterator<Item = (Vec<NodeId>, f64)>,
    ) -> Result<Self, StrategyError> {
        let mut cumulative = Vec::new();
        let mut total = 0.0;
        for (nodes, weight) in quorums {
            if !system.is_quorum_of(&nodes) {
                let system = system.to_string();
                return Err(StrategyError::NoQuorum { nodes, system });
            }
            if !(weight >= 0.0 && weight.is_finite()) {
                return Err(StrategyError::Weight { weight });
            }

            total += weight;
            cumulative.push((nodes, total));
        }

        if !(total > 0.0 && total.is_finite()) {
            return Err(StrategyError::Empty);
        }
        Ok(Self::Distribution(Arc::new(Distribution {
            quorums: cumulative,
            total,
        })))
    }

    pub(super) fn pick(&self) -> Pick<'_> {
        match self {
            Self::Fastest => {
                let is_random = fastrand::u8(..CALLS_PER_RANDOM_PICK) == 0;
                if is_random { Pick::Any } else { Pick::Best }
            }
            Self::InOrder(_) => Pick::Best,
            Self::Uniform => Pick::Any,
            Self::Distribution(distribution) => {
                Pick::These(distribution.at(fastrand::f64() * distribution.total))
            }
        }
    }
}

impl Distribution {
    /// Returns the quorum at `point`, which lies between 0 and the total weight.
    fn at(&self, point: f64) -> &[NodeId] {
        let index = self.quorums.partition_point(|(_, sum)| *sum <= point);
        let quorum = self.quorums.get(index).or(self.quorums.last());
        quorum.map_or(&[], |(nodes, _)| nodes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(ids: &[u32]) -> Vec<NodeId> {
        ids.iter().copied().map(NodeId::new).collect()
    }

    #[test]
    fn quorums_are_picked_by_their_weights() -> Result<(), StrategyError> {
        let system = Quorums::majority(ids(&[1, 2, 3]));
        let quorums = [
            (ids(&[1, 2]), 1.0),
            (ids(&[2, 3]), 0.0),
            (ids(&[1, 3]), 3.0),
        ];
        let Strategy::Distribution(distribution) = Strategy::distribution(&system, quorums)? else {
            panic!("it is a distribution");
        };

        let picked = [0.0, 0.99, 1.0, 2.5, 3.99, 4.0].map(|point| distribution.at(point));
        let first = &ids(&[1, 2])[..];
        let last = &ids(&[1, 3])[..];
        assert_eq!(picked, [first, first, last, last, last, last]);
        Ok(())
    }

    #[test]
    fn invalid_distributions_are_rejected() {
        let system = Quorums::majority(ids(&[1, 2, 3]));
        let error = |quorums: &[(Vec<NodeId>, f64)]| {
            let strategy = Strategy::distribution(&system, quorums.to_vec());
            strategy.err().map(|error| error.to_string())
        };

        let text = "{1, 9} is not a quorum of choose(2, [1, 2, 3])";
        assert_eq!(error(&[(ids(&[1, 9]), 1.0)]).as_deref(), Some(text));

        let quorum = ids(&[1, 2]);
        for weight in [-1.0, f64::NAN, f64::INFINITY] {
            assert!(error(&[(quorum.clone(), weight)]).is_some_and(|text| text.contains("weight")));
        }

        assert!(error(&[]).is_some() && error(&[(quorum.clone(), 0.0)]).is_some());
        assert!(error(&[(quorum.clone(), f64::MAX), (quorum, f64::MAX)]).is_some());
    }
}
