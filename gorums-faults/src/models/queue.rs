//! The model of queues.

use std::collections::VecDeque;
use std::fmt::Debug;
use std::hash::Hash;
use std::marker::PhantomData;

use super::Model;

/// Queues with names of type `K` and elements of type `V`: first in, first out. For a single queue,
/// `K` is `()`.
///
/// The outcome of an operation is the element that it took from the queue.
///
/// ```
/// use gorums_faults::models::{Queue, QueueOperation::*};
/// use gorums_faults::{Recorder, check};
///
/// let recorder = Recorder::new();
/// recorder.invoke(1, Push((), "a")).returned(None);
/// recorder.invoke(1, Push((), "b")).returned(None);
/// recorder.invoke(2, Pop(())).returned(Some("a"));
/// assert!(check(&recorder.history(), &Queue::new()).is_ok());
/// recorder.invoke(2, Pop(())).returned(Some("a"));
/// assert!(check(&recorder.history(), &Queue::new()).is_err());
/// ```
#[derive(Clone, Debug)]
pub struct Queue<K, V> {
    queues: PhantomData<fn() -> (K, V)>,
}

/// An operation on a queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QueueOperation<K, V> {
    /// Adds an element at the end.
    Push(K, V),
    /// Takes the first element, if there is one.
    Pop(K),
}

impl<K, V> Queue<K, V> {
    /// Creates the model, with all queues empty.
    pub fn new() -> Self {
        Self {
            queues: PhantomData,
        }
    }
}

impl<K, V> Default for Queue<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: Clone + Ord + Debug, V: Clone + Eq + Hash + Debug> Model for Queue<K, V> {
    type Key = K;
    type State = VecDeque<V>;
    type Operation = QueueOperation<K, V>;
    type Outcome = Option<V>;

    fn key(&self, operation: &QueueOperation<K, V>) -> K {
        match operation {
            QueueOperation::Push(key, _) | QueueOperation::Pop(key) => key.clone(),
        }
    }

    fn initial(&self, _: &K) -> VecDeque<V> {
        VecDeque::new()
    }

    fn apply(
        &self,
        queue: &VecDeque<V>,
        operation: &QueueOperation<K, V>,
    ) -> (VecDeque<V>, Option<V>) {
        let mut queue = queue.clone();
        let popped = match operation {
            QueueOperation::Push(_, value) => {
                queue.push_back(value.clone());
                None
            }
            QueueOperation::Pop(_) => queue.pop_front(),
        };
        (queue, popped)
    }

    fn changes_nothing(&self, operation: &QueueOperation<K, V>, popped: &Option<V>) -> bool {
        matches!(operation, QueueOperation::Pop(_)) && popped.is_none()
    }
}
