//! Creates test certificates for members and clients.

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, SanType,
};
use tempfile::NamedTempFile;

use crate::args::Certificates;

#[derive(Debug, thiserror::Error)]
pub(crate) enum CertificatesError {
    /// A file cannot be read or written.
    #[error("cannot access {path}: {source}")]
    File { path: PathBuf, source: io::Error },
    /// The directory has a CA, but not its key.
    #[error(
        "cannot find the CA's key {key}, and a new CA would replace {existing}; put the key back, or use an empty directory for a new CA"
    )]
    MissingKey { key: PathBuf, existing: PathBuf },
    /// A stored key or a host name is invalid.
    #[error("cannot create {what}: {source}")]
    Invalid { what: String, source: rcgen::Error },
}

/// The files in a directory of certificates.
#[derive(Clone, Debug)]
pub(crate) struct Directory(pub(crate) PathBuf);

impl Directory {
    /// Returns the path of the CA certificate.
    pub(crate) fn ca(&self) -> PathBuf {
        self.0.join("ca.pem")
    }

    /// Returns the path of the CA's private key.
    fn ca_key(&self) -> PathBuf {
        self.0.join("ca.key")
    }

    /// Returns the path of a member's certificate and private key.
    pub(crate) fn member(&self, id: u32) -> PathBuf {
        self.0.join(format!("node-{id}.pem"))
    }

    /// Returns the path of the clients' certificate and private key.
    pub(crate) fn client(&self) -> PathBuf {
        self.0.join("client.pem")
    }
}

/// Writes a certificate for each member and one for clients, signed by the directory's CA.
pub(crate) fn make(options: &Certificates) -> Result<(), CertificatesError> {
    let directory = Directory(options.dir.clone());
    fs::create_dir_all(&options.dir).map_err(|source| CertificatesError::File {
        path: options.dir.clone(),
        source,
    })?;
    let ca = load_or_create_ca(&directory)?;

    let hosts: Vec<String> = options.hosts.iter().flatten().cloned().collect();
    for id in options.ids.iter().flatten() {
        let uri = format!("gorums://node/{id}");
        let path = directory.member(id.get());
        issue(&ca, &path, &format!("node {id}"), Some(uri), &hosts)?;
        println!("{}: member {id}", path.display());
    }

    let path = directory.client();
    issue(&ca, &path, "client", None, &[])?;
    println!("{}: clients", path.display());
    Ok(())
}

type Ca = Issuer<'static, KeyPair>;

fn load_or_create_ca(directory: &Directory) -> Result<Ca, CertificatesError> {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
        .distinguished_name
        .push(DnType::CommonName, "storage example");

    let path = directory.ca_key();
    let key = match fs::read_to_string(&path) {
        Ok(pem) => KeyPair::from_pem(&pem).map_err(invalid_ca)?,
        Err(error) if error.kind() == io::ErrorKind::NotFound => create_ca(directory, &params)?,
        Err(source) => return Err(CertificatesError::File { path, source }),
    };
    Ok(Issuer::new(params, key))
}

/// Writes the private key and the certificate of a new CA, and returns the key.
fn create_ca(
    directory: &Directory,
    params: &CertificateParams,
) -> Result<KeyPair, CertificatesError> {
    for existing in [directory.ca(), directory.ca_key()] {
        // Not `Path::exists`, which misses a link to an unmounted volume.
        if existing.symlink_metadata().is_ok() {
            let key = directory.ca_key();
            return Err(CertificatesError::MissingKey { key, existing });
        }
    }

    let key = KeyPair::generate().map_err(invalid_ca)?;
    write(&directory.ca_key(), &key.serialize_pem())?;

    let certificate = params.self_signed(&key).map_err(invalid_ca)?;
    let path = directory.ca();
    write(&path, &certificate.pem())?;
    println!("{}: the authority", path.display());
    Ok(key)
}

/// Writes a new certificate and its private key to `path`.
fn issue(
    ca: &Ca,
    path: &Path,
    name: &str,
    uri: Option<String>,
    hosts: &[String],
) -> Result<(), CertificatesError> {
    let pem = generate_pem(ca, name, uri, hosts).map_err(|source| CertificatesError::Invalid {
        what: format!("the certificate of {name}"),
        source,
    })?;
    write(path, &pem)
}

/// Returns a new certificate, followed by its private key.
fn generate_pem(
    ca: &Ca,
    name: &str,
    uri: Option<String>,
    hosts: &[String],
) -> Result<String, rcgen::Error> {
    let mut params = CertificateParams::new(hosts)?;
    if let Some(uri) = uri {
        params.subject_alt_names.push(SanType::URI(uri.try_into()?));
    }
    params.distinguished_name.push(DnType::CommonName, name);
    // Members act as both servers and clients.
    params.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];

    let key = KeyPair::generate()?;
    let certificate = params.signed_by(&key, ca)?;
    Ok(certificate.pem() + &key.serialize_pem())
}

fn invalid_ca(source: rcgen::Error) -> CertificatesError {
    let what = "the CA certificate".to_owned();
    CertificatesError::Invalid { what, source }
}

/// Replaces a file atomically, because running members reload it. Only the owner may read it.
fn write(path: &Path, text: &str) -> Result<(), CertificatesError> {
    let directory = path.parent().unwrap_or(Path::new("."));
    let written = NamedTempFile::new_in(directory).and_then(|mut temporary| {
        temporary.write_all(text.as_bytes())?;
        temporary.persist(path)?;
        Ok(())
    });
    written.map_err(|source| CertificatesError::File {
        path: path.to_owned(),
        source,
    })
}
