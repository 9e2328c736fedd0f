//! Closes the connections of public keys that have left the credentials.

use std::io;
use std::sync::{Arc, Weak};
use std::task::Context;

use super::key_identity::NodeKeys;
use super::peer_certificate::PeerCertificate;
use crate::util::Flag;

/// The open connections whose peers were identified by a listed key.
#[derive(Debug, Default)]
pub(super) struct KeyedConnections(Vec<Weak<KeyedConnection>>);

/// One connection's entry in [`KeyedConnections`], for as long as it exists.
#[derive(Debug)]
pub(super) struct KeyedConnection {
    peer: PeerCertificate,
    is_revoked: Flag,
}

impl KeyedConnections {
    /// Adds a connection to `peer`. The current `keys` may have replaced those of its handshake.
    pub(super) fn add(
        &mut self,
        peer: PeerCertificate,
        keys: Option<&NodeKeys>,
    ) -> Arc<KeyedConnection> {
        let is_revoked = Flag::default();
        let connection = Arc::new(KeyedConnection { peer, is_revoked });
        connection.revoke_unless_in(keys);

        // Purge only when the list would have to grow.
        if self.0.len() == self.0.capacity() {
            self.0.retain(|entry| entry.strong_count() > 0);
        }
        self.0.push(Arc::downgrade(&connection));
        connection
    }

    /// Closes the connections whose keys no longer prove their ids.
    pub(super) fn revoke_unless_in(&self, keys: Option<&NodeKeys>) {
        for connection in self.0.iter().filter_map(Weak::upgrade) {
            connection.revoke_unless_in(keys);
        }
    }
}

impl KeyedConnection {
    fn revoke_unless_in(&self, keys: Option<&NodeKeys>) {
        if keys.and_then(|keys| keys.proved_id(&self.peer)).is_none() {
            self.is_revoked.set();
        }
    }

    /// Fails if the connection must close. Otherwise the task is woken when it must.
    pub(super) fn check(&self, cx: &Context<'_>) -> io::Result<()> {
        if self.is_revoked.poll_set(cx).is_pending() {
            return Ok(());
        }

        let why = "the peer's public key is no longer in the credentials";
        Err(io::Error::new(io::ErrorKind::ConnectionAborted, why))
    }
}
