//! Protocol bugs that tests can inject.
//!
//! Delete them if you copy this example. Each is a statement of its own,
//! `if flaw == Some(Flaw::Name) { .. }`, and the correct protocol remains without those statements.
//! Then delete this file, and the fields, parameters and tests that pass a flaw on. The section
//! "Planted bugs" of `examples/README.md` lists the steps.

/// A deliberate protocol violation. Tests inject it to show that their checks detect it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// A fast quorum has one replica too few.
    SmallerFastQuorum,
    /// Replicas pre-accept and accept in ballots lower than the one that they have joined.
    BallotsUnchecked,
    /// A record has a single ballot, so joining a ballot promotes the old vote to it.
    SingleBallot,
    /// The slow path does not merge the attributes from the replies.
    RepliesNotMerged,
    /// Recovery ignores accepted values.
    AcceptedIgnored,
    /// Recovery prefers an accepted value to votes in higher ballots.
    AcceptedFirst,
    /// Recovery counts the leader's own vote among the pre-accepted values that prove a majority.
    LeaderCounted,
    /// The leader commits on the fast path even after joining a higher ballot.
    FastUnchecked,
    /// The leader announces a fast commit without writing it to disk.
    FastVolatile,
    /// Votes are not written to disk.
    VotesVolatile,
    /// Cycles are executed in the order of their instances, not of `seq`.
    SeqIgnored,
    /// Cycles are executed in the order in which their instances were found.
    CyclesUnsorted,
}
