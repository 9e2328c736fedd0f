//! The check that the quorums of two epochs share an honest validator.

use std::collections::{BTreeMap, HashSet};

use gorums_runtime::NodeId;

use crate::committee::Committee;

/// Bounds the time and memory of the check, whose problem is NP-hard. Each validator at most
/// triples the cases, so this is enough for ten validators with any stakes.
const MAX_CASES: usize = 3_usize.pow(10);

/// The reason why a committee cannot follow an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum OverlapError {
    /// The two committees could certify conflicting orders.
    #[error(
        "a quorum of the new committee and one of epoch {epoch} need not share an honest validator; \
         keep the stakes, or hand over a quorum's locks"
    )]
    NoHonestValidator {
        /// The earlier epoch.
        epoch: u64,
    },
    /// The stakes have too many combinations.
    #[error(
        "comparing the new stakes with those of epoch {epoch} needs more than {MAX_CASES} cases; \
         keep the stakes, or hand over a quorum's locks"
    )]
    Undecided {
        /// The earlier epoch.
        epoch: u64,
    },
    /// The new committee does not have a later epoch.
    #[error("the committee does not follow epoch {epoch}; give it a greater epoch")]
    Outdated {
        /// The validator's current epoch.
        epoch: u64,
    },
    /// A successor does not replace exactly one validator.
    #[error(
        "validator {successor} cannot succeed validator {predecessor}; give each successor a new \
         id, and remove its predecessor from the committee"
    )]
    Successor {
        /// The validator that should leave.
        predecessor: NodeId,
        /// The validator that should take over its state.
        successor: NodeId,
    },
}

impl Committee {
    /// Checks that each quorum of this committee shares an honest validator with each quorum of
    /// `earlier`. That validator's lock prevents conflicting certificates.
    ///
    /// `successors` has the ids of each predecessor and its
    /// [successor](crate::Validator::successor), oldest first. The two count as one validator,
    /// which is faulty if either is. The validators that are faulty in either epoch must together
    /// have less than a third of the stake in each.
    ///
    /// # Errors
    ///
    /// See [`OverlapError`]. The check always decides for up to ten validators, and for unchanged
    /// shares of the stake.
    pub fn check_overlap(
        &self,
        earlier: &Self,
        successors: &[(NodeId, NodeId)],
    ) -> Result<(), OverlapError> {
        let stakes = self.pair_stakes(earlier, successors)?;
        if has_same_shares(&stakes) {
            return Ok(());
        }

        // A counterexample leaves each validator out of a quorum, or makes it a liar.
        let epoch = earlier.epoch;
        let mut cases = HashSet::from([Slack::new(&stakes)]);
        for stake in stakes {
            cases = cases.iter().flat_map(|slack| slack.assign(stake)).collect();
            if cases.is_empty() {
                return Ok(());
            }
            if cases.len() > MAX_CASES {
                return Err(OverlapError::Undecided { epoch });
            }
        }
        Err(OverlapError::NoHonestValidator { epoch })
    }

    /// Returns the stakes of each validator of either committee.
    fn pair_stakes(
        &self,
        earlier: &Self,
        successors: &[(NodeId, NodeId)],
    ) -> Result<Vec<Stake>, OverlapError> {
        let mut stakes = BTreeMap::<NodeId, Stake>::new();
        for member in &earlier.members {
            stakes.entry(member.id).or_default().earlier = member.stake.into();
        }

        for &(predecessor, successor) in successors {
            let Some(stake) = stakes.remove(&predecessor) else {
                continue;
            };
            let stays = self.members.iter().any(|member| member.id == predecessor);
            if stays || stakes.contains_key(&successor) {
                return Err(OverlapError::Successor {
                    predecessor,
                    successor,
                });
            }
            stakes.insert(successor, stake);
        }

        for member in &self.members {
            stakes.entry(member.id).or_default().next = member.stake.into();
        }
        Ok(stakes.into_values().collect())
    }
}

/// An amount of stake in each of the two epochs.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
struct Stake {
    earlier: u128,
    next: u128,
}

impl Stake {
    fn checked_sub(self, other: Self) -> Option<Self> {
        Some(Self {
            earlier: self.earlier.checked_sub(other.earlier)?,
            next: self.next.checked_sub(other.next)?,
        })
    }
}

/// Returns whether all stakes change by one factor, so that the quorums stay the same.
fn has_same_shares(stakes: &[Stake]) -> bool {
    let reference = stakes.iter().find(|stake| stake.earlier > 0);
    reference.is_some_and(|reference| {
        stakes
            .iter()
            .all(|stake| stake.earlier * reference.next == stake.next * reference.earlier)
    })
}

/// The stake that a partial counterexample can still use.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Slack {
    /// The stake that may still be missing from each epoch's quorum.
    absent: Stake,
    /// The stake that may still lie.
    faulty: Stake,
}

impl Slack {
    fn new(stakes: &[Stake]) -> Self {
        let below_a_third = |total: u128| total.saturating_sub(1) / 3;
        let max = Stake {
            earlier: below_a_third(stakes.iter().map(|stake| stake.earlier).sum()),
            next: below_a_third(stakes.iter().map(|stake| stake.next).sum()),
        };
        Self {
            absent: max,
            faulty: max,
        }
    }

    /// Returns the remaining slack for each role that a validator with `stake` can take.
    fn assign(self, stake: Stake) -> impl Iterator<Item = Self> {
        let absent_earlier = self.absent.checked_sub(Stake { next: 0, ..stake });
        let absent_next = self.absent.checked_sub(Stake {
            earlier: 0,
            ..stake
        });
        let faulty = self.faulty.checked_sub(stake);

        let roles = [
            absent_earlier.map(|absent| Self { absent, ..self }),
            absent_next.map(|absent| Self { absent, ..self }),
            faulty.map(|faulty| Self { faulty, ..self }),
        ];
        roles.into_iter().flatten()
    }
}
