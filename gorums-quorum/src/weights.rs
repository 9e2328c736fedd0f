//! Weighted quorum systems.

use std::fmt;

use crate::rule::Rule;
use crate::weight_table::Weight;
use crate::{QuorumError, Quorums, Universe};

/// The weight that a quorum requires, either absolute or as a fraction of the total.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Share(Threshold);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Threshold {
    AtLeast(u128),
    MoreThan { numerator: u64, denominator: u64 },
}

impl Share {
    /// Requires at least `weight`.
    pub const fn at_least(weight: u128) -> Self {
        Self(Threshold::AtLeast(weight))
    }

    /// Requires more than `numerator / denominator` of the total weight.
    pub const fn more_than(numerator: u64, denominator: u64) -> Self {
        Self(Threshold::MoreThan {
            numerator,
            denominator,
        })
    }

    /// Returns the minimum weight of a quorum, given the total weight.
    fn of(self, total: u128) -> Result<u128, QuorumError> {
        match self.0 {
            Threshold::AtLeast(weight) => Ok(weight),
            Threshold::MoreThan {
                numerator,
                denominator,
            } if numerator < denominator => {
                let part = u128::from(numerator);
                let whole = u128::from(denominator);
                // Computed in two steps to avoid overflow.
                Ok(total / whole * part + total % whole * part / whole + 1)
            }
            Threshold::MoreThan {
                numerator,
                denominator,
            } => Err(QuorumError::NoShare {
                numerator,
                denominator,
            }),
        }
    }
}

impl<N: Ord + Clone + fmt::Display> Quorums<N> {
    /// Creates a system that requires a combined weight of `min` (Gifford 1979).
    ///
    /// Weights can represent votes or stake, for example. The arithmetic is exact.
    ///
    /// ```
    /// use gorums_quorum::{Quorums, Share};
    ///
    /// let stake = Quorums::weights([("a", 4), ("b", 3), ("c", 3), ("d", 2)], Share::more_than(2, 3))?;
    /// assert!(stake.is_quorum_of(&["a", "b", "d"]));
    /// assert!(!stake.is_quorum_of(&["b", "c", "d"]));
    /// # Ok::<(), gorums_quorum::QuorumError>(())
    /// ```
    ///
    /// # Errors
    ///
    /// Returns an error if a node is listed twice, the required weight is 0 or exceeds the total,
    /// or a fractional share is not less than 1.
    pub fn weights(
        weights: impl IntoIterator<Item = (N, u64)>,
        min: Share,
    ) -> Result<Self, QuorumError> {
        let mut weights: Vec<(N, u64)> = weights.into_iter().collect();
        weights.sort_unstable();
        if let Some(pair) = weights.windows(2).find(|pair| pair[0].0 == pair[1].0) {
            return Err(QuorumError::Twice {
                node: pair[0].0.to_string(),
            });
        }

        let total: u128 = weights.iter().map(|(_, weight)| u128::from(*weight)).sum();
        let min = min.of(total)?;
        if min == 0 {
            return Err(QuorumError::Zero { of: "weight" });
        }
        if min > total {
            return Err(QuorumError::TooMany {
                least: min,
                of: "weight",
                there: total,
            });
        }

        let rule = Rule::Weights {
            min,
            of: weights
                .iter()
                .enumerate()
                .map(|(position, &(_, weight))| Weight { position, weight })
                .collect(),
        };
        let universe: Universe<N> = weights.into_iter().map(|(node, _)| node).collect();
        Ok(Self::new(universe, rule))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_are_exact_for_maximum_weights() {
        let max = u128::from(u64::MAX);
        let total = max * 1024;
        assert_eq!(Share::more_than(2, 3).of(total), Ok(total / 3 * 2 + 1));
        let nearly_all = Share::more_than(u64::MAX - 1, u64::MAX).of(total);
        assert_eq!(nearly_all, Ok(total - 1024 + 1));
        assert_eq!(Share::more_than(2, 3).of(3), Ok(3));
        assert_eq!(Share::more_than(1, 3).of(100), Ok(34));
    }

    #[test]
    fn invalid_weights_are_rejected() {
        let weights =
            |share| Quorums::weights([("a", 1), ("b", 2)], share).map(|system| system.to_string());
        let errors = [
            Share::at_least(0),
            Share::at_least(4),
            Share::more_than(1, 1),
            Share::more_than(1, 0),
        ];
        for share in errors {
            assert!(weights(share).is_err(), "{share:?}");
        }
        assert_eq!(
            weights(Share::at_least(3)).as_deref(),
            Ok("weights(3, [a: 1, b: 2])")
        );

        let twice = Quorums::weights([("a", 1), ("b", 2), ("a", 2)], Share::at_least(1));
        assert_eq!(twice.unwrap_err(), QuorumError::Twice { node: "a".into() });
    }
}
