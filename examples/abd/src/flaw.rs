//! Protocol bugs that tests can inject.
//!
//! Delete them if you copy this example. Each is a statement of its own,
//! `if flaw == Some(Flaw::Name) { .. }`, and the correct protocol remains without those statements.
//! Then delete this file, and the fields, parameters and tests that pass a flaw on. The section
//! "Planted bugs" of `examples/README.md` lists the steps.

/// A deliberate protocol violation. Tests inject it to show that their checks detect it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// Reads skip the write-back phase.
    NoWriteBack,
    /// Phase 1 waits for one replica instead of a majority.
    SmallQuorum,
    /// Writers skip the query phase and number their writes locally.
    NoQuery,
    /// Replicas acknowledge a value before it is on disk.
    AckBeforeDisk,
}
