//! The model of locks.

use std::fmt::Debug;
use std::hash::Hash;
use std::marker::PhantomData;

use super::Model;

/// Locks with names of type `K` and owners of type `O`. For a single lock, `K` is `()`.
///
/// The outcome of an operation is whether it succeeded. Only a free lock can be acquired, and only
/// its owner can release it.
///
/// ```
/// use gorums_faults::models::{Lock, LockOperation::*};
/// use gorums_faults::{Recorder, check};
///
/// let recorder = Recorder::new();
/// recorder.invoke(1, Acquire((), "one")).returned(true);
/// recorder.invoke(2, Acquire((), "two")).returned(false);
/// assert!(check(&recorder.history(), &Lock::new()).is_ok());
/// recorder.invoke(2, Acquire((), "two")).returned(true);
/// assert!(check(&recorder.history(), &Lock::new()).is_err());
/// ```
#[derive(Clone, Debug)]
pub struct Lock<K, O> {
    locks: PhantomData<fn() -> (K, O)>,
}

/// An operation on a lock, by an owner.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LockOperation<K, O> {
    /// Takes the lock if it is free.
    Acquire(K, O),
    /// Frees the lock if this owner has it.
    Release(K, O),
}

impl<K, O> Lock<K, O> {
    /// Creates the model, with all locks free.
    pub fn new() -> Self {
        Self { locks: PhantomData }
    }
}

impl<K, O> Default for Lock<K, O> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: Clone + Ord + Debug, O: Clone + Eq + Hash + Debug> Model for Lock<K, O> {
    type Key = K;
    /// The owner.
    type State = Option<O>;
    type Operation = LockOperation<K, O>;
    type Outcome = bool;

    fn key(&self, operation: &LockOperation<K, O>) -> K {
        match operation {
            LockOperation::Acquire(key, _) | LockOperation::Release(key, _) => key.clone(),
        }
    }

    fn initial(&self, _: &K) -> Option<O> {
        None
    }

    fn apply(&self, held: &Option<O>, operation: &LockOperation<K, O>) -> (Option<O>, bool) {
        match operation {
            LockOperation::Acquire(_, owner) if held.is_none() => (Some(owner.clone()), true),
            LockOperation::Release(_, owner) if held.as_ref() == Some(owner) => (None, true),
            _ => (held.clone(), false),
        }
    }

    fn changes_nothing(&self, _: &LockOperation<K, O>, succeeded: &bool) -> bool {
        !succeeded
    }
}
