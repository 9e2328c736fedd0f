//! TLS with the feature `tls-aws-lc` alone. `.ci/run aws_lc` runs these tests.

use std::sync::Arc;
use std::time::Duration;

use gorums_runtime::status::ClusterStatus;
use gorums_runtime::{Credentials, Manager, RunningSystem, Server, System};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, SanType};
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, NamedGroup, RootCertStore};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

const TIMEOUT: Duration = Duration::from_secs(60);

/// A CA.
struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    fn new() -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().expect("a key");
        Self(CertifiedIssuer::self_signed(params, key).expect("a certificate"))
    }

    /// Issues credentials for node 1 on loopback, which trust the CA `trusted`.
    fn credentials(&self, trusted: &Self) -> Credentials {
        let mut params = CertificateParams::new(["127.0.0.1".to_owned()]).expect("an address");
        let node = "gorums://node/1".try_into().expect("ASCII");
        params.subject_alt_names.push(SanType::URI(node));

        let key = KeyPair::generate().expect("a key");
        let certificate = params.signed_by(&key, &self.0).expect("a certificate");
        Credentials::from_pem(certificate.pem(), key.serialize_pem(), trusted.0.pem())
            .expect("valid credentials")
    }
}

/// Starts a member that serves its status, and returns its address.
async fn serve(credentials: Credentials) -> (String, RunningSystem) {
    // A member does not dial its own address.
    let builder = System::builder(1, [(1, "127.0.0.1:1")]).tls(credentials);
    let builder = builder.listen("127.0.0.1:0");
    let system = builder.bind().await.expect("a free port");

    let running = system.serve(Server::new(system.status_service()));
    let address = system.address().expect("a listener");
    (address.to_string(), running.expect("a server"))
}

async fn query(address: &str, credentials: Credentials) -> ClusterStatus {
    let builder = Manager::builder().address(address).tls(credentials);
    let manager = builder.connect_lazy().await.expect("an address");
    ClusterStatus::query(&manager.configuration(), TIMEOUT).await
}

#[tokio::test]
async fn call_succeeds_only_if_both_ends_trust_each_other() {
    let authority = Authority::new();
    let stranger = Authority::new();
    let (address, _running) = serve(authority.credentials(&authority)).await;

    let status = query(&address, authority.credentials(&authority)).await;
    assert!(status.is_healthy(), "{status}");

    let untrusted_client = stranger.credentials(&authority);
    let distrustful_client = authority.credentials(&stranger);
    for credentials in [untrusted_client, distrustful_client] {
        let status = query(&address, credentials).await;
        assert!(status.answers().values().all(Result::is_err), "{status}");
        assert!(status.to_string().contains("TLS"), "{status}");
    }
}

/// ring lacks this key exchange, so the test also fails if a dependency enables `tls-ring`.
#[tokio::test]
async fn server_negotiates_a_post_quantum_key_exchange() {
    let authority = Authority::new();
    let (address, _running) = serve(authority.credentials(&authority)).await;

    let mut roots = RootCertStore::empty();
    roots.add(authority.0.der().clone()).expect("a valid CA");
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("supported versions")
        .with_root_certificates(roots)
        .with_no_client_auth();

    // With TLS 1.3, the client's handshake ends before the server misses its certificate.
    let socket = TcpStream::connect(address).await.expect("a connection");
    let name = ServerName::try_from("127.0.0.1").expect("an address");
    let stream = TlsConnector::from(Arc::new(config)).connect(name, socket);
    let stream = stream.await.expect("a handshake");

    let (_, connection) = stream.get_ref();
    let group = connection.negotiated_key_exchange_group();
    assert_eq!(group.expect("a group").name(), NamedGroup::X25519MLKEM768);
}
