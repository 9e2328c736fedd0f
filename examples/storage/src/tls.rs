//! Loads and reloads TLS credentials from a directory.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use gorums_runtime::errors::CredentialsError;
use gorums_runtime::{Credentials, System};
use harness::output;

use crate::certificates::Directory;

/// The interval at which a member checks for new certificates.
const RELOAD_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Debug, thiserror::Error)]
pub(crate) enum TlsError {
    /// A file cannot be read.
    #[error("cannot read {path}: {source}; create it with `storage certificates`")]
    File { path: PathBuf, source: io::Error },
    /// A file's content is not valid.
    #[error("{path}: {source}")]
    Credentials {
        /// The file with the certificate and its key.
        path: PathBuf,
        source: CredentialsError,
    },
}

/// The PEM files of a process's certificate and key, and of the CA certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Files {
    own: Vec<u8>,
    ca: Vec<u8>,
}

impl Files {
    fn read(directory: &Directory, own: &Path) -> Result<Self, TlsError> {
        Ok(Self {
            own: read(own)?,
            ca: read(&directory.ca())?,
        })
    }

    fn credentials(&self, path: &Path) -> Result<Credentials, TlsError> {
        let credentials = Credentials::from_pem(&self.own, &self.own, &self.ca);
        credentials.map_err(|source| TlsError::Credentials {
            path: path.to_owned(),
            source,
        })
    }
}

fn read(path: &Path) -> Result<Vec<u8>, TlsError> {
    fs::read(path).map_err(|source| TlsError::File {
        path: path.to_owned(),
        source,
    })
}

/// A member's certificate files, which can be replaced while it runs.
#[derive(Debug)]
pub(crate) struct MemberFiles {
    directory: Directory,
    path: PathBuf,
    /// The content at the last read.
    used: Files,
}

impl MemberFiles {
    /// Reads the files of member `id`.
    pub(crate) fn read(directory: Directory, id: u32) -> Result<Self, TlsError> {
        let path = directory.member(id);
        let used = Files::read(&directory, &path)?;
        Ok(Self {
            directory,
            path,
            used,
        })
    }

    pub(crate) fn credentials(&self) -> Result<Credentials, TlsError> {
        self.used.credentials(&self.path)
    }

    /// Polls the files forever, and installs changed certificates in `system`.
    pub(crate) async fn reload(mut self, system: System) {
        loop {
            tokio::time::sleep(RELOAD_INTERVAL).await;

            match Files::read(&self.directory, &self.path) {
                Ok(files) if files == self.used => {}
                Ok(files) => {
                    // Store invalid content too, so that it is reported only once.
                    self.used = files;
                    match self.install(&system) {
                        Ok(()) => output::inform(format_args!(
                            "new connections use the new {}",
                            self.path.display()
                        )),
                        Err(error) => output::warn(format_args!(
                            "storage: keeping the old certificates: {error}"
                        )),
                    }
                }
                Err(error) => output::warn(format_args!("storage: {error}")),
            }
        }
    }

    /// Makes `system` use the certificates that were read last.
    fn install(&self, system: &System) -> Result<(), String> {
        let credentials = self.credentials().map_err(|error| error.to_string())?;
        system
            .replace_credentials(credentials)
            .map_err(|error| format!("{}: {error}", self.path.display()))
    }
}

/// Loads the client's credentials.
pub(crate) fn client(directory: &Directory) -> Result<Credentials, TlsError> {
    let path = directory.client();
    Files::read(directory, &path)?.credentials(&path)
}
