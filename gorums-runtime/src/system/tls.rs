//! Mutual TLS between the members of a system.

use super::error::SystemError;
use crate::client::manager::Manager;
use crate::net::tls::{
    ClaimedMember, ClientTls, Credentials, CredentialsError, IdentityRule, RotatingCredentials,
    Verify,
};
use crate::rpc::NodeId;

/// A system's TLS settings.
pub(super) struct SystemTls {
    /// The credentials of new connections, in both directions.
    pub(super) credentials: RotatingCredentials,
    /// The rule that maps certificates to ids.
    pub(super) proof: IdentityRule,
}

impl SystemTls {
    /// Checks that `credentials` have a certificate and a CA. The certificate's id is checked
    /// later, once the members are known.
    pub(super) fn new(
        credentials: Credentials,
        proof: IdentityRule,
    ) -> Result<Self, CredentialsError> {
        credentials.check_client()?;
        credentials.check_server()?;

        Ok(Self {
            credentials: RotatingCredentials::new(credentials.require_client_certificates()),
            proof,
        })
    }

    /// Replaces the credentials of new connections.
    pub(super) fn replace(&self, credentials: Credentials) -> Result<(), CredentialsError> {
        self.credentials
            .replace(credentials.require_client_certificates())
    }

    /// Returns the TLS settings for outgoing connections.
    pub(super) fn dialled(&self) -> ClientTls {
        ClientTls {
            credentials: self.credentials.clone(),
            verify: Verify::Member(self.proof.clone()),
        }
    }

    /// Checks that `credentials` prove the identity of the member `id`.
    pub(super) fn check(
        &self,
        credentials: &Credentials,
        manager: &Manager,
        id: NodeId,
    ) -> Result<(), SystemError> {
        let certificate = credentials
            .certificate()
            .ok_or(CredentialsError::NoCertificate)?;
        // A process that is no longer a member has no id to prove.
        let Ok(node) = manager.node(id) else {
            return Ok(());
        };

        let address = node.info().address();
        let host = address.host();
        self.proof
            .check(certificate, ClaimedMember { id, host })
            .map_err(|why| SystemError::Unproved { node_id: id, why })
    }
}
