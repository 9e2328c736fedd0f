//! Verifies the issuer of a certificate and the node id that it proves.

use std::fmt;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

use super::certificate::PeerCertificate;
use crate::rpc::NodeId;
use crate::util::{cut, guard};

/// Verifies that a server's certificate is valid and that a trusted authority signed it. Whose certificate it is, is
/// for the caller to check, because a member's proof need not be the name of its host.
#[derive(Debug)]
pub(super) struct SignedByAuthority {
    pub(super) roots: Arc<RootCertStore>,
    pub(super) provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for SignedByAuthority {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let certificate = ParsedCertificate::try_from(end_entity)?;
        verify_server_cert_signed_by_trust_anchor(
            &certificate,
            &self.roots,
            intermediates,
            now,
            self.provider.signature_verification_algorithms.all,
        )?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls12_signature(message, certificate, signature, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls13_signature(message, certificate, signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider
            .signature_verification_algorithms
            .supported_schemes()
    }
}

type Rule = dyn Fn(&PeerCertificate) -> Option<NodeId> + Send + Sync;

/// How many bytes of a certificate's names a message has.
const NAMES: usize = 256;

/// The rule by which a certificate proves that its owner is a member.
#[derive(Clone, Default)]
pub(crate) enum Proof {
    /// By its URIs, or else by its hosts.
    #[default]
    Names,
    /// By a function of the user.
    Rule(Arc<Rule>),
}

/// The member that somebody claims to be.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Claimed<'a> {
    pub(crate) id: NodeId,
    /// The host of its address.
    pub(crate) host: &'a str,
}

impl Proof {
    /// Whether `certificate` proves that its owner has this id, whatever its address is.
    pub(crate) fn proves(&self, certificate: &PeerCertificate, id: NodeId) -> bool {
        self.proved(certificate) == Some(id)
    }

    fn proved(&self, certificate: &PeerCertificate) -> Option<NodeId> {
        match self {
            Self::Names => certificate.node_id(),
            // A panic of the rule proves nothing.
            Self::Rule(rule) => guard(|| rule(certificate)).unwrap_or_default(),
        }
    }

    /// Checks that `certificate` proves that its owner is `member`.
    ///
    /// # Errors
    ///
    /// If it does not, what it proves instead.
    pub(crate) fn check(
        &self,
        certificate: &PeerCertificate,
        member: Claimed<'_>,
    ) -> Result<(), String> {
        let (claimed, proved) = (member.id, self.proved(certificate));
        let is_by_host = matches!(self, Self::Names) && !certificate.names_nodes();
        if proved == Some(claimed) || is_by_host && certificate.has_host(member.host) {
            return Ok(());
        }
        let what = match proved {
            Some(proved) => format!("proves node {proved}, not node {claimed}"),
            None => format!("does not prove node {claimed}"),
        };
        let names = cut(certificate.to_string(), NAMES);
        Err(format!("the certificate {what} (its names: {names})"))
    }
}

impl fmt::Debug for Proof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Names => "Names",
            Self::Rule(_) => "Rule",
        })
    }
}
