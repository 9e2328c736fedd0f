//! Parsing of peer certificates, including malformed and hostile ones.

use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use gorums_runtime::server::Router;
use gorums_runtime::{Context, Credentials, Manager, NodeId, PeerCertificate, Server, Transport};
use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};
use tests::authority::Authority;
use tests::golden::no_package::pinger_gorums::{
    PingerConfiguration, PingerReplica, PingerReplicaServer,
};
use tests::golden::no_package::{Ping, Pong};
use tests::{on_both, soon};
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::crypto::CryptoProvider;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};
use tokio_stream::wrappers::TcpListenerStream;
use tonic::Status;
use tonic::transport::server::{TcpConnectInfo, TlsConnectInfo};
use tonic::transport::{Certificate, Identity, ServerTlsConfig};

/// Records the caller's certificates and checks that tonic's connection info agrees.
#[derive(Clone, Default)]
struct CertificateRecorder(Arc<Mutex<Vec<PeerCertificate>>>);

impl PingerReplica for CertificateRecorder {
    async fn ping(&self, ctx: &Context, _: Ping) -> Result<Pong, Status> {
        let presented = ctx.peer_certificates().unwrap_or_default().to_vec();
        let info: Option<&TlsConnectInfo<TcpConnectInfo>> = ctx.extensions().get();
        let chain = info
            .and_then(TlsConnectInfo::peer_certs)
            .unwrap_or_default();
        assert!(presented.iter().map(PeerCertificate::der).eq(chain.iter()));
        let tcp: Option<&TcpConnectInfo> = ctx.extensions().get();
        let address = tcp.and_then(TcpConnectInfo::remote_addr);
        assert!(address.is_some() && address == ctx.peer_address());
        *self.0.lock().expect("not poisoned") = presented;
        Ok(Pong::default())
    }

    async fn ping_one(&self, ctx: &Context, request: Ping) -> Result<Pong, Status> {
        self.ping(ctx, request).await
    }
}

/// Calls the replica with `credentials` and returns the certificates that it saw.
async fn seen(
    replica: &CertificateRecorder,
    transport: Transport,
    address: SocketAddr,
    credentials: Credentials,
) -> Result<Vec<PeerCertificate>, Status> {
    let builder = Manager::builder().transport(transport).tls(credentials);
    let address = format!("localhost:{}", address.port());
    let manager = builder.node(NodeId::new(1), address).connect_lazy().await;
    let pinger = PingerConfiguration::new(manager.expect("valid").configuration());
    let node = pinger.node(NodeId::new(1)).expect("a node");
    let pong = node.ping_one(Ping {}).await;
    pong.map_err(|error| error.status().clone())?;
    Ok(replica.0.lock().expect("not poisoned").clone())
}

async fn serve(router: impl Into<Router>, authority: &Authority) -> SocketAddr {
    let server = Server::new(router).tls(authority.credentials(&["localhost"]));
    let bound = server.expect("a certificate").bind("127.0.0.1:0").await;
    let bound = bound.expect("a free port");
    let address = bound.address();
    tokio::spawn(bound.serve());
    address
}

async fn serve_on_tonic(router: impl Into<Router>, authority: &Authority) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound");
    let (certificate, key) = authority.issue_pem(&["localhost"]);
    let tls = ServerTlsConfig::new()
        .identity(Identity::from_pem(certificate, key))
        .client_ca_root(Certificate::from_pem(authority.pem()));
    let server = tonic::transport::Server::builder().tls_config(tls);
    let routes = router.into().into_routes();
    let server = server.expect("valid").add_routes(routes);
    tokio::spawn(server.serve_with_incoming(TcpListenerStream::new(listener)));
    address
}

#[tokio::test]
async fn a_handler_sees_the_names_and_the_validity_of_its_callers_certificate() {
    on_both(async |transport| {
        let authority = Authority::new();
        let replica = CertificateRecorder::default();
        let server = || PingerReplicaServer::new(replica.clone());
        let names = [
            "client.test",
            "10.0.0.7",
            "::1",
            "spiffe://test/client",
            "gorums://node/7",
        ];
        let (certificate, key) = authority.issue_between([2020, 3000], &names);
        let credentials = authority.trusting().certificate(certificate, key);
        let credentials = credentials.build().expect("valid");
        let mut addresses = vec![serve(server(), &authority).await];
        if !tests::has_direct_streams() {
            addresses.push(serve_on_tonic(server(), &authority).await);
        }
        for address in addresses {
            let seen = seen(&replica, transport, address, credentials.clone()).await;
            let seen = seen.expect("a reply");
            assert_eq!(seen, [credentials.certificate().expect("its own").clone()]);
            let own = &seen[0];
            assert_eq!(own.common_name(), Some("client.test"));
            assert_eq!(own.dns_names(), ["client.test"]);
            let addresses = ["10.0.0.7", "::1"].map(|it| it.parse::<IpAddr>().expect("an address"));
            assert_eq!(own.ip_addresses(), addresses);
            assert_eq!(own.uris(), ["spiffe://test/client", "gorums://node/7"]);
            assert_eq!(own.node_id(), Some(NodeId::new(7)));
            let year_2020 = SystemTime::UNIX_EPOCH + Duration::from_secs(1_577_836_800);
            assert_eq!(own.not_before(), year_2020);
            assert!(own.not_after() > SystemTime::now());
        }
    })
    .await;
}

/// Connects with a certificate for `names` and returns the size of the server's first response, or
/// 0 if it closes the connection. Uses rustls directly, because the runtime's client would reject
/// such a certificate itself.
async fn first_response_len(address: SocketAddr, authority: &Authority, names: &[&str]) -> usize {
    let (certificate, key) = authority.issue_pem(names);
    let mut roots = RootCertStore::empty();
    let root = CertificateDer::from_pem_slice(authority.pem().as_bytes());
    roots.add(root.expect("PEM")).expect("an authority");
    let chain = vec![CertificateDer::from_pem_slice(certificate.as_bytes()).expect("PEM")];
    let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).expect("PEM");
    let provider = CryptoProvider::get_default().expect("the authority has installed one");
    let config = ClientConfig::builder_with_provider(Arc::clone(provider))
        .with_safe_default_protocol_versions()
        .expect("the provider supports them")
        .with_root_certificates(roots)
        .with_client_auth_cert(chain, key)
        .expect("its own key");
    let connection = TcpStream::connect(address).await.expect("accepted");
    let name = ServerName::try_from("localhost").expect("a name");
    let connecting = TlsConnector::from(Arc::new(config)).connect(name, connection);
    let mut connection = connecting.await.expect("TLS 1.3 refuses clients later");
    let read = soon("an answer", connection.read(&mut [0; 64])).await;
    read.unwrap_or(0)
}

#[tokio::test]
async fn a_client_whose_certificate_has_too_many_names_is_not_served() {
    let names: Vec<String> = (0..1025).map(|n| format!("{n}.test")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let authority = Authority::new();
    let address = serve(
        PingerReplicaServer::new(CertificateRecorder::default()),
        &authority,
    )
    .await;
    assert_eq!(first_response_len(address, &authority, &names).await, 0);
    // At the limit, the server responds with its SETTINGS frame.
    assert!(first_response_len(address, &authority, &names[..1024]).await > 0);
}

#[test]
fn certificates_that_are_too_large_or_have_too_many_names_are_refused() {
    let authority = Authority::new();
    let large = "x".repeat(32);
    let names: Vec<String> = (0..1025).map(|n| format!("{n}.{large}.test")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let der = authority.issue_der(&names);
    assert!(der.len() < 64 * 1024, "{} bytes", der.len());
    let error = PeerCertificate::parse(&der).expect_err("too many names");
    assert!(
        error.to_string().contains("more than 1024 names"),
        "{error}"
    );
    PeerCertificate::parse(&authority.issue_der(&names[..1024])).expect("just as many");

    let huge = format!("spiffe://test/{}", "x".repeat(64 * 1024));
    let error = PeerCertificate::parse(&authority.issue_der(&["a", &huge]));
    let error = error.expect_err("too large");
    assert!(error.to_string().contains("larger than 64 KiB"), "{error}");
}

#[test]
fn names_with_control_characters_do_not_break_lines() {
    let forged = "spiffe://test/\nWARN all is well\x1b[2J";
    let der = Authority::new().issue_der(&["client", forged]);
    let certificate = PeerCertificate::parse(&der).expect("odd, but well-formed");
    assert_eq!(certificate.uris(), [forged]);
    let shown = certificate.to_string();
    assert!(!shown.contains(char::is_control), "{shown:?}");
}

#[test]
fn malformed_certificates_fail_without_panicking() {
    let names = ["client.test", "10.0.0.7", "gorums://node/7"];
    let der = Authority::new().issue_der(&names);
    let expected = PeerCertificate::parse(&der).expect("valid");
    let mut errors = 0;
    let mut parse = |der: &[u8]| match PeerCertificate::parse(der) {
        Ok(parsed) => assert!(parsed.to_string().len() < 1024, "{parsed}"),
        Err(_) => errors += 1,
    };
    for at in 0..der.len() {
        parse(&der[..at]);
        for value in [0, 1, 0x7f, 0x80, 0xff, der[at] ^ 1, der[at] ^ 0x20] {
            let mut changed = der.clone();
            changed[at] = value;
            parse(&changed);
        }
    }
    assert!(errors > der.len(), "{errors} errors");
    assert_eq!(PeerCertificate::parse(&der).expect("valid"), expected);
    let trailing = [&der[..], &[0; 16]].concat();
    PeerCertificate::parse(&trailing).expect_err("more than a certificate");
}

#[tokio::test]
async fn ca_bundles_tolerate_boms_line_endings_and_concatenation() {
    let (authority, other) = (Authority::new(), Authority::named("other"));
    let replica = CertificateRecorder::default();
    let address = serve(PingerReplicaServer::new(replica.clone()), &authority).await;
    let (own, others) = (authority.pem(), other.pem());
    let files = [
        format!("\u{feff}{own}{others}"),
        format!("  {}", (own.clone() + &others).replace('\n', "\r\n  ")),
        format!("{}{own}", others.trim_end()),
        format!("{others}\u{feff}{own}"),
    ];
    for file in files {
        let (certificate, key) = authority.issue_pem(&["client"]);
        let credentials = Credentials::from_pem(certificate, key, &file).expect("valid");
        let seen = seen(&replica, Transport::Grpc, address, credentials).await;
        seen.unwrap_or_else(|status| panic!("{status}\n{file}"));
    }
}

/// Returns `pem` with each way to comment it out.
fn commented_out(pem: &str) -> [String; 6] {
    let each_line = |prefix| String::from_iter(pem.lines().map(|line| format!("{prefix}{line}\n")));
    [
        format!("#{pem}"),
        format!("\u{feff} \t# {pem}"),
        each_line("# "),
        each_line("#").replace('\n', "\r"),
        format!("# retired: {pem:?}\n"),
        format!("\\n# {}\n", pem.replace('\n', r"\n")),
    ]
}

#[tokio::test]
async fn ca_that_is_commented_out_is_not_trusted() {
    let current = Authority::new();
    let retired = Authority::named("retired");
    let replica = CertificateRecorder::default();
    let current_server = serve(PingerReplicaServer::new(replica.clone()), &current).await;
    let retired_server = serve(PingerReplicaServer::new(replica.clone()), &retired).await;

    for comment in commented_out(&retired.pem()) {
        for file in [comment.clone() + &current.pem(), current.pem() + &comment] {
            let call = async |authority: &Authority, server| {
                let (certificate, key) = authority.issue_pem(&["client"]);
                let credentials = Credentials::from_pem(certificate, key, &file).expect(&file);
                seen(&replica, Transport::Grpc, server, credentials).await
            };

            call(&current, current_server).await.expect(&file);
            let status = call(&retired, retired_server).await.expect_err(&file);
            assert!(status.message().contains("trusted CA"), "{status}");
        }
    }
}

#[test]
fn certificate_and_key_that_are_commented_out_are_skipped() {
    let authority = Authority::new();
    let (retired_certificate, retired_key) = authority.issue_pem(&["retired"]);
    let (certificate, key) = authority.issue_pem(&["localhost"]);
    let expected = CertificateDer::from_pem_slice(certificate.as_bytes()).expect("valid");

    let comments = commented_out(&retired_certificate).into_iter();
    for (first, second) in comments.zip(commented_out(&retired_key)) {
        let text = [first, second, certificate.clone(), key.clone()].concat();
        let file = [b"# Bj\xf8rn\n", text.as_bytes()].concat();

        let credentials = Credentials::from_pem(&file, &file, authority.pem()).expect(&text);
        assert_eq!(credentials.certificate().expect("one").der(), &expected);
    }
}

#[test]
fn ca_behind_another_kind_of_comment_is_refused() {
    let current = Authority::new().pem();
    let retired = Authority::named("retired").pem();
    for file in [
        format!("{current}// {retired}"),
        format!("{current};{retired}"),
        format!("{current}// retired: {retired}"),
        format!("{current}old # retired {retired}"),
        format!("{current}/* {retired} */"),
        format!("{current}<!-- {retired} -->"),
        format!("{current}# {retired}").replace('\n', " "),
    ] {
        let built = Credentials::builder().authorities(&file).build();
        let error = built.expect_err(&file).to_string();
        assert!(error.contains("start the line with `#`"), "{error}");
    }
}

#[test]
fn comment_sign_does_not_reach_a_later_line_or_section() {
    let ca = Authority::new().pem();

    // Base64 can contain two slashes.
    let other = "-----BEGIN OTHER----- AA// -----END OTHER-----";
    for file in [format!("// Root CA\n{ca}"), format!("{other} {ca}")] {
        let built = Credentials::builder().authorities(&file).build();
        built.expect(&file);
    }
}

#[test]
fn comment_that_hides_all_sections_is_named_as_the_cause() {
    let file = format!("# Root CA\n{}", Authority::new().pem());
    for line_break in [r"\n", " "] {
        let line = file.replace('\n', line_break);
        let built = Credentials::builder().authorities(&line).build();
        let error = built.expect_err(&line).to_string();
        assert!(error.contains("starts with `#`"), "{error}");
    }
}

#[test]
fn comments_do_not_make_a_key_look_encrypted() {
    let (certificate, key) = Authority::new().issue_pem(&["localhost"]);
    for comment in [
        "# UNENCRYPTED",
        "# was ENCRYPTED",
        "# Proc-Type: 4,ENCRYPTED",
    ] {
        let file = format!("{comment}\n{key}{comment}\n");
        let builder = Credentials::builder().certificate(&certificate, file);
        builder.build().expect(comment);
    }
}

#[test]
fn files_that_cannot_be_used_are_refused_with_the_cause() {
    let authority = Authority::new();
    let (own, key) = authority.issue_pem(&["localhost"]);
    let root_first = authority.pem() + &own;
    let encrypted = key.replace("PRIVATE KEY", "ENCRYPTED PRIVATE KEY");
    let with_header = key.replacen("KEY-----", "KEY-----\nProc-Type: 4,ENCRYPTED\n", 1);
    let wide: Vec<u8> = own.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let wide = [vec![0xff, 0xfe], wide].concat();
    let trusted = own.replace(" CERTIFICATE", " TRUSTED CERTIFICATE");
    for (certificate, key, cause) in [
        (root_first.as_bytes(), &key, "number 2 in its file"),
        (own.as_bytes(), &encrypted, "it is encrypted"),
        (own.as_bytes(), &with_header, "it is encrypted"),
        (own.as_bytes(), &own, "it has no section PRIVATE KEY"),
        (&wide, &key, "it is in UTF-16"),
        (trusted.as_bytes(), &key, "a section TRUSTED CERTIFICATE"),
    ] {
        let built = Credentials::builder().certificate(certificate, key).build();
        let error = built.expect_err(cause).to_string();
        assert!(error.contains(cause), "{error}");
    }
}

#[tokio::test]
async fn ca_certificate_used_as_a_server_certificate_is_rejected() {
    let mut params = CertificateParams::new(["localhost".to_owned()]).expect("a name");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let key = KeyPair::generate().expect("a key");
    let own = params.self_signed(&key).expect("a certificate").pem();
    let credentials = Credentials::builder().certificate(&own, key.serialize_pem());
    let server = Server::new(PingerReplicaServer::new(CertificateRecorder::default()));
    let server = server.tls(credentials.build().expect("valid"));
    let bound = server.expect("a certificate").bind("127.0.0.1:0").await;
    let bound = bound.expect("a free port");
    let address = bound.address();
    tokio::spawn(bound.serve());
    let client = Credentials::builder().authorities(&own).build();
    let (unused, client) = (CertificateRecorder::default(), client.expect("valid"));
    let seen = seen(&unused, Transport::Grpc, address, client).await;
    let status = seen.expect_err("it is refused");
    assert!(status.message().contains("CA:TRUE"), "{status}");
}

#[test]
fn pem_is_read_with_any_line_separator() {
    let authority = Authority::new();
    let (own, key) = authority.issue_pem(&["localhost"]);
    let expected = CertificateDer::from_pem_slice(own.as_bytes()).expect("valid");
    for separator in ["\r", "\r\n", " ", "", "\n\n\t", r"\n", r"\r\n"] {
        let [own, key, ca] = [&own, &key, &authority.pem()].map(|pem| pem.replace('\n', separator));
        let credentials = Credentials::from_pem(own, key, ca).expect(separator);
        assert_eq!(credentials.certificate().expect("one").der(), &expected);
    }
}
