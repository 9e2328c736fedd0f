//! TLS from a directory, and from the program's own credentials.

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::time::Duration;

use gorums_runtime::Credentials;
use gorums_service::{BoxError, MemberOptions, Settings};
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair, SanType};
use tokio::time::{self, sleep};

use crate::Outcome;
use crate::site::service;

/// A CA, and its own certificate in PEM.
struct Authority(Issuer<'static, KeyPair>, String);

impl Authority {
    fn new() -> Result<Self, BoxError> {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params
            .distinguished_name
            .push(rcgen::DnType::CommonName, "ca");

        let key = KeyPair::generate()?;
        let pem = params.self_signed(&key)?.pem();
        Ok(Self(Issuer::new(params, key), pem))
    }

    /// Returns the certificate of member 1 or of a client, followed by its key.
    fn issue(&self, is_member: bool) -> Result<String, BoxError> {
        let mut params = CertificateParams::default();
        if is_member {
            params = CertificateParams::new(["127.0.0.1".to_owned()])?;
            params
                .subject_alt_names
                .push(SanType::URI("gorums://node/1".try_into()?));
        }

        let key = KeyPair::generate()?;
        Ok(params.signed_by(&key, &self.0)?.pem() + &key.serialize_pem())
    }

    fn write_secret(&self, dir: &Path) -> Outcome {
        let pem = self.issue(false)?;
        for (name, content) in [("tls.crt", &pem), ("tls.key", &pem), ("ca.crt", &self.1)] {
            fs::write(dir.join(name), content)?;
        }
        Ok(())
    }
}

#[tokio::test]
async fn client_reloads_its_secret_and_is_no_operator() -> Outcome {
    let dir = tempfile::tempdir()?;
    let authority = Authority::new()?;
    let pem = authority.issue(true)?;
    let credentials = Credentials::from_pem(&pem, &pem, &authority.1)?;

    // With the program's own TLS, the member needs no flag to serve other hosts.
    let service = service().system(move |system| system.tls(credentials.clone()));
    let port = TcpListener::bind("127.0.0.1:0")?.local_addr()?.port();
    let mut settings = Settings::new("test", [(1, format!("127.0.0.1:{port}"))]);
    let mut options = MemberOptions::new(1, dir.path().join("state"));
    options.listen = Some(format!("0.0.0.0:{port}"));
    let _member = service.start(&settings, &options).await?;

    settings.tls = Some(dir.path().to_owned());
    Authority::new()?.write_secret(dir.path())?;
    let operator = settings.operator().await?;
    let error = operator.init().await.unwrap_err().to_string();
    assert!(error.contains("certificate"), "{error}");

    authority.write_secret(dir.path())?;
    time::pause();
    sleep(Duration::from_secs(11)).await;
    time::resume();

    let error = operator.init().await.unwrap_err().to_string();
    assert!(error.contains("only an operator"), "{error}");
    Ok(())
}
