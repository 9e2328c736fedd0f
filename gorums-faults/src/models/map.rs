//! The model of maps.

use std::fmt::Debug;
use std::hash::Hash;
use std::marker::PhantomData;

use super::Model;

/// A map with keys of type `K` and values of type `V`.
///
/// The outcome of an operation is the key's previous value. If writes do not return the previous
/// value, use [`Registers`](super::Registers) with `Option` values.
///
/// ```
/// use gorums_faults::models::{Map, MapOperation::*};
/// use gorums_faults::{Recorder, check};
///
/// let recorder = Recorder::new();
/// recorder.invoke(1, Insert("a", 1)).returned(None);
/// recorder.invoke(2, Get("a")).returned(Some(1));
/// recorder.invoke(1, Remove("a")).returned(Some(1));
/// assert!(check(&recorder.history(), &Map::new()).is_ok());
/// recorder.invoke(2, Get("a")).returned(Some(1));
/// assert!(check(&recorder.history(), &Map::new()).is_err());
/// ```
#[derive(Clone, Debug)]
pub struct Map<K, V> {
    pairs: PhantomData<fn() -> (K, V)>,
}

/// An operation on a key of a map.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MapOperation<K, V> {
    /// Returns the value.
    Get(K),
    /// Replaces the value, or adds the key.
    Insert(K, V),
    /// Removes the key, if it is there.
    Remove(K),
}

impl<K, V> Map<K, V> {
    /// Creates the model of an empty map.
    pub fn new() -> Self {
        Self { pairs: PhantomData }
    }
}

impl<K, V> Default for Map<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: Clone + Ord + Debug, V: Clone + Eq + Hash + Debug> Model for Map<K, V> {
    type Key = K;
    type State = Option<V>;
    type Operation = MapOperation<K, V>;
    type Outcome = Option<V>;

    fn key(&self, operation: &MapOperation<K, V>) -> K {
        match operation {
            MapOperation::Get(key) | MapOperation::Insert(key, _) | MapOperation::Remove(key) => {
                key.clone()
            }
        }
    }

    fn initial(&self, _: &K) -> Option<V> {
        None
    }

    fn apply(&self, value: &Option<V>, operation: &MapOperation<K, V>) -> (Option<V>, Option<V>) {
        let after = match operation {
            MapOperation::Get(_) => value.clone(),
            MapOperation::Insert(_, value) => Some(value.clone()),
            MapOperation::Remove(_) => None,
        };
        (after, value.clone())
    }

    fn changes_nothing(&self, operation: &MapOperation<K, V>, before: &Option<V>) -> bool {
        match operation {
            MapOperation::Get(_) => true,
            MapOperation::Remove(_) => before.is_none(),
            MapOperation::Insert(..) => false,
        }
    }
}
