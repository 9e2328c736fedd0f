//! The state of a vote.

/// The state of a vote: whether a quorum has formed, can still form, or cannot form.
///
/// As long as no node changes its vote, the verdict only moves from `Possible` to `Formed` or
/// `Impossible`, both of which are final.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Verdict {
    /// The nodes that voted yes form a quorum.
    Formed,
    /// There is no quorum yet, but the remaining nodes can still complete one.
    Possible,
    /// Too many nodes voted no for a quorum to form.
    Impossible,
}
