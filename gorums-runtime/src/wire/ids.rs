//! The ids of calls, streams and clients.

use std::fmt;
use std::hash::{BuildHasherDefault, Hasher};
use std::num::NonZeroU64;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use http::HeaderValue;

use crate::util::random_id::random_id;

/// The call id bit that marks one-way calls, which are not in the table of in-flight calls.
const ONE_WAY: NonZeroU64 = NonZeroU64::new(1 << 62).expect("it is not 0");

/// The call id bit that marks calls made by a handler.
const NESTED: u64 = 1 << 61;

/// The call id bit that marks reverse calls, from a server to its client, and their replies.
pub(crate) const FROM_SERVER: u64 = 1 << 63;

/// The id that matches a call's replies to its request. Zero is reserved for control messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct CallId(NonZeroU64);

impl CallId {
    /// Converts an id from the wire. Returns `None` for 0.
    pub(crate) fn received(call_id: u64) -> Option<Self> {
        NonZeroU64::new(call_id).map(Self)
    }

    /// Returns the id of the two-way call with this index.
    pub(crate) fn call(index: u64) -> Self {
        Self(NonZeroU64::MIN.saturating_add(index))
    }

    /// Returns the id of the one-way call with this index.
    pub(crate) fn one_way(index: u64) -> Self {
        Self(ONE_WAY | index)
    }

    /// Marks the call as made by a handler.
    pub(crate) fn nested(self) -> Self {
        Self(self.0 | NESTED)
    }

    /// Returns whether a handler at the sender is waiting for the reply to this call.
    pub(crate) fn is_nested(call_id: u64) -> bool {
        call_id & NESTED != 0
    }

    /// Returns whether this id from the wire belongs to a one-way call.
    #[inline]
    pub(crate) fn is_one_way(call_id: u64) -> bool {
        call_id & ONE_WAY.get() != 0
    }

    /// Marks the call as a reverse call.
    pub(crate) fn reverse(self) -> Self {
        Self(self.0 | FROM_SERVER)
    }

    pub(crate) fn get(self) -> u64 {
        self.0.get()
    }
}

/// A fast hasher for locally assigned call ids. It is not collision-resistant, so never insert a
/// peer's ids.
pub(crate) type HashCallId = BuildHasherDefault<CallIdHasher>;

/// The number of high bits of a hash that hashbrown uses as a tag.
const HASH_TAG_BITS: u32 = 7;

/// A hasher that maps consecutive ids to adjacent buckets. Calls that are sent together are
/// answered together, so fewer cache lines move between threads.
#[derive(Debug, Default)]
pub(crate) struct CallIdHasher(u64);

impl Hasher for CallIdHasher {
    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.write_u64(self.0 << 8 | u64::from(*byte));
        }
    }

    fn write_u64(&mut self, call_id: u64) {
        self.0 = call_id;
    }

    fn finish(&self) -> u64 {
        // hashbrown picks the bucket from the low bits. Copy them, so that the tag varies too.
        self.0 ^ (self.0 << (u64::BITS - HASH_TAG_BITS))
    }
}

/// The number of a stream, unique within its manager. Numbers are never reused, so a stale event
/// cannot affect a later stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct StreamNumber(NonZeroU64);

/// A manager's counter of stream numbers. Clones share the counter.
#[derive(Clone, Debug, Default)]
pub(crate) struct StreamNumbers(Arc<AtomicU64>);

impl StreamNumber {
    #[cfg(test)]
    pub(crate) const FIRST: Self = Self(NonZeroU64::MIN);

    pub(crate) fn get(self) -> u64 {
        self.0.get()
    }

    #[cfg(test)]
    pub(crate) fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl StreamNumbers {
    /// Allocates a number. At one per nanosecond, the counter lasts 500 years.
    pub(crate) fn next(&self) -> StreamNumber {
        let before = self.0.fetch_add(1, Ordering::Relaxed);
        StreamNumber(NonZeroU64::MIN.saturating_add(before))
    }
}

/// A secret 128-bit id by which a node recognises a client's streams. The client uses a different
/// id for each node, so one node cannot impersonate it to another.
#[derive(Clone)]
pub(crate) struct ClientId(HeaderValue);

impl ClientId {
    /// Generates an id. Returns `None` if the operating system's random source fails.
    pub(crate) fn random() -> Option<Self> {
        let mut id = random_id()?;
        // Keep the secret out of logs and HPACK tables.
        id.set_sensitive(true);
        Some(Self(id))
    }

    pub(crate) fn header(&self) -> HeaderValue {
        self.0.clone()
    }
}

impl fmt::Debug for ClientId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClientId")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flag_bits_identify_call_kind() {
        for index in [0, 1, 1 << 40] {
            let call_id = CallId::one_way(index);
            assert!(CallId::is_one_way(call_id.get()));
            assert!(CallId::is_one_way(call_id.reverse().get()));
        }
        for call_id in [1, 2, 1 << 24 | 1, 1 << 63 | 1] {
            assert!(!CallId::is_one_way(call_id));
        }
        assert_eq!(CallId::received(0), None);
        assert!(CallId::is_nested(CallId::call(7).nested().get()));
        assert!(!CallId::is_nested(CallId::call(7).reverse().get()));
    }
}
