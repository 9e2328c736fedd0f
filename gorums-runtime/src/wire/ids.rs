//! The ids of calls, streams and clients.

use std::fmt;
use std::hash::{BuildHasherDefault, Hasher};
use std::num::NonZeroU64;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use http::HeaderValue;

/// The bit that is set in the numbers of one-way calls, which have no place in the table of calls.
const ONE_WAY: NonZeroU64 = NonZeroU64::new(1 << 62).expect("it is not 0");

/// The bit that is set in the numbers of calls that a handler makes, so that the call that it serves waits for the answer.
const NESTED: u64 = 1 << 61;

/// The bit that is set in the numbers of a server's calls to its client, and of the answers to them.
pub(crate) const FROM_SERVER: u64 = 1 << 63;

/// The number of a call of this client. It is not 0, which stands for no call in messages of the protocol itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct CallNumber(NonZeroU64);

impl CallNumber {
    /// A received number; `None` if it is 0.
    pub(crate) fn received(number: u64) -> Option<Self> {
        NonZeroU64::new(number).map(Self)
    }

    /// The call with this index that waits for replies.
    pub(crate) fn call(index: u64) -> Self {
        Self(NonZeroU64::MIN.saturating_add(index))
    }

    /// The one-way call with this index.
    pub(crate) fn one_way(index: u64) -> Self {
        Self(ONE_WAY | index)
    }

    /// The number of the same call, if a handler makes it.
    pub(crate) fn nested(self) -> Self {
        Self(self.0 | NESTED)
    }

    /// Whether a request with this number says that a handler of its sender waits for the answer.
    pub(crate) fn is_nested(number: u64) -> bool {
        number & NESTED != 0
    }

    /// The number of the same call, if a server makes it to its client.
    pub(crate) fn of_server(self) -> Self {
        Self(self.0 | FROM_SERVER)
    }

    /// The index of a one-way call; `None` for other calls.
    pub(crate) fn one_way_index(self) -> Option<u64> {
        let number = self.get() & !FROM_SERVER;
        (number >> 62 == 1).then_some(number & !ONE_WAY.get())
    }

    /// The number as it is sent.
    pub(crate) fn get(self) -> u64 {
        self.0.get()
    }
}

/// Hashes the numbers of this client's calls. Tables hold no other numbers, so no peer can choose numbers that collide.
pub(crate) type HashCallNumber = BuildHasherDefault<CallNumberHasher>;

/// Keeps numbers that follow each other side by side: calls that are sent together are answered together, and their requests
/// then share cache lines, which move between the threads of callers and streams.
#[derive(Debug, Default)]
pub(crate) struct CallNumberHasher(u64);

impl Hasher for CallNumberHasher {
    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.write_u64(self.0 << 8 | u64::from(*byte));
        }
    }

    fn write_u64(&mut self, number: u64) {
        self.0 = number;
    }

    fn finish(&self) -> u64 {
        // Tables take the place from the lowest bits, and tell neighbours apart by the seven highest.
        self.0 ^ self.0 << 57
    }
}

/// Identifies a stream among all that a manager has opened, to any node. A number is never used again, so nothing of
/// one stream can be mistaken for a part of a later one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct StreamNumber(NonZeroU64);

/// Numbers the streams of one manager. Clones count together.
#[derive(Clone, Debug, Default)]
pub(crate) struct StreamNumbers(Arc<AtomicU64>);

impl StreamNumber {
    /// The first number of a manager.
    #[cfg(test)]
    pub(crate) const FIRST: Self = Self(NonZeroU64::MIN);

    /// The number as it is sent to servers.
    pub(crate) fn get(self) -> u64 {
        self.0.get()
    }

    #[cfg(test)]
    pub(crate) fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl StreamNumbers {
    /// The number of the next stream. A manager that opened one each nanosecond would run out in 500 years.
    pub(crate) fn next(&self) -> StreamNumber {
        let before = self.0.fetch_add(1, Ordering::Relaxed);
        StreamNumber(NonZeroU64::MIN.saturating_add(before))
    }
}

/// The name by which one node recognises a client's streams. It has 128 random bits, so nobody can guess it and take
/// the client's place. The client has another name for each of its nodes, so these cannot impersonate it to each other.
#[derive(Clone)]
pub(crate) struct ClientId(HeaderValue);

impl ClientId {
    /// A new name; `None` if the operating system has no random numbers.
    pub(crate) fn random() -> Option<Self> {
        let mut bytes = [0; 16];
        getrandom::fill(&mut bytes).ok()?;
        let id = format!("{:032x}", u128::from_ne_bytes(bytes));
        let mut id = HeaderValue::try_from(id).ok()?;
        // It is a secret between the client and the node.
        id.set_sensitive(true);
        Some(Self(id))
    }

    /// The name as it is sent.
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
    fn a_one_way_call_is_known_by_its_number_and_others_are_not() {
        for index in [0, 1, 1 << 40] {
            let number = CallNumber::one_way(index);
            assert_eq!(number.one_way_index(), Some(index));
            assert_eq!(number.of_server().one_way_index(), Some(index));
        }
        for number in [1, 2, 1 << 24 | 1, 1 << 63 | 1] {
            let number = CallNumber::received(number).expect("it is not 0");
            assert_eq!(number.one_way_index(), None);
        }
        assert_eq!(CallNumber::received(0), None);
        assert!(CallNumber::is_nested(CallNumber::call(7).nested().get()));
        assert!(!CallNumber::is_nested(
            CallNumber::call(7).of_server().get()
        ));
    }
}
