//! The model of registers.

mod lost;

use std::fmt::Debug;
use std::hash::Hash;
use std::marker::PhantomData;

use super::Model;
use crate::history::History;

/// Registers with keys of type `K` and values of type `V`.
///
/// For a single register, `K` is `()`. For a map whose keys may be absent, `V` is an `Option`.
///
/// Write each value only once. A read then identifies its write, which makes lost writes cheap to
/// check.
///
/// ```
/// use gorums_faults::models::registers::{Operation, Outcome, Registers};
/// use gorums_faults::{Recorder, check};
///
/// let recorder = Recorder::new();
/// let write = recorder.invoke(1, Operation::Write("x", 5));
/// recorder.invoke(2, Operation::Read("x")).returned(Outcome::Read(5));
/// // The write timed out: the read shows that it took effect anyway.
/// write.lost();
/// assert!(check(&recorder.history(), &Registers::new(0)).is_ok());
/// recorder.invoke(2, Operation::Read("x")).returned(Outcome::Read(0));
/// assert!(check(&recorder.history(), &Registers::new(0)).is_err());
/// ```
#[derive(Clone, Debug)]
pub struct Registers<K, V> {
    initial: V,
    keys: PhantomData<fn() -> K>,
}

/// An operation on one register.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation<K, V> {
    /// Returns the value.
    Read(K),
    /// Replaces the value.
    Write(K, V),
    /// Replaces the value if it is the expected one.
    CompareAndSwap {
        /// The register.
        key: K,
        /// The value to be replaced.
        expected: V,
        /// The value to replace it with.
        new: V,
    },
}

/// The result of an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome<V> {
    /// The value that was read.
    Read(V),
    /// The value was written.
    Written,
    /// Whether the compare-and-swap replaced the value.
    Swapped(bool),
}

impl<K, V> Registers<K, V> {
    /// Creates the model, with all registers set to `initial`.
    pub fn new(initial: V) -> Self {
        Self {
            initial,
            keys: PhantomData,
        }
    }
}

impl<K, V> Operation<K, V> {
    fn key(&self) -> &K {
        match self {
            Self::Read(key) | Self::Write(key, _) | Self::CompareAndSwap { key, .. } => key,
        }
    }

    /// Returns the written value and the outcome, if the operation takes effect.
    fn effect(&self) -> Option<(&V, Outcome<V>)> {
        match self {
            Self::Read(_) => None,
            Self::Write(_, value) => Some((value, Outcome::Written)),
            Self::CompareAndSwap { new, .. } => Some((new, Outcome::Swapped(true))),
        }
    }
}

impl<K, V> Model for Registers<K, V>
where
    K: Clone + Ord + Debug,
    V: Clone + Eq + Hash + Debug,
{
    type Key = K;
    type State = V;
    type Operation = Operation<K, V>;
    type Outcome = Outcome<V>;

    fn key(&self, operation: &Operation<K, V>) -> K {
        operation.key().clone()
    }

    fn initial(&self, _: &K) -> V {
        self.initial.clone()
    }

    fn apply(&self, state: &V, operation: &Operation<K, V>) -> (V, Outcome<V>) {
        match operation {
            Operation::Read(_) => (state.clone(), Outcome::Read(state.clone())),
            Operation::Write(_, value) => (value.clone(), Outcome::Written),
            Operation::CompareAndSwap { expected, new, .. } if state == expected => {
                (new.clone(), Outcome::Swapped(true))
            }
            Operation::CompareAndSwap { .. } => (state.clone(), Outcome::Swapped(false)),
        }
    }

    fn changes_nothing(&self, _: &Operation<K, V>, outcome: &Outcome<V>) -> bool {
        matches!(outcome, Outcome::Read(_) | Outcome::Swapped(false))
    }

    fn show(&self, operation: &Operation<K, V>, outcome: Option<&Outcome<V>>) -> String {
        match (operation, outcome) {
            (Operation::Read(_), Some(Outcome::Read(value))) => format!("read {value:?}"),
            (Operation::Read(_), _) => "read".to_owned(),
            (Operation::Write(_, value), _) => format!("write {value:?}"),
            (Operation::CompareAndSwap { expected, new, .. }, outcome) => {
                let has_failed = outcome == Some(&Outcome::Swapped(false));
                let suffix = if has_failed { " failed" } else { "" };
                format!("swap {expected:?} for {new:?}{suffix}")
            }
        }
    }

    fn settle(
        &self,
        history: History<Operation<K, V>, Outcome<V>>,
    ) -> History<Operation<K, V>, Outcome<V>> {
        lost::settle(history, &self.initial)
    }
}
