//! Protocol bugs that tests can inject.
//!
//! Delete them if you copy this example. Each is a statement of its own,
//! `if flaw == Some(Flaw::Name) { .. }`, and the correct protocol remains without those statements.
//! Then delete this file, and the fields, parameters and tests that pass a flaw on. The section
//! "Planted bugs" of `examples/README.md` lists the steps.

/// A deliberate protocol violation. Tests inject it to show that their checks detect it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// Quorums are one replica smaller.
    SmallQuorum,
    /// Reads skip the write-back phase.
    NoWriteBack,
    /// A reconfiguration skips the state transfer.
    NoStateTransfer,
    /// A client ignores the successors of a configuration that it has written to.
    NextUnchecked,
    /// The old configurations are abandoned before the new one has the value.
    EarlyCur,
    /// RAMBO: acceptors vote in ballots below their promise.
    BallotUnchecked,
    /// RAMBO: promises and votes are not persisted.
    VotesNotPersisted,
    /// SmartMerge: proposals become configurations without lattice agreement.
    NoLatticeAgreement,
    /// DynaStore: a scan ends after its first collect.
    OneCollect,
    /// SpSnStore: proposals are committed even if others were seen.
    EagerCommit,
}
