//! The names and validity period of a peer's certificate.

use std::net::IpAddr;
use std::time::SystemTime;
use std::{fmt, io};

use rustls::pki_types::{CertificateDer, UnixTime};

use super::credentials_error::CredentialsError;
use super::date;
use super::key_identity::NodeKeys;
use super::x509::{Certificate, Name};
use crate::rpc::NodeId;
use crate::util::parse_decimal;

/// The prefix of a URI name that proves a node id.
const NODE_URI_PREFIX: &str = "gorums://node/";

/// The limit on subject alternative names. Public CAs sign a few hundred at most.
const MAX_NAMES: usize = 1024;

/// rustls does not accept larger handshake messages.
const MAX_CERTIFICATE_BYTES: usize = 64 * 1024;

/// A peer's TLS certificate, with its names and validity period.
///
/// The first certificate in [`Context::peer_certificates`](crate::Context::peer_certificates) is
/// the caller's own, and can be trusted: the handshake verified that the peer holds its private
/// key, that a trusted CA signed it, and that it was valid at that time. With
/// [node keys](crate::CredentialsBuilder::node_keys), no CA vouches for a certificate's names, so
/// only the URI of its node id is kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerCertificate {
    der: CertificateDer<'static>,
    public_key: Vec<u8>,
    common_name: Option<String>,
    dns_names: Vec<String>,
    ip_addresses: Vec<IpAddr>,
    uris: Vec<String>,
    not_before: SystemTime,
    not_after: SystemTime,
}

impl PeerCertificate {
    /// Parses a DER certificate without verifying it.
    ///
    /// # Errors
    ///
    /// Returns `InvalidData` if the certificate is malformed, is larger than 64 KiB, or has more
    /// than 1024 names.
    pub fn parse(der: &[u8]) -> io::Result<Self> {
        if der.len() > MAX_CERTIFICATE_BYTES {
            return Err(malformed(&"it is larger than 64 KiB"));
        }

        let certificate: Certificate<'_> =
            asn1::parse_single(der).map_err(|error| malformed(&error))?;
        let [not_before, not_after] = certificate.validity().map(|date| {
            date::system_time(date).ok_or_else(|| malformed(&"a date is out of range"))
        });
        let mut parsed = Self {
            der: CertificateDer::from(der.to_vec()),
            public_key: certificate.public_key().to_vec(),
            common_name: certificate.common_name().map(str::to_string),
            dns_names: Vec::new(),
            ip_addresses: Vec::new(),
            uris: Vec::new(),
            not_before: not_before?,
            not_after: not_after?,
        };

        let alternatives = certificate.alternative_names();
        let alternatives = alternatives.map_err(|error| malformed(&error))?;
        if alternatives.len() > MAX_NAMES {
            return Err(malformed(&"it has more than 1024 names"));
        }

        for name in alternatives {
            match name {
                Name::Dns(name) => parsed.dns_names.push(name.to_string()),
                Name::Uri(uri) => parsed.uris.push(uri.to_string()),
                Name::Ip(octets) => parsed.ip_addresses.extend(ip_address(octets)),
                Name::Other => {}
            }
        }

        Ok(parsed)
    }

    /// Parses a certificate chain.
    pub(crate) fn parse_all(chain: &[CertificateDer<'_>]) -> io::Result<Vec<Self>> {
        chain.iter().map(|der| Self::parse(der)).collect()
    }

    /// Removes the names that the owner has chosen freely. Only the node id remains, if `keys`
    /// lists the public key for it.
    pub(super) fn vouched_by(self, keys: &NodeKeys) -> Self {
        let id = keys.proved_id(&self);
        Self {
            common_name: None,
            dns_names: Vec::new(),
            ip_addresses: Vec::new(),
            uris: Vec::from_iter(id.map(|id| format!("{NODE_URI_PREFIX}{id}"))),
            ..self
        }
    }

    /// Returns the public key, as a SubjectPublicKeyInfo in DER.
    pub fn public_key(&self) -> &[u8] {
        &self.public_key
    }

    /// Returns the DER encoding.
    pub fn der(&self) -> &CertificateDer<'static> {
        &self.der
    }

    /// Returns the subject's common name (CN), if any. It is free-form text.
    pub fn common_name(&self) -> Option<&str> {
        self.common_name.as_deref()
    }

    /// Returns the DNS names among the subject alternative names, including wildcards.
    pub fn dns_names(&self) -> &[String] {
        &self.dns_names
    }

    /// Returns the IP addresses among the subject alternative names.
    pub fn ip_addresses(&self) -> &[IpAddr] {
        &self.ip_addresses
    }

    /// Returns the URIs among the subject alternative names.
    pub fn uris(&self) -> &[String] {
        &self.uris
    }

    /// Returns the start of the validity period.
    pub fn not_before(&self) -> SystemTime {
        self.not_before
    }

    /// Returns the end of the validity period. Established connections stay open beyond it.
    pub fn not_after(&self) -> SystemTime {
        self.not_after
    }

    /// Fails if the certificate has expired or is not yet valid.
    pub(super) fn check_validity(&self) -> Result<(), CredentialsError> {
        let now = SystemTime::now();
        let why = if now > self.not_after {
            format!("expired at {}", date::rfc3339(unix(self.not_after)))
        } else if now < self.not_before {
            let from = date::rfc3339(unix(self.not_before));
            format!("is not valid before {from}")
        } else {
            return Ok(());
        };
        Err(CredentialsError::NotValidNow { why })
    }

    /// Returns the id in the first URI of the form `gorums://node/<id>`, if any.
    pub fn node_id(&self) -> Option<NodeId> {
        self.uris
            .iter()
            .find_map(|uri| parse_decimal(uri.strip_prefix(NODE_URI_PREFIX)?))
            .map(NodeId::new)
    }

    /// Returns whether any URI starts with `gorums://node/`.
    pub(super) fn has_node_uri(&self) -> bool {
        self.uris.iter().any(|uri| uri.starts_with(NODE_URI_PREFIX))
    }

    /// Returns whether `host` is one of the DNS names or IP addresses. Wildcards do not match.
    pub(super) fn has_host(&self, host: &str) -> bool {
        // A fully qualified name ends with a dot, which certificates omit.
        fn relative(name: &str) -> &str {
            name.strip_suffix('.').unwrap_or(name)
        }

        match host.parse::<IpAddr>() {
            Ok(address) => self.ip_addresses.contains(&address),
            Err(_) => self
                .dns_names
                .iter()
                .any(|name| relative(name).eq_ignore_ascii_case(relative(host))),
        }
    }
}

/// Lists all names, with control characters escaped:
/// `CN=replica, DNS:localhost, IP:127.0.0.1, URI:gorums://node/1`.
impl fmt::Display for PeerCertificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut names = Vec::new();
        if let Some(name) = &self.common_name {
            names.push(format!("CN={}", name.escape_debug()));
        }
        for name in &self.dns_names {
            names.push(format!("DNS:{}", name.escape_debug()));
        }
        for address in &self.ip_addresses {
            names.push(format!("IP:{address}"));
        }
        for uri in &self.uris {
            names.push(format!("URI:{}", uri.escape_debug()));
        }

        f.write_str(&names.join(", "))
    }
}

fn malformed(error: &dyn fmt::Display) -> io::Error {
    let message = format!("the certificate is malformed: {error}");
    io::Error::new(io::ErrorKind::InvalidData, message)
}

/// Converts to rustls's time type, clamping at 1970.
fn unix(time: SystemTime) -> UnixTime {
    let since = time.duration_since(SystemTime::UNIX_EPOCH);
    UnixTime::since_unix_epoch(since.unwrap_or_default())
}

/// Converts 4 or 16 octets to an IP address.
fn ip_address(octets: &[u8]) -> Option<IpAddr> {
    if let Ok(v4) = <[u8; 4]>::try_from(octets) {
        return Some(v4.into());
    }
    <[u8; 16]>::try_from(octets).ok().map(IpAddr::from)
}
