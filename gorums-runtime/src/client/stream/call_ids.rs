//! Allocates call ids, and tracks the ids of rejected one-way calls.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::client::nested;
use crate::util::Mutex;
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
        self.marked(CallId::one_way(
            self.0.one_way.fetch_add(1, Ordering::Relaxed),
        ))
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

    /// Returns the number of one-way calls so far, which bounds their indices.
    pub(super) fn one_way_calls(&self) -> u64 {
        self.0.one_way.load(Ordering::Relaxed)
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

/// The size of the deduplication window. Rejections can arrive slightly out of order.
const WINDOW_CALLS: u64 = u128::BITS as u64;

/// Deduplicates a node's rejections of one-way calls, so that the node cannot report more errors
/// than it received messages.
#[derive(Debug, Default)]
pub(super) struct Rejections(Mutex<Window>);

#[derive(Debug, Default)]
struct Window {
    /// One past the highest rejected index.
    next: u64,
    /// Bit `n` is set if index `next - 1 - n` was rejected.
    refused: u128,
}

impl Rejections {
    /// Records the rejection of one-way call `index`, out of `made` calls. Returns `false` if it is
    /// a duplicate, too old, or for a call that was never made.
    pub(super) fn record(&self, index: u64, made: u64) -> bool {
        if index >= made {
            return false;
        }
        let mut window = self.0.lock();
        if index >= window.next {
            let by = u32::try_from(index + 1 - window.next).ok();
            let shifted = by.and_then(|by| window.refused.checked_shl(by));
            window.refused = shifted.unwrap_or_default() | 1;
            window.next = index + 1;
            return true;
        }
        let behind = window.next - 1 - index;
        if behind >= WINDOW_CALLS || window.refused >> behind & 1 == 1 {
            return false;
        }
        window.refused |= 1 << behind;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duplicate_and_unknown_rejections_are_ignored() {
        let rejections = Rejections::default();
        let noted = [3, 3, 5, 4, 4, 0, 9, 10].map(|index| rejections.record(index, 10));
        assert_eq!(noted, [true, false, true, true, false, true, true, false]);
    }

    #[test]
    fn rejections_behind_the_window_are_ignored() {
        let rejections = Rejections::default();
        assert!(rejections.record(1000, u64::MAX));
        assert!(!rejections.record(1000 - WINDOW_CALLS, u64::MAX));
        assert!(rejections.record(1001 - WINDOW_CALLS, u64::MAX));
        assert!(!rejections.record(1001 - WINDOW_CALLS, u64::MAX));
        assert!(rejections.record(1 << 50, u64::MAX));
        assert!(!rejections.record(1000, u64::MAX));
    }
}
