//! Mutual TLS between the members of a system.

use super::error::SystemError;
use crate::client::manager::Manager;
use crate::net::tls::{
    ClaimedMember, ClientTls, Credentials, CredentialsError, IdentityRule, PeerCertificate,
    RotatingCredentials, Verify,
};
use crate::observe::telemetry;
use crate::rpc::{NodeAddress, NodeId};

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
        warn_if_untrusted(&credentials, &credentials);

        Ok(Self {
            credentials: RotatingCredentials::new(credentials.require_client_certificates()),
            proof,
        })
    }

    /// Replaces the credentials of new connections.
    pub(super) fn replace(&self, credentials: Credentials) -> Result<(), CredentialsError> {
        let previous = self.credentials.current();
        let credentials = credentials.require_client_certificates();
        self.credentials.replace(credentials.clone())?;

        warn_if_untrusted(&credentials, &previous);
        Ok(())
    }

    /// Returns the TLS settings for outgoing connections.
    pub(super) fn dialled(&self) -> ClientTls {
        ClientTls {
            credentials: self.credentials.clone(),
            verify: Verify::Member(self.proof.clone()),
        }
    }

    pub(super) fn proves(&self, certificate: &PeerCertificate, member: &NodeAddress) -> bool {
        let claimed = ClaimedMember {
            id: member.id,
            host: member.host(),
        };
        self.proof.check(certificate, claimed).is_ok()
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

/// Warns if the other members are likely to reject `credentials`. Their CAs are unknown, so this
/// assumes those of `credentials`, and those of the `previous` ones.
fn warn_if_untrusted(credentials: &Credentials, previous: &Credentials) {
    if let Err(problem) = credentials.check_chain_at(credentials) {
        telemetry::own_certificate_untrusted(
            &format!("this member's certificate {problem}"),
            "new connections to other members will fail; use a certificate of a trusted CA that \
             allows serverAuth and clientAuth, followed by its valid intermediates",
        );
    } else if credentials.check_chain_at(previous).is_err() {
        telemetry::own_certificate_untrusted(
            "this member's certificate is signed by a CA that it did not trust until now",
            "let all members trust the new CA before any of them uses a certificate from it",
        );
    }
}
