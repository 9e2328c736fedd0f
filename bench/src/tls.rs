//! Credentials for mutual TLS. Clients and servers share one self-signed certificate.

use std::io::Write;
use std::path::Path;

use gorums_runtime::Credentials;
use tempfile::NamedTempFile;

use crate::error::Error;

/// Creates a temporary PEM file with a new certificate for the loopback address, and its key.
pub(crate) fn create() -> Result<NamedTempFile, Error> {
    let create = || -> Result<_, Box<dyn std::error::Error>> {
        let issued = rcgen::generate_simple_self_signed(["127.0.0.1".to_string()])?;
        let mut file = NamedTempFile::new()?;
        write!(
            file,
            "{}{}",
            issued.cert.pem(),
            issued.signing_key.serialize_pem()
        )?;
        Ok(file)
    };
    create().map_err(|error| Error::Tls(format!("cannot create a certificate: {error}")))
}

/// Reads a PEM file with a self-signed certificate and its key.
pub(crate) fn load(path: &Path) -> Result<Credentials, Error> {
    let load = || -> Result<_, Box<dyn std::error::Error>> {
        let pem = std::fs::read(path)?;
        Ok(Credentials::from_pem(&pem, &pem, &pem)?)
    };
    load().map_err(|error| {
        let path = path.display();
        Error::Tls(format!("cannot use {path}: {error}; --tls needs a self-signed certificate and its key in one PEM file"))
    })
}
