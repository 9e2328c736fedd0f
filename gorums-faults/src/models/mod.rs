//! Sequential specifications of common objects.

mod lock;
mod map;
mod queue;
pub mod registers;

use std::fmt::Debug;
use std::hash::Hash;

use crate::history::{Entry, History};

pub use lock::{Lock, LockOperation};
pub use map::{Map, MapOperation};
pub use queue::{Queue, QueueOperation};
pub use registers::Registers;

/// A sequential specification: the behaviour of an object on a single machine.
/// [`check`](crate::check) compares a history with it.
///
/// ```
/// use gorums_faults::{Model, Recorder, check};
///
/// /// A counter. Its only operation adds a number, and returns the sum.
/// struct Counter;
///
/// impl Model for Counter {
///     type Key = ();
///     type State = u64;
///     type Operation = u64;
///     type Outcome = u64;
///
///     fn key(&self, _: &u64) {}
///
///     fn initial(&self, _: &()) -> u64 {
///         0
///     }
///
///     fn apply(&self, sum: &u64, added: &u64) -> (u64, u64) {
///         (sum + added, sum + added)
///     }
/// }
///
/// let recorder = Recorder::new();
/// recorder.invoke(1, 5).returned(5);
/// recorder.invoke(2, 1).returned(6);
/// assert!(check(&recorder.history(), &Counter).is_ok());
/// recorder.invoke(1, 1).returned(6);
/// assert!(check(&recorder.history(), &Counter).is_err());
/// ```
pub trait Model {
    /// Identifies one of several independent objects. Use `()` for a single object.
    type Key: Ord + Debug;
    /// The state of one object.
    type State: Clone + Eq + Hash + Debug;
    /// An operation on an object.
    type Operation: Debug;
    /// The result of an operation.
    type Outcome: PartialEq + Debug;

    /// Returns the key of the object that the operation applies to.
    fn key(&self, operation: &Self::Operation) -> Self::Key;

    /// Returns the initial state of an object.
    fn initial(&self, key: &Self::Key) -> Self::State;

    /// Returns the state after the operation, and the operation's outcome.
    fn apply(
        &self,
        state: &Self::State,
        operation: &Self::Operation,
    ) -> (Self::State, Self::Outcome);

    /// Returns whether an operation with this outcome is read-only in every state, such as a read
    /// or a failed compare-and-swap. This speeds up the check.
    ///
    /// Never return `true` for a write, even if it writes the current value: the check would report
    /// false violations.
    fn changes_nothing(&self, _: &Self::Operation, _: &Self::Outcome) -> bool {
        false
    }

    /// Formats an operation for reports. `outcome` is `None` if the operation has not returned.
    fn show(&self, operation: &Self::Operation, outcome: Option<&Self::Outcome>) -> String {
        match outcome {
            Some(outcome) => format!("{operation:?} = {outcome:?}"),
            None => format!("{operation:?}"),
        }
    }

    /// Returns an equivalent history with fewer lost operations, to speed up the check. The result
    /// must be linearizable if and only if `history` is.
    fn settle(
        &self,
        history: History<Self::Operation, Self::Outcome>,
    ) -> History<Self::Operation, Self::Outcome> {
        history
    }
}

/// The entry of a history of `M`.
pub(crate) type EntryOf<M> = Entry<<M as Model>::Operation, <M as Model>::Outcome>;
