//! Allocates call ids.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::client::nested;
use crate::wire::{CallId, FROM_SERVER, StreamNumbers};

/// Allocator of one manager's call and stream ids. Clones share the counters.
///
/// A call has the same id at every node, so its request is encoded only once. Ids are never reused,
/// so a late reply cannot match another call.
#[derive(Clone, Debug, Default)]
pub(crate) struct CallIds(Arc<Counters>);

#[derive(Debug, Default)]
struct Counters {
    /// Whether these are reverse calls, from a server to its clients.
    from_server: bool,
    calls: AtomicU64,
    one_way: AtomicU64,
    streams: StreamNumbers,
    /// The number of received messages that matched no waiting call.
    ignored: AtomicU64,
}

impl CallIds {
    /// Creates the allocator for a server's calls to its clients.
    pub(crate) fn for_reverse_calls() -> Self {
        Self(Arc::new(Counters {
            from_server: true,
            ..Counters::default()
        }))
    }

    /// Allocates the id of a two-way call. Ids start at 1.
    #[inline]
    pub(crate) fn call(&self) -> CallId {
        let call_id = CallId::call(self.0.calls.fetch_add(1, Ordering::Relaxed));
        let is_nested = nested::record_call();
        self.marked(if is_nested { call_id.nested() } else { call_id })
    }

    /// Allocates the id of a one-way call.
    pub(crate) fn one_way(&self) -> CallId {
        let call_id = CallId::one_way(self.0.one_way.fetch_add(1, Ordering::Relaxed));
        self.marked(call_id)
    }

    /// Returns the call id bit that marks these calls and their control messages.
    pub(super) fn direction(&self) -> u64 {
        if self.0.from_server { FROM_SERVER } else { 0 }
    }

    fn marked(&self, call_id: CallId) -> CallId {
        if self.0.from_server {
            call_id.reverse()
        } else {
            call_id
        }
    }

    pub(super) fn streams(&self) -> &StreamNumbers {
        &self.0.streams
    }

    /// Counts received messages that match no waiting call.
    pub(super) fn ignore(&self, messages: u64) {
        self.0.ignored.fetch_add(messages, Ordering::Relaxed);
    }

    pub(crate) fn ignored(&self) -> u64 {
        self.0.ignored.load(Ordering::Relaxed)
    }

    /// Returns `true` if both handles share the same counters.
    pub(crate) fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}
