//! Verifies a process's own certificate chain, as its peers will.

use std::net::Ipv4Addr;
use std::sync::Arc;

use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::{Error, RootCertStore};

use super::diagnostics::describe_problem;
use super::verify::ChainVerifier;

/// A process's certificate chain, and the CAs that it trusts.
#[derive(Clone)]
pub(super) struct OwnChain {
    /// Leaf first.
    pub(super) certificates: Vec<CertificateDer<'static>>,
    pub(super) roots: Arc<RootCertStore>,
    pub(super) provider: Arc<CryptoProvider>,
}

impl OwnChain {
    /// Checks that a member with the CAs of `peer` accepts this chain, from a server and from a
    /// client. The error is a phrase that follows "the certificate".
    pub(super) fn check_at(&self, peer: &Self) -> Result<(), String> {
        self.verify(peer).map_err(|error| match error {
            Error::InvalidCertificate(problem) => describe_problem(&problem),
            other => format!("is not valid: {other}"),
        })
    }

    fn verify(&self, peer: &Self) -> Result<(), Error> {
        let (leaf, intermediates) = self
            .certificates
            .split_first()
            .ok_or(Error::NoCertificatesPresented)?;
        let now = UnixTime::now();

        let of_servers = ChainVerifier {
            roots: Arc::clone(&peer.roots),
            provider: Arc::clone(&peer.provider),
        };
        let ignored_name = ServerName::from(Ipv4Addr::UNSPECIFIED);
        of_servers.verify_server_cert(leaf, intermediates, &ignored_name, &[], now)?;

        let ChainVerifier { roots, provider } = of_servers;
        let of_clients = WebPkiClientVerifier::builder_with_provider(roots, provider).build();
        let of_clients = of_clients.map_err(|error| Error::General(error.to_string()))?;
        of_clients.verify_client_cert(leaf, intermediates, now)?;
        Ok(())
    }
}
