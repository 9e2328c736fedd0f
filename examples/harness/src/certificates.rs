//! Certificates for the members and clients of a test.

use std::error::Error;
use std::fs;
use std::path::Path;

use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, SanType};

/// Writes `ca.pem`, `client.pem`, and the `node-ID.pem` of the members 1 to `members` on 127.0.0.1.
///
/// # Errors
///
/// Fails on an I/O error.
pub fn write(dir: &Path, members: u32) -> Result<(), Box<dyn Error>> {
    let mut ca = CertificateParams::default();
    ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    ca.distinguished_name.push(DnType::CommonName, "ca");
    let ca_key = KeyPair::generate()?;
    fs::create_dir_all(dir)?;
    fs::write(dir.join("ca.pem"), ca.self_signed(&ca_key)?.pem())?;

    let ca = Issuer::new(ca, ca_key);
    let issue = |name: String, params: CertificateParams| -> Result<(), Box<dyn Error>> {
        let key = KeyPair::generate()?;
        let pem = params.signed_by(&key, &ca)?.pem() + &key.serialize_pem();
        Ok(fs::write(dir.join(name), pem)?)
    };

    issue("client.pem".to_owned(), CertificateParams::default())?;
    for id in 1..=members {
        let mut params = CertificateParams::new(["127.0.0.1".to_owned()])?;
        let uri = format!("gorums://node/{id}").try_into()?;
        params.subject_alt_names.push(SanType::URI(uri));
        issue(format!("node-{id}.pem"), params)?;
    }
    Ok(())
}
