//! A certificate authority for TLS tests.

use std::fmt;
use std::ops::Range;
use std::time::SystemTime;

use gorums_runtime::{Credentials, CredentialsBuilder};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, SanType, date_time_ymd,
};
use tonic::transport::{Certificate, Identity};

/// A CA.
pub struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    /// Creates a CA with a fixed name and a fresh key.
    #[expect(clippy::new_without_default, reason = "every CA has a different key")]
    pub fn new() -> Self {
        Self::named("authority")
    }

    /// Creates a CA with the given name.
    pub fn named(name: &str) -> Self {
        // tonic's servers use the default provider, which is ambiguous when two are compiled in.
        #[allow(deprecated, reason = "the tests need no post-quantum key exchange")]
        let _ = rustls::crypto::ring::default_provider().install_default();
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().expect("a key");
        Self(CertifiedIssuer::self_signed(params, key).expect("a certificate"))
    }

    /// Creates an intermediate CA that is valid from the start of `years[0]` to the start of
    /// `years[1]`.
    pub fn intermediate(&self, years: [i32; 2]) -> Self {
        let (mut params, key) = Self::params(&["intermediate"]);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        [params.not_before, params.not_after] = years.map(|year| date_time_ymd(year, 1, 1));
        Self(CertifiedIssuer::signed_by(params, key, &self.0).expect("a certificate"))
    }

    /// Returns the CA certificate.
    pub fn certificate(&self) -> Certificate {
        Certificate::from_pem(self.0.pem())
    }

    /// Issues an identity for `name`.
    pub fn identity(&self, name: &str) -> Identity {
        let (_, identity) = self.issue(name);
        identity
    }

    /// Returns the CA certificate in PEM format.
    pub fn pem(&self) -> String {
        self.0.pem()
    }

    /// Issues a certificate for `names`, which may include URIs, and returns it with its private
    /// key in PEM format. The first name is also the common name.
    pub fn issue_pem(&self, names: &[&str]) -> (String, String) {
        self.issue_between([2000, 4000], names)
    }

    /// Like [`Self::issue_pem`], but valid from the start of `years[0]` to the start of `years[1]`.
    pub fn issue_between(&self, years: [i32; 2], names: &[&str]) -> (String, String) {
        let [start, end] = years.map(|year| date_time_ymd(year, 1, 1).into());
        self.issue_during(start..end, names)
    }

    /// Like [`Self::issue_pem`], with this period of `validity`.
    pub fn issue_during(&self, validity: Range<SystemTime>, names: &[&str]) -> (String, String) {
        let (mut params, key) = Self::params(names);
        params.not_before = validity.start.into();
        params.not_after = validity.end.into();
        let certificate = params.signed_by(&key, &self.0).expect("a certificate");
        (certificate.pem(), key.serialize_pem())
    }

    /// Like [`Self::issue_pem`], with `purpose` as the only extended key usage.
    pub fn issue_for(&self, purpose: ExtendedKeyUsagePurpose, names: &[&str]) -> (String, String) {
        let (mut params, key) = Self::params(names);
        params.extended_key_usages.push(purpose);
        let certificate = params.signed_by(&key, &self.0).expect("a certificate");
        (certificate.pem(), key.serialize_pem())
    }

    /// Issues a certificate for `names` in DER format.
    pub fn issue_der(&self, names: &[&str]) -> Vec<u8> {
        let (params, key) = Self::params(names);
        let certificate = params.signed_by(&key, &self.0).expect("a certificate");
        certificate.der().to_vec()
    }

    fn params(names: &[&str]) -> (CertificateParams, KeyPair) {
        let key = KeyPair::generate().expect("a key");
        let is_uri = |name: &&&str| name.contains("://");
        let hosts = names.iter().filter(|name| !is_uri(name));
        let hosts: Vec<String> = hosts.map(ToString::to_string).collect();
        let mut params = CertificateParams::new(hosts).expect("names");
        let uris = names.iter().filter(is_uri);
        let uris = uris.map(|&uri| SanType::URI(uri.try_into().expect("ASCII")));
        params.subject_alt_names.extend(uris);
        params
            .distinguished_name
            .push(DnType::CommonName, *names.first().expect("a name"));
        (params, key)
    }

    /// Returns a builder that trusts this CA and has no certificate yet.
    pub fn trusting(&self) -> CredentialsBuilder {
        Credentials::builder().authorities(self.pem())
    }

    /// Returns a builder that has a certificate for `names` and trusts no CA yet.
    pub fn presenting(&self, names: &[&str]) -> CredentialsBuilder {
        let (certificate, key) = self.issue_pem(names);
        Credentials::builder().certificate(certificate, key)
    }

    /// Issues credentials for `names` that trust this CA.
    pub fn credentials(&self, names: &[&str]) -> Credentials {
        self.credentials_trusting(names, &[self])
    }

    /// Issues credentials for `names` that trust `authorities`.
    pub fn credentials_trusting(&self, names: &[&str], authorities: &[&Self]) -> Credentials {
        let (certificate, key) = self.issue_pem(names);
        let trusted: String = authorities
            .iter()
            .map(|authority| authority.pem())
            .collect();
        Credentials::from_pem(certificate, key, trusted).expect("valid")
    }

    /// Issues credentials for the system member `id`.
    pub fn member(&self, id: u32) -> Credentials {
        self.credentials(&[&format!("gorums://node/{id}")])
    }

    /// Issues a certificate for `name` and returns it in DER format and as an identity.
    pub fn issue(&self, name: &str) -> (Vec<u8>, Identity) {
        let key = KeyPair::generate().expect("a key");
        let params = CertificateParams::new([name.to_string()]).expect("a name");
        let certificate = params.signed_by(&key, &self.0).expect("a certificate");
        let identity = Identity::from_pem(certificate.pem(), key.serialize_pem());
        (certificate.der().to_vec(), identity)
    }
}

impl fmt::Debug for Authority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Authority")
    }
}
