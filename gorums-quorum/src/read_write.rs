//! Systems with separate read and write quorums.

use std::fmt;

use crate::{QuorumError, Quorums, check_common};

/// A pair of quorum systems in which every read quorum intersects every write quorum, so that a
/// read meets a node of every completed write.
///
/// Two write quorums need not intersect. For a lock, an election or a conditional write, ensure
/// that too, with `check_common(&[writes, writes], 1)`.
///
/// The same requirement applies to the phase 1 and phase 2 quorums of Flexible Paxos (Howard,
/// Malkhi and Spiegelman 2016).
///
/// ```
/// use gorums_quorum::{Quorums, ReadWrite};
///
/// let system = ReadWrite::of_reads(Quorums::row([["a", "b"], ["c", "d"]])?);
/// assert_eq!(system.writes().to_string(), "(a | b) & (c | d)");
///
/// let reads = Quorums::at_least(2, 1..=5)?;
/// let error = ReadWrite::new(reads, Quorums::majority(1..=5)).unwrap_err();
/// assert_eq!(error.to_string(), "the quorums {4, 5} and {1, 2, 3} have no node in common");
/// # Ok::<(), gorums_quorum::QuorumError>(())
/// ```
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct ReadWrite<N> {
    reads: Quorums<N>,
    writes: Quorums<N>,
}

impl<N: Ord + Clone> ReadWrite<N> {
    /// Derives the smallest write quorums that intersect all of `reads`, by taking the dual.
    pub fn of_reads(reads: Quorums<N>) -> Self {
        let writes = reads.dual();
        Self { reads, writes }
    }

    /// Derives the smallest read quorums that intersect all of `writes`, by taking the dual.
    pub fn of_writes(writes: Quorums<N>) -> Self {
        let reads = writes.dual();
        Self { reads, writes }
    }

    /// Combines read and write quorums after checking that they intersect.
    ///
    /// # Errors
    ///
    /// See [`with_common`](Self::with_common).
    pub fn new(reads: Quorums<N>, writes: Quorums<N>) -> Result<Self, QuorumError>
    where
        N: fmt::Display,
    {
        Self::with_common(reads, writes, 1)
    }

    /// Combines read and write quorums after checking that every pair shares at least `common`
    /// nodes.
    ///
    /// Use `f + 1` or `2f + 1` if `f` nodes may be Byzantine.
    ///
    /// # Errors
    ///
    /// Returns [`QuorumError::Disjoint`] with a read and a write quorum that share fewer nodes, or
    /// [`QuorumError::Undecided`] if there are too many sets to examine.
    pub fn with_common(
        reads: Quorums<N>,
        writes: Quorums<N>,
        common: usize,
    ) -> Result<Self, QuorumError>
    where
        N: fmt::Display,
    {
        check_common(&[&reads, &writes], common)?;
        Ok(Self { reads, writes })
    }
}

impl<N> ReadWrite<N> {
    /// Returns the read quorums.
    pub fn reads(&self) -> &Quorums<N> {
        &self.reads
    }

    /// Returns the write quorums.
    pub fn writes(&self) -> &Quorums<N> {
        &self.writes
    }
}

impl<N: fmt::Display> fmt::Debug for ReadWrite<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ReadWrite")
            .field("reads", &self.reads)
            .field("writes", &self.writes)
            .finish()
    }
}
