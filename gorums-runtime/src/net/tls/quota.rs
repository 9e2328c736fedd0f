//! A limit that applies to each proved identity.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use super::peer_certificate::PeerCertificate;
use crate::rpc::NodeId;
use crate::util::Mutex;

/// A semaphore for each identity that holds or awaits a permit.
#[derive(Debug)]
pub(crate) struct IdentityQuota<S = tokio::sync::Semaphore> {
    max: usize,
    create: fn(usize) -> S,
    semaphores: Mutex<HashMap<Identity, Weak<S>>>,
}

#[derive(Debug, Hash, PartialEq, Eq)]
enum Identity {
    Node(NodeId),
    PublicKey(Vec<u8>),
}

impl<S> IdentityQuota<S> {
    pub(crate) fn new(max: usize, create: fn(usize) -> S) -> Self {
        Self {
            max: max.clamp(1, tokio::sync::Semaphore::MAX_PERMITS),
            create,
            semaphores: Mutex::default(),
        }
    }

    pub(super) fn max(&self) -> usize {
        self.max
    }

    /// Returns the semaphore of the node id that `certificate` proves, or else of its public key.
    pub(crate) fn of(&self, certificate: &PeerCertificate) -> Arc<S> {
        let identity = match certificate.node_id() {
            Some(id) => Identity::Node(id),
            None => Identity::PublicKey(certificate.public_key().to_vec()),
        };

        let mut semaphores = self.semaphores.lock();
        if let Some(semaphore) = semaphores.get(&identity).and_then(Weak::upgrade) {
            return semaphore;
        }

        // Purge only when the map would have to grow.
        if semaphores.len() == semaphores.capacity() {
            semaphores.retain(|_, semaphore| semaphore.strong_count() > 0);
        }

        let semaphore = Arc::new((self.create)(self.max));
        semaphores.insert(identity, Arc::downgrade(&semaphore));
        semaphore
    }
}
