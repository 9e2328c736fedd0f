//! Nodes that prove their ids to a manager, node keys, untrusted addresses, and limits by identity.

use std::future::{pending, ready};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures::channel::mpsc;
use futures::future::join_all;
use gorums_runtime::errors::{CredentialsError, NodeError, TlsError};
use gorums_runtime::interceptors::{AnyMessage, Next, ServerCall, ServerInterceptor};
use gorums_runtime::testing::{self, Link};
use gorums_runtime::{
    CallOptions, Context, Credentials, CredentialsBuilder, Manager, ManagerBuilder, NodeId,
    RotatingCredentials, Server, System, SystemBuilder, Transport,
};
use rcgen::{CertificateParams, KeyPair, PKCS_ED25519, PublicKeyData, SanType};
use tests::authority::Authority;
use tests::generated::disk::Job;
use tests::generated::disk::disk_gorums::{
    DiskConfiguration, DiskNode, DiskReplica, DiskReplicaServer,
};
use tests::{SECOND, on_both};
use tokio::time::sleep;
use tonic::{Code, Status};

const JOB: Job = Job {
    disk_ms: 0,
    wait_ms: 0,
};

/// A replica that answers with its own id in `disk_ms`, and that of its caller in `wait_ms`.
#[derive(Clone, Default)]
struct Introducing {
    id: u32,
    running: Arc<AtomicUsize>,
    max_running: Arc<AtomicUsize>,
}

impl DiskReplica for Introducing {
    async fn write(&self, ctx: &Context, _: Job) -> Result<Job, Status> {
        let certified = || ctx.peer_certificates()?.first()?.node_id();
        let caller = ctx.peer().or_else(certified);
        Ok(Job {
            disk_ms: self.id,
            wait_ms: caller.map_or(0, NodeId::get),
        })
    }

    /// Takes a second.
    async fn poll(&self, ctx: &Context, job: Job) -> Result<Job, Status> {
        let running = self.running.fetch_add(1, Ordering::Relaxed) + 1;
        self.max_running.fetch_max(running, Ordering::Relaxed);
        sleep(SECOND).await;
        self.running.fetch_sub(1, Ordering::Relaxed);
        self.write(ctx, job).await
    }

    async fn read(&self, _: &Context, _: Job) -> Result<Job, Status> {
        pending().await
    }

    async fn note(&self, _: &Context, _: Job) {}

    async fn get(&self, _: &Context, job: Job) -> Result<Job, Status> {
        Ok(job)
    }
}

fn server(id: u32) -> Server {
    Server::new(DiskReplicaServer::new(Introducing {
        id,
        ..Introducing::default()
    }))
}

/// Serves `server` in memory. Returns the builder of a manager for which every address leads to it.
fn serve(transport: Transport, server: Server) -> ManagerBuilder {
    let (listener, incoming) = mpsc::unbounded::<io::Result<_>>();
    tokio::spawn(server.serve_connections(incoming, pending()));
    Manager::builder()
        .transport(transport)
        .default_timeout(100 * SECOND)
        .resolver(|_| ready(Ok(vec![SocketAddr::from(([10, 0, 0, 1], 1))])))
        .connector(move |_| {
            let (client, server) = Link::new().connect();
            let accepted = listener.unbounded_send(Ok(server));
            ready(accepted.map(|()| client).map_err(io::Error::other))
        })
}

async fn node(builder: ManagerBuilder, id: u32) -> DiskNode {
    let manager = builder
        .node(NodeId::new(id), "host:1")
        .connect_lazy()
        .await
        .unwrap();
    DiskNode::new(manager.node(NodeId::new(id)).unwrap())
}

/// The keys of the nodes from 1 on.
struct Keys(Vec<KeyPair>);

impl Keys {
    fn new(n: usize) -> Self {
        Self(Vec::from_iter(
            (0..n).map(|_| KeyPair::generate_for(&PKCS_ED25519).unwrap()),
        ))
    }

    fn key(&self, id: u32) -> &KeyPair {
        &self.0[id as usize - 1]
    }

    fn listing(&self, ids: impl IntoIterator<Item = u32>) -> CredentialsBuilder {
        let key = |id| (NodeId::new(id), self.key(id).subject_public_key_info());
        Credentials::builder().node_keys(ids.into_iter().map(key))
    }

    /// Returns the credentials of node `own`, with the `listed` keys.
    fn credentials(&self, own: u32, listed: impl IntoIterator<Item = u32>) -> Credentials {
        self.presenting(own, self.listing(listed))
    }

    fn presenting(&self, own: u32, builder: CredentialsBuilder) -> Credentials {
        self.claiming(own, &format!("gorums://node/{own}"), builder)
            .unwrap()
    }

    fn claiming(
        &self,
        own: u32,
        uri: &str,
        builder: CredentialsBuilder,
    ) -> Result<Credentials, CredentialsError> {
        let mut params = CertificateParams::new(["host".to_owned()]).unwrap();
        params
            .subject_alt_names
            .push(SanType::URI(uri.try_into().unwrap()));
        let certificate = params.self_signed(self.key(own)).unwrap();
        builder
            .certificate(certificate.pem(), self.key(own).serialize_pem())
            .build()
    }
}

#[tokio::test(start_paused = true)]
async fn copied_address_fails_the_copier_and_not_its_owner() {
    on_both(async |transport| {
        let (authority, keys) = (Authority::new(), Keys::new(2));
        let by_name = [
            authority
                .presenting(&["v2.test", "gorums://node/2"])
                .build()
                .unwrap(),
            authority.trusting().build().unwrap(),
        ];
        let by_key = [
            keys.presenting(2, Credentials::builder()),
            keys.listing(1..=2).build().unwrap(),
        ];
        let copied = [1, 2, 3].map(|id| (NodeId::new(id), keys.key(2).subject_public_key_info()));
        let by_copied_key = [
            by_key[0].clone(),
            Credentials::builder().node_keys(copied).build().unwrap(),
        ];
        for [own, trust] in [by_name, by_key, by_copied_key] {
            let builder = serve(transport, server(2).tls(own).unwrap());
            let manager = builder.tls(trust).connect_lazy().await.unwrap();
            let nodes = [
                (1, "v2.test.:4002"),
                (2, "v2.test:4002"),
                (3, "v2.test:4002"),
            ];
            manager
                .set_untrusted_nodes(nodes.map(|(id, it)| (NodeId::new(id), it)))
                .unwrap();
            let disk = DiskConfiguration::new(manager.configuration());
            for _ in 0..5 {
                let replies = disk
                    .write(JOB)
                    .threshold(1)
                    .grace(|_| SECOND)
                    .await
                    .unwrap();
                assert_eq!(Vec::from_iter(replies.node_ids()), [NodeId::new(2)]);
            }
            let error = disk
                .node(NodeId::new(1))
                .unwrap()
                .write(JOB)
                .await
                .unwrap_err();
            assert!(
                matches!(error.tls(), Some(TlsError::WrongNode { .. })),
                "{error}"
            );
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn without_proof_a_server_counts_once_and_for_the_node_that_verify_accepts() {
    on_both(async |transport| {
        let manager = serve(transport, server(2)).connect_lazy().await.unwrap();
        manager
            .set_untrusted_nodes([1, 2].map(|id| (NodeId::new(id), "host:1")))
            .unwrap();
        let disk = DiskConfiguration::new(manager.configuration());
        let is_own = async |node: NodeId, reply: &Job| match reply.disk_ms == node.get() {
            true => Ok(()),
            false => Err(Status::data_loss("another node has signed this")),
        };
        for _ in 0..5 {
            let decided = disk.write(JOB).verify(is_own).first().with_node_ids().await;
            assert_eq!(decided.unwrap().node_ids, [NodeId::new(2)]);
            let each = disk.each(async |node| node.write(JOB).await).all().await;
            let verified = disk.write(JOB).verify(async |_, _| Ok(())).all().await;
            let refusing = disk.each(async |node| {
                node.write(JOB).await?;
                Err::<(), _>(Status::not_found("missing"))
            });
            let error = refusing.first().await.unwrap_err();
            let missing = error
                .errors()
                .iter()
                .filter(|it| it.code() == Code::NotFound);
            assert_eq!(missing.count(), 1, "{error}");
            for error in [each.unwrap_err(), verified.unwrap_err()] {
                assert!(error.to_string().contains("counts once"), "{error}");
            }
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn steps_count_for_the_server_that_answered_them() {
    on_both(async |transport| {
        let manager = serve(transport, server(2)).connect_lazy().await.unwrap();
        let nodes = |second| [(NodeId::new(1), "host:1"), (NodeId::new(2), second)];
        manager.set_untrusted_nodes(nodes("host:1")).unwrap();
        let call = DiskConfiguration::new(manager.configuration()).each(async |node| {
            let reply = node.write(JOB).await;
            sleep(SECOND).await;
            reply
        });
        let call = call.all().start();
        sleep(SECOND / 2).await;
        manager.set_untrusted_nodes(nodes("moved")).unwrap();
        let error = call.await.unwrap_err();
        assert!(error.to_string().contains("counts once"), "{error}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn bad_untrusted_address_is_one_node_that_is_down() {
    on_both(async |transport| {
        let manager = serve(transport, server(1)).connect_lazy().await.unwrap();
        let long = format!("{}:1", "x".repeat(1 << 20));
        for bad in [
            "",
            "unix:/run/other.sock",
            "a b",
            "http://host:1",
            "host:0",
            "\u{1b}[2J",
            &long,
        ] {
            let nodes = [
                (NodeId::new(1), "host:1"),
                (NodeId::new(2), bad),
                (NodeId::new(3), bad),
            ];
            manager.set_untrusted_nodes(nodes).unwrap();
            let disk = DiskConfiguration::new(manager.configuration());
            disk.write(JOB).first().await.unwrap();
            let error = disk
                .node(NodeId::new(2))
                .unwrap()
                .write(JOB)
                .await
                .unwrap_err();
            let text = error.to_string();
            assert_eq!(
                (error.code(), error.may_be_handled()),
                (Code::Unavailable, false)
            );
            assert!(
                text.contains("is not usable") && text.len() < 1000,
                "{text}"
            );
            manager.add_node(NodeId::new(4), "other:1").unwrap();
        }
        manager
            .set_untrusted_nodes([(NodeId::new(1), "a:1"), (NodeId::new(1), "b:1")])
            .unwrap_err();
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn certificate_proves_only_an_id_for_which_its_key_is_listed() {
    on_both(async |transport| {
        let keys = Keys::new(301);
        let builder = serve(
            transport,
            server(2).tls(keys.credentials(2, 1..=300)).unwrap(),
        );
        let call = async |credentials| {
            node(builder.clone().tls(credentials), 2)
                .await
                .write(JOB)
                .await
        };
        assert_eq!(
            call(keys.credentials(300, 1..=300)).await.unwrap().wait_ms,
            300
        );

        let tls = |result: Result<Job, NodeError>| result.unwrap_err().tls().cloned().unwrap();
        assert_eq!(
            tls(call(keys.credentials(3, [1, 3])).await),
            TlsError::UnknownKey
        );
        let refused = tls(call(keys.credentials(301, 1..=301)).await).to_string();
        assert!(
            refused.contains("add this process's public key"),
            "{refused}"
        );
        let impostor = keys.claiming(3, "gorums://node/1", keys.listing(1..=3));
        assert!(matches!(
            tls(call(impostor.unwrap()).await),
            TlsError::ClientCertificateRefused { .. }
        ));
        let nameless = keys.claiming(3, "other://name", keys.listing(1..=3));
        assert!(matches!(nameless, Err(CredentialsError::NoNodeId)));
        let anonymous = keys.listing([2]).build().unwrap();
        assert_eq!(
            tls(call(anonymous).await),
            TlsError::ClientCertificateRequired
        );

        // Each format works, and neither a malformed key nor a copied one does harm.
        let key = keys.key(2);
        let pem = key.public_key_pem();
        let retired = keys.key(1).public_key_pem();
        let edited = [
            format!("# {retired:?}\n{pem}"),
            format!("\u{feff}{pem}"),
            format!("  {}", pem.replace('\n', "\n  ")),
            pem.replace('\n', r"\n"),
            pem.replace('\n', r"\r\n"),
            pem.replace('\n', " "),
            key.serialize_pem() + &pem,
        ];
        let plain = [pem.as_bytes(), key.public_key_raw()];
        for format in edited.iter().map(String::as_bytes).chain(plain) {
            let listed = [(1, format), (2, format), (3, b"malformed")];
            let listed =
                Credentials::builder().node_keys(listed.map(|(id, it)| (NodeId::new(id), it)));
            call(keys.presenting(3, listed)).await.unwrap();
        }
        let both = keys
            .listing([1])
            .authorities(Authority::new().pem())
            .build();
        assert!(matches!(both, Err(CredentialsError::AuthoritiesAndKeys)));
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn replacing_the_keys_closes_only_the_connections_of_those_that_left() {
    on_both(async |transport| {
        for is_replaced_at_server in [true, false] {
            let keys = Keys::new(3);
            // A node that leaves too has copied the keys of those that stay.
            let copied = [1, 3].map(|id| (NodeId::new(4), keys.key(id).subject_public_key_info()));
            let listed = keys.listing(1..=3).node_keys(copied);
            let [at_server, leaving, staying] =
                [1, 2, 3].map(|id| RotatingCredentials::new(keys.presenting(id, listed.clone())));
            let builder = serve(transport, server(1).tls(at_server.clone()).unwrap());
            let left = node(builder.clone().tls(leaving.clone()), 1).await;
            let stayed = node(builder.tls(staying.clone()), 1).await;
            let (cut, kept) = (left.read(JOB).start(), stayed.poll(JOB).start());
            sleep(SECOND / 2).await;
            staying.replace(keys.credentials(3, [1, 3])).unwrap();
            match is_replaced_at_server {
                true => at_server.replace(keys.credentials(1, [1, 3])).unwrap(),
                false => leaving.replace(keys.credentials(2, [2, 3])).unwrap(),
            }
            kept.await.unwrap();
            assert!(cut.is_done());
            assert_eq!(cut.await.unwrap_err().code(), Code::Unavailable);
            left.write(JOB).await.unwrap_err();
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn key_is_removed_whatever_the_dates_of_the_own_certificate() {
    for years in [[2000, 2001], [3000, 3001]] {
        let keys = Keys::new(2);
        let mut params = CertificateParams::default();
        params.subject_alt_names = vec![SanType::URI("gorums://node/1".try_into().unwrap())];
        [params.not_before, params.not_after] = years.map(|it| rcgen::date_time_ymd(it, 1, 1));
        let certificate = params.self_signed(keys.key(1)).unwrap().pem();
        let listing = |last| {
            let builder = keys.listing(1..=last);
            let builder = builder.certificate(&certificate, keys.key(1).serialize_pem());
            builder.build().unwrap()
        };
        let own = RotatingCredentials::new(listing(2));
        let builder = serve(Transport::NodeStream, server(1).tls(own.clone()).unwrap());
        let leaving = node(builder.tls(keys.credentials(2, [1])), 1).await;
        leaving.write(JOB).await.unwrap();
        own.replace(listing(1)).unwrap();
        leaving.write(JOB).await.unwrap_err();

        let member = System::builder(1, [(1, "host:1")]).tls(listing(2));
        let member = member.accept(futures::stream::pending::<io::Result<testing::Socket>>());
        member
            .await
            .unwrap()
            .replace_credentials(listing(1))
            .unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn members_of_a_system_prove_their_ids_by_key() {
    on_both(async |transport| {
        let keys = Arc::new(Keys::new(3));
        let own = Arc::clone(&keys);
        let configure = move |id: NodeId, builder: SystemBuilder| {
            builder
                .manager(|it| it.transport(transport))
                .tls(own.credentials(id.get(), 1..=3))
        };
        let systems = testing::systems_with(3, configure, |system| server(system.id().get()));
        let systems = systems.await.unwrap();
        systems.connected().await;
        let [first, _, third] = [1, 2, 3].map(|id| systems.system(NodeId::new(id)));
        let disk = DiskConfiguration::new(third.configuration());
        let replies = disk.write(JOB).all().await.unwrap();
        assert!(replies.messages().all(|it| it.wait_ms == 3), "{replies:?}");

        first
            .replace_credentials(keys.credentials(2, 1..=3))
            .unwrap_err();
        first
            .replace_credentials(keys.credentials(1, 1..=2))
            .unwrap();
        sleep(SECOND).await;
        let error = disk.write(JOB).all().await.unwrap_err();
        assert_eq!(error.errors()[0].node_id(), NodeId::new(1));
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn one_identity_cannot_take_all_connections() {
    on_both(async |transport| {
        let authority = Authority::new();
        let limited = server(1).tls(authority.credentials(&["host"])).unwrap();
        let builder = serve(
            transport,
            limited.max_connections(4).max_connections_per_identity(2),
        );
        // Different certificates for one id, or one certificate without an id.
        let shared = authority.credentials(&["shared"]);
        for credentials in
            [&|| authority.member(2) as _, &|| shared.clone()] as [&dyn Fn() -> Credentials; 2]
        {
            let (mut held, mut admitted) = (Vec::new(), 0);
            for _ in 0..8 {
                held.push(node(builder.clone().tls(credentials()), 1).await);
                admitted += usize::from(held.last().unwrap().write(JOB).await.is_ok());
            }
            assert_eq!(admitted, 2);
            let honest = node(builder.clone().tls(authority.member(3)), 1).await;
            honest.write(JOB).await.unwrap();
            drop((held, honest));
            sleep(30 * SECOND).await;
            node(builder.clone().tls(credentials()), 1)
                .await
                .write(JOB)
                .await
                .unwrap();
            sleep(30 * SECOND).await;
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn copiers_of_an_address_do_not_use_up_the_connections_of_a_client() {
    on_both(async |transport| {
        let keys = Keys::new(21);
        let server = server(20).max_connections_per_identity(2);
        let builder = serve(transport, server.tls(keys.credentials(20, 1..=21)).unwrap());
        let manager = builder
            .tls(keys.credentials(21, 1..=21))
            .connect_lazy()
            .await
            .unwrap();
        manager
            .set_untrusted_nodes((1..=20).map(|id| (NodeId::new(id), "host:1")))
            .unwrap();
        let disk = DiskConfiguration::new(manager.configuration());
        assert_eq!(disk.write(JOB).first().await.unwrap().disk_ms, 20);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn waiting_one_way_message_outlasts_its_timeout_but_not_its_key() {
    for is_revoked in [false, true] {
        let (keys, decoded) = (Keys::new(2), Decoded::default());
        let credentials = RotatingCredentials::new(keys.credentials(1, 1..=2));
        let server = server(1)
            .intercept(decoded.clone())
            .max_handlers_per_identity(1);
        let builder = serve(
            Transport::NodeStream,
            server.tls(credentials.clone()).unwrap(),
        );
        let node = node(builder.tls(keys.credentials(2, [1])), 1).await;
        let _busy = node.poll(JOB).with_lane("other").start();
        sleep(SECOND / 10).await;
        let brief = node.with_options(CallOptions::replace().with_timeout(SECOND / 10));
        brief.note(JOB).await.unwrap();
        sleep(SECOND / 2).await;
        if is_revoked {
            credentials.replace(keys.credentials(1, [1])).unwrap();
        }
        sleep(SECOND).await;
        assert_eq!(
            decoded.0.load(Ordering::Relaxed),
            if is_revoked { 1 } else { 2 }
        );
    }
}

/// An interceptor that counts the decoded requests.
#[derive(Clone, Default)]
struct Decoded(Arc<AtomicUsize>);

impl ServerInterceptor for Decoded {
    fn admit_client(&self, _: &Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        self.0
            .fetch_add(call.request().is_some().into(), Ordering::Relaxed);
        next.run(call).await
    }
}

#[tokio::test(start_paused = true)]
async fn handlers_of_one_identity_are_limited_across_its_lanes() {
    on_both(async |transport| {
        let (keys, replica) = (Keys::new(3), Introducing::default());
        let server = Server::new(DiskReplicaServer::new(replica.clone()));
        let decoded = Decoded::default();
        let server = server
            .intercept(decoded.clone())
            .max_handlers_per_identity(8);
        let builder = serve(transport, server.tls(keys.credentials(1, 1..=3)).unwrap());
        let greedy = node(builder.clone().tls(keys.credentials(2, [1])), 1).await;
        let lanes = ["a", "b", "c", "d"]
            .map(|it| greedy.with_options(CallOptions::replace().with_lane(it)));
        let calls = Vec::from_iter(lanes.iter().cycle().take(64).map(|it| it.poll(JOB).start()));
        sleep(SECOND / 2).await;
        assert_eq!(decoded.0.load(Ordering::Relaxed), 8);
        let honest = node(builder.tls(keys.credentials(3, [1])), 1).await;
        honest.write(JOB).with_timeout(SECOND / 10).await.unwrap();
        assert!(join_all(calls).await.iter().all(Result::is_ok));
        assert_eq!(replica.max_running.load(Ordering::Relaxed), 8);
    })
    .await;
}
