//! Instance ids, by which a client recognises one server behind several addresses.

use std::hash::{BuildHasher, Hash, RandomState};
use std::num::NonZeroU64;
use std::sync::LazyLock;

use http::{HeaderMap, HeaderName, HeaderValue};

use crate::util::random_id::random_id;

const INSTANCE: HeaderName = HeaderName::from_static("gorums-instance");

/// The random id that a server announces in its responses. The default announces none.
#[derive(Clone, Debug, Default)]
pub(crate) struct InstanceId(Option<HeaderValue>);

impl InstanceId {
    pub(crate) fn random() -> Self {
        Self(random_id())
    }

    pub(crate) fn add_to(&self, headers: &mut HeaderMap) {
        if let Some(id) = &self.0 {
            headers.insert(INSTANCE, id.clone());
        }

        // hyper 1 would add the real date, whose changes also keep a seed from repeating.
        #[cfg(feature = "_simulation")]
        if crate::util::random_id::HAS_SEEDED_IDS.get() {
            let date = HeaderValue::from_static("Thu, 01 Jan 1970 00:00:00 GMT");
            headers.insert(http::header::DATE, date);
        }
    }
}

/// A digest of the identity that a server proved by TLS. The default stands for no proof.
#[derive(Clone, Copy, Debug, Default, Hash, PartialEq, Eq)]
pub(crate) struct ProvedIdentity(u64);

#[cfg(feature = "_tls-any")]
impl ProvedIdentity {
    pub(crate) fn new(identity: impl Hash) -> Self {
        Self(digest(identity))
    }
}

/// A client's key for a server: a digest of its instance id and of the identity that it proved.
///
/// A node can copy another's instance id but not its proof, so it cannot make the other's replies
/// look like duplicates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ServerId(NonZeroU64);

impl ServerId {
    /// Takes the instance id out of a response's headers, so that a handler cannot forward it as
    /// its own.
    pub(crate) fn take(headers: &mut HeaderMap, proved: ProvedIdentity) -> Option<Self> {
        let instance = headers.remove(INSTANCE)?;
        let key = digest((proved, instance.as_bytes()));
        // Setting the lowest bit makes the key non-zero.
        Some(Self(NonZeroU64::MIN | key))
    }
}

/// Hashes with a secret key, so that a peer cannot construct a collision.
fn digest(value: impl Hash) -> u64 {
    static KEY: LazyLock<RandomState> = LazyLock::new(RandomState::new);
    KEY.hash_one(value)
}
