//! The names and validity period of a peer's certificate.

use std::net::IpAddr;
use std::time::SystemTime;
use std::{fmt, io};

use rustls::pki_types::{CertificateDer, UnixTime};

use super::credentials_error::CredentialsError;
use super::date;
use super::x509::{Certificate, Name};
use crate::rpc::NodeId;

/// What precedes a node's id in the URI by which a certificate proves it.
const NODE: &str = "gorums://node/";

/// How many names a certificate may have. Authorities of the web sign a few hundred at most.
const MOST_NAMES: usize = 1024;

/// How many bytes a certificate may have: no more fit into the messages of TLS that this crate's connections accept.
const MOST_BYTES: usize = 64 * 1024;

/// A certificate that a peer presented by TLS: its names, and until when it is valid.
///
/// The first one of [`Context::peer_certificates`](crate::Context::peer_certificates) is the caller's own, and can be relied
/// on: the handshake has verified that the peer has the certificate's private key, that an authority that this process trusts
/// signed it, and that it was valid then.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerCertificate {
    der: CertificateDer<'static>,
    common_name: Option<String>,
    dns_names: Vec<String>,
    ip_addresses: Vec<IpAddr>,
    uris: Vec<String>,
    not_before: SystemTime,
    not_after: SystemTime,
}

impl PeerCertificate {
    /// Reads a certificate in DER. Verifies nothing.
    ///
    /// # Errors
    ///
    /// `InvalidData` if it is malformed, larger than 64 KiB, or has more than 1024 names.
    pub fn parse(der: &[u8]) -> io::Result<Self> {
        let malformed = |error: &dyn fmt::Display| {
            let message = format!("the certificate is malformed: {error}");
            io::Error::new(io::ErrorKind::InvalidData, message)
        };
        if der.len() > MOST_BYTES {
            return Err(malformed(&"it is larger than 64 KiB"));
        }
        let certificate: Certificate<'_> =
            asn1::parse_single(der).map_err(|error| malformed(&error))?;
        let [not_before, not_after] = certificate
            .validity()
            .map(|date| date::time(date).ok_or_else(|| malformed(&"a date is out of range")));
        let mut names = Self {
            der: CertificateDer::from(der.to_vec()),
            common_name: certificate.common_name().map(str::to_string),
            dns_names: Vec::new(),
            ip_addresses: Vec::new(),
            uris: Vec::new(),
            not_before: not_before?,
            not_after: not_after?,
        };
        let alternatives = certificate.alternative_names();
        let alternatives = alternatives.map_err(|error| malformed(&error))?;
        if alternatives.len() > MOST_NAMES {
            return Err(malformed(&"it has more than 1024 names"));
        }
        for name in alternatives {
            match name {
                Name::Dns(name) => names.dns_names.push(name.to_string()),
                Name::Uri(uri) => names.uris.push(uri.to_string()),
                Name::Ip(octets) => names.ip_addresses.extend(ip_address(octets)),
                Name::Other => {}
            }
        }
        Ok(names)
    }

    /// Reads the certificates that a peer presented, its own first.
    ///
    /// # Errors
    ///
    /// Those of [`parse`](Self::parse).
    pub(crate) fn parse_all(chain: &[CertificateDer<'_>]) -> io::Result<Vec<Self>> {
        chain.iter().map(|der| Self::parse(der)).collect()
    }

    /// The certificate itself, in DER.
    pub fn der(&self) -> &CertificateDer<'static> {
        &self.der
    }

    /// The common name (CN) of the subject, if there is one. It is descriptive: anything can be in it.
    pub fn common_name(&self) -> Option<&str> {
        self.common_name.as_deref()
    }

    /// The DNS names among the subject's alternative names, wildcards included.
    pub fn dns_names(&self) -> &[String] {
        &self.dns_names
    }

    /// The IP addresses among the subject's alternative names.
    pub fn ip_addresses(&self) -> &[IpAddr] {
        &self.ip_addresses
    }

    /// The URIs among the subject's alternative names.
    pub fn uris(&self) -> &[String] {
        &self.uris
    }

    /// Since when the certificate is valid.
    pub fn not_before(&self) -> SystemTime {
        self.not_before
    }

    /// Until when the certificate is valid. A connection outlives it.
    pub fn not_after(&self) -> SystemTime {
        self.not_after
    }

    /// Checks that the certificate is valid now, as its peers will.
    ///
    /// # Errors
    ///
    /// If it has expired, or is not valid yet.
    pub(super) fn check_date(&self) -> Result<(), CredentialsError> {
        let now = SystemTime::now();
        let why = if now > self.not_after {
            format!("expired at {}", date::written(unix(self.not_after)))
        } else if now < self.not_before {
            let from = date::written(unix(self.not_before));
            format!("is not valid before {from}")
        } else {
            return Ok(());
        };
        Err(CredentialsError::NotValidNow { why })
    }

    /// The node of the first URI `gorums://node/<id>`, if there is one.
    pub fn node_id(&self) -> Option<NodeId> {
        let mut ids = self.uris.iter().filter_map(|uri| {
            let id = uri.strip_prefix(NODE)?;
            let is_decimal = id.bytes().all(|byte| byte.is_ascii_digit());
            is_decimal.then(|| id.parse().ok()).flatten()
        });
        ids.next().map(NodeId::new)
    }

    /// Whether a URI says that the owner is a node, of whatever id.
    pub(super) fn names_nodes(&self) -> bool {
        self.uris.iter().any(|uri| uri.starts_with(NODE))
    }

    /// Whether `host` is one of the DNS names or IP addresses. A wildcard is not the host that it stands for.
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

/// All names, with control characters escaped: `CN=replica, DNS:localhost, IP:127.0.0.1, URI:gorums://node/1`.
impl fmt::Display for PeerCertificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = |kind| move |name: &String| format!("{kind}{}", name.escape_debug());
        let common_name = self.common_name.iter().map(text("CN="));
        let dns_names = self.dns_names.iter().map(text("DNS:"));
        let addresses = self.ip_addresses.iter().map(|ip| format!("IP:{ip}"));
        let uris = self.uris.iter().map(text("URI:"));
        let names = common_name.chain(dns_names).chain(addresses).chain(uris);
        let names: Vec<String> = names.collect();
        f.write_str(&names.join(", "))
    }
}

/// The same time for rustls, which has none before 1970.
fn unix(time: SystemTime) -> UnixTime {
    let since = time.duration_since(SystemTime::UNIX_EPOCH);
    UnixTime::since_unix_epoch(since.unwrap_or_default())
}

/// The address that the octets of a certificate stand for. `None` if they have another length.
fn ip_address(octets: &[u8]) -> Option<IpAddr> {
    if let Ok(v4) = <[u8; 4]>::try_from(octets) {
        return Some(v4.into());
    }
    <[u8; 16]>::try_from(octets).ok().map(IpAddr::from)
}
