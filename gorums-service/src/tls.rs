//! Loads TLS credentials from a directory, and reloads those of a Kubernetes Secret.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use gorums_runtime::{
    Credentials, Manager, ManagerBuilder, RotatingCredentials, System, SystemBuilder, service,
};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::settings::Role;
use crate::{BoxError, Error};

const RELOAD_INTERVAL: Duration = Duration::from_secs(5);

/// Gives `builder` the certificate of member `id` in `dir`, if there is a directory.
pub(crate) fn secure(
    builder: SystemBuilder,
    dir: Option<&Path>,
    id: u32,
) -> Result<(SystemBuilder, Option<Files>), Error> {
    let Some(dir) = dir else {
        return Ok((builder, None));
    };

    let files = Files::read(dir, &format!("node-{id}.pem")).map_err(Error::Tls)?;
    Ok((builder.tls(files.credentials()?), Some(files)))
}

/// Returns a manager with the certificate of `role` in `dir`, which it reloads until it closes.
pub(crate) async fn connect(
    builder: ManagerBuilder,
    dir: &Path,
    role: Role<'_>,
) -> Result<Manager, Error> {
    let files = match role {
        Role::Client => Files::read(dir, "client.pem"),
        Role::Operator(signers) => Files::read_any_member(dir, signers),
    };
    let files = files.map_err(Error::Tls)?;

    let credentials = RotatingCredentials::new(files.credentials()?);
    let manager = builder.tls(credentials.clone()).connect_lazy().await?;

    let replace = move |files: &Files| Ok(credentials.replace(files.credentials()?)?);
    service::spawn(&manager, files.reload(replace));
    Ok(manager)
}

/// The content of the TLS files, in PEM.
#[derive(Clone, PartialEq)]
pub(crate) struct Files {
    certificate: Vec<u8>,
    key: Vec<u8>,
    ca: Vec<u8>,
    /// The directory, if the files are a Secret's.
    secret_dir: Option<PathBuf>,
}

impl Files {
    /// Reads the certificate and the private key in the file `own`, and the CA certificate in
    /// `ca.pem`. If `own` does not exist, reads a Secret's files instead.
    fn read(dir: &Path, own: &str) -> Result<Self, String> {
        let path = dir.join(own);
        if path.symlink_metadata().is_err() {
            let missing = |error| format!("cannot read {} or a Secret: {error}", path.display());
            return Self::read_secret(dir).map_err(missing);
        }

        let own_pem = read(&path)?;
        Ok(Self {
            certificate: own_pem.clone(),
            key: own_pem,
            ca: read(&dir.join("ca.pem"))?,
            secret_dir: None,
        })
    }

    /// Reads the files of the first of the members `ids` that has a certificate in `dir`, or else a
    /// Secret's files.
    fn read_any_member(dir: &Path, ids: &[u32]) -> Result<Self, String> {
        let mut names = ids.iter().map(|id| format!("node-{id}.pem"));
        if let Some(own) = names.find(|name| dir.join(name).exists()) {
            return Self::read(dir, &own);
        }

        Self::read_secret(dir).map_err(|error| {
            format!(
                "an operator needs the node-ID.pem of a peer in --peers, or the peers' Secret: {error}"
            )
        })
    }

    fn read_secret(dir: &Path) -> Result<Self, String> {
        Ok(Self {
            certificate: read(&dir.join("tls.crt"))?,
            key: read(&dir.join("tls.key"))?,
            ca: read(&dir.join("ca.crt"))?,
            secret_dir: Some(dir.to_owned()),
        })
    }

    fn credentials(&self) -> Result<Credentials, Error> {
        let credentials = Credentials::from_pem(&self.certificate, &self.key, &self.ca);
        credentials.map_err(|error| Error::Tls(error.to_string()))
    }

    /// Gives each renewal of a Secret to `system`.
    pub(crate) async fn reload_into(self, system: &System) {
        let replace = |files: &Self| Ok(system.replace_credentials(files.credentials()?)?);
        self.reload(replace).await;
    }

    /// Passes each renewal of a Secret to `replace`. Other files are never reloaded, because an
    /// operator may have staged them for a restart.
    async fn reload(mut self, replace: impl Fn(&Self) -> Result<(), BoxError>) {
        let Some(dir) = self.secret_dir.clone() else {
            return;
        };

        let mut previous_read = Ok(self.clone());
        let mut last_error = None;
        loop {
            sleep(RELOAD_INTERVAL).await;
            let secret_dir = dir.clone();
            let Ok(read) = spawn_blocking(move || Self::read_secret(&secret_dir)).await else {
                return;
            };

            // A read during a renewal can mix old and new files.
            if read != previous_read {
                previous_read = read;
                continue;
            }

            // Refused files are tried again, because a certificate may not be valid yet.
            let result = read.and_then(|files| {
                if files != self {
                    replace(&files).map_err(|error| error.to_string())?;
                    tracing::info!("reloaded the certificate in {}", dir.display());
                    self = files;
                }
                Ok(())
            });
            if let Err(error) = &result
                && last_error.as_ref() != Some(error)
            {
                let dir = dir.display();
                tracing::warn!("keeping the old certificate; correct the files in {dir}: {error}");
            }
            last_error = result.err();
        }
    }
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    fs::read(path).map_err(|error| format!("cannot read {}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use super::*;

    #[test]
    fn file_with_a_latin_1_comment_is_read() -> Result<(), BoxError> {
        let content = b"# Bj\xf8rn\n";
        let dir = tempfile::tempdir()?;
        for name in ["node-1.pem", "ca.pem"] {
            fs::write(dir.path().join(name), content)?;
        }

        assert_eq!(Files::read(dir.path(), "node-1.pem")?.ca, content);
        Ok(())
    }

    #[tokio::test(start_paused = true)]
    async fn secret_is_reloaded_once_two_reads_agree() -> Result<(), BoxError> {
        let (log, log_path) = tempfile::NamedTempFile::new()?.into_parts();
        let subscriber = tracing_subscriber::fmt().with_writer(Arc::new(log));
        let _logging = tracing::subscriber::set_default(subscriber.finish());

        let dir = tempfile::tempdir()?;
        for name in ["tls.crt", "tls.key", "ca.crt"] {
            fs::write(dir.path().join(name), "old")?;
        }

        let in_use = Arc::new(Mutex::new("old".to_owned()));
        let replaced = Arc::clone(&in_use);
        let files = Files::read(dir.path(), "node-1.pem")?;
        tokio::spawn(files.reload(move |files| {
            let certificate = String::from_utf8(files.certificate.clone())?;
            if certificate.starts_with("bad") {
                return Err(certificate.into());
            }
            *replaced.lock().unwrap() = certificate;
            Ok(())
        }));
        sleep(RELOAD_INTERVAL / 2).await;

        for (certificate, reads, expected, warnings) in [
            ("partial", 1, "old", 0),
            ("new", 1, "old", 0),
            ("new", 1, "new", 0),
            ("bad", 5, "new", 1),
            ("bad too", 5, "new", 2),
            ("newer", 2, "newer", 2),
            ("bad too", 2, "newer", 3),
        ] {
            fs::write(dir.path().join("tls.crt"), certificate)?;
            sleep(RELOAD_INTERVAL * reads).await;

            assert_eq!(*in_use.lock().unwrap(), expected);
            let log = fs::read_to_string(&log_path)?;
            assert_eq!(log.matches("WARN").count(), warnings, "{log}");
        }
        Ok(())
    }
}
