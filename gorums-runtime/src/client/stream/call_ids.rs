//! Allocates call ids, and tracks the ids of refused one-way calls.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::client::nested::is_nested;
use crate::util::Mutex;
use crate::wire::{CallNumber, StreamNumbers};

/// Numbers the calls and the streams of one manager. Clones count together.
///
/// A call has the same number on the streams to all nodes, so that its request is encoded once. No number is used again,
/// so that a late reply is never mistaken for another call's.
#[derive(Clone, Debug, Default)]
pub(crate) struct Numbers(Arc<Counters>);

#[derive(Debug, Default)]
struct Counters {
    /// Whether the calls are those of a server to its clients.
    from_server: bool,
    calls: AtomicU64,
    one_way: AtomicU64,
    streams: StreamNumbers,
    /// How many messages no call waited for.
    ignored: AtomicU64,
}

impl Numbers {
    /// Those of a server's calls to its clients.
    pub(crate) fn of_server() -> Self {
        Self(Arc::new(Counters {
            from_server: true,
            ..Counters::default()
        }))
    }

    /// The number of the next call that waits for replies. The first is 1.
    #[inline]
    pub(crate) fn call(&self) -> CallNumber {
        let number = CallNumber::call(self.0.calls.fetch_add(1, Ordering::Relaxed));
        self.marked(match is_nested() {
            true => number.nested(),
            false => number,
        })
    }

    /// The number of the next one-way call.
    pub(crate) fn one_way(&self) -> CallNumber {
        self.marked(CallNumber::one_way(
            self.0.one_way.fetch_add(1, Ordering::Relaxed),
        ))
    }

    fn marked(&self, number: CallNumber) -> CallNumber {
        match self.0.from_server {
            true => number.of_server(),
            false => number,
        }
    }

    /// How many one-way calls were made. Their indices are below that.
    pub(super) fn one_way_calls(&self) -> u64 {
        self.0.one_way.load(Ordering::Relaxed)
    }

    /// The numbers of the streams.
    pub(super) fn streams(&self) -> &StreamNumbers {
        &self.0.streams
    }

    /// Counts messages that no call waits for.
    pub(super) fn ignore(&self, messages: u64) {
        self.0.ignored.fetch_add(messages, Ordering::Relaxed);
    }

    /// How many messages no call waited for.
    pub(crate) fn ignored(&self) -> u64 {
        self.0.ignored.load(Ordering::Relaxed)
    }

    /// Whether both are handles to the same numbers.
    pub(crate) fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

/// How far behind the latest refusal another one may be: handlers may refuse slightly out of order.
const WINDOW: u64 = u128::BITS as u64;

/// The one-way calls that a node has refused, for example because a payload did not decode. Each counts once, and only
/// if it was made, so a node cannot report more errors than it was sent messages.
#[derive(Debug, Default)]
pub(super) struct Refusals(Mutex<Window>);

#[derive(Debug, Default)]
struct Window {
    /// The index that follows the latest one.
    next: u64,
    /// Bit n is set if the index n + 1 before `next` was refused.
    refused: u128,
}

impl Refusals {
    /// Notes the refusal of the one-way call with this index, of `made` in total. Returns whether it counts.
    pub(super) fn note(&self, index: u64, made: u64) -> bool {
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
        if behind >= WINDOW || window.refused >> behind & 1 == 1 {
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
    fn each_call_that_was_made_counts_once() {
        let refusals = Refusals::default();
        let noted = [3, 3, 5, 4, 4, 0, 9, 10].map(|index| refusals.note(index, 10));
        assert_eq!(noted, [true, false, true, true, false, true, true, false]);
    }

    #[test]
    fn what_comes_far_behind_does_not_count() {
        let refusals = Refusals::default();
        assert!(refusals.note(1000, u64::MAX));
        assert!(!refusals.note(1000 - WINDOW, u64::MAX));
        assert!(refusals.note(1001 - WINDOW, u64::MAX));
        assert!(!refusals.note(1001 - WINDOW, u64::MAX));
        assert!(refusals.note(1 << 50, u64::MAX));
        assert!(!refusals.note(1000, u64::MAX));
    }
}
