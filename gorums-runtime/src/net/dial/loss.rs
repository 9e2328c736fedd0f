//! Tells listeners that a node has lost a connection.

use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::Instant;

use crate::util::{Mutex, Tasks};

/// The listeners for one node's lost connections.
#[derive(Debug)]
pub(super) struct LossListeners {
    listeners: Mutex<Vec<Weak<Notify>>>,
    /// The node's background work.
    tasks: Tasks,
}

impl LossListeners {
    pub(super) fn new(tasks: Tasks) -> Arc<Self> {
        Arc::new(Self {
            listeners: Mutex::default(),
            tasks,
        })
    }

    /// Adds `listener` until it is dropped, unless it is listed already.
    pub(super) fn add(&self, listener: &Arc<Notify>) {
        let added = Arc::downgrade(listener);

        let mut listeners = self.listeners.lock();
        listeners.retain(|listed| listed.strong_count() > 0 && !listed.ptr_eq(&added));
        listeners.push(added);
    }

    /// Notifies the listeners, unless the node itself is closed.
    pub(super) fn notify(&self) {
        if self.tasks.is_closed() {
            return;
        }

        let listeners = self.listeners.lock().clone();
        for listener in listeners.iter().filter_map(Weak::upgrade) {
            listener.notify_one();
        }
    }

    /// Returns the guard for a new connection, whose end counts once it has lasted `min_age`.
    pub(super) fn guard(self: &Arc<Self>, min_age: Duration) -> LossGuard {
        LossGuard {
            listeners: Arc::clone(self),
            established_at: Instant::now(),
            min_age,
        }
    }
}

/// A guard that a connection holds, and that notifies the listeners when it is dropped.
pub(crate) struct LossGuard {
    listeners: Arc<LossListeners>,
    established_at: Instant,
    min_age: Duration,
}

impl Drop for LossGuard {
    fn drop(&mut self) {
        // A listener may reconnect, so a node that closes each connection at once would cause a
        // tight loop.
        if self.established_at.elapsed() >= self.min_age {
            self.listeners.notify();
        }
    }
}
