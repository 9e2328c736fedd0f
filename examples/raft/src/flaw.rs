//! Protocol bugs that tests can inject.
//!
//! Delete them if you copy this example. Each is a statement of its own,
//! `if flaw == Some(Flaw::Name) { .. }`, and the correct protocol remains without those statements.
//! Then delete this file, and the fields, parameters and tests that pass a flaw on. The section
//! "Planted bugs" of `examples/README.md` lists the steps.

/// A deliberate protocol violation. Tests inject it to show that their checks detect it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// Quorums are one server smaller than a majority.
    SmallQuorum,
    /// Votes and terms are not written to disk.
    VoteNotPersisted,
    /// Servers reply before their writes are durable.
    AnswerBeforeDisk,
    /// Servers accept leaders and candidates of older terms.
    TermNotChecked,
    /// Servers vote for candidates whose logs are behind their own.
    LogNotCompared,
    /// Leaders commit entries of older terms by counting (figure 8).
    OldTermCounted,
    /// The new members take over at once, without a joint configuration.
    NoJointConfiguration,
    /// Leaders read without a round of heartbeats.
    ReadWithoutRound,
    /// Retried commands are applied again.
    NoSessions,
}
