//! A member that has every kind of service behind one guard, and its caller.

use std::future::ready;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use gorums_openraft::Encoding;
use gorums_runtime::interceptors::AllowedPeers;
use gorums_runtime::server::{Groups, Health};
use gorums_runtime::testing::{Link, Socket};
use gorums_runtime::tonic::Status;
use gorums_runtime::tonic::metadata::MetadataMap;
use gorums_runtime::{
    Context, Credentials, Manager, ManagerBuilder, NodeId, Server, System, SystemBuilder, Transport,
};
use gorums_store::{Owner, RunningMember, Store};
use rcgen::{CertificateParams, KeyPair, PublicKeyData, SanType, date_time_ymd};
use tempfile::TempDir;
use tests::authority::Authority;
use tests::guard::{Admit, AdmitClient, Check, Intercept};
use tests::numbered_replica::Cluster;
use tests::recorder::Recorder;
use tokio::sync::mpsc;
use tokio_stream::wrappers::UnboundedReceiverStream;

pub(crate) const SERVER: NodeId = NodeId::new(1);
const CALLER: NodeId = NodeId::new(2);

const ADDRESS: &str = "240.0.0.1:1";
const CLUSTER: &str = "guards";

/// The Raft group of the member.
pub(crate) const GROUP: u64 = 7;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Guard {
    Admit,
    Intercept,
    AdmitClient,
    AllowedPeers,
    MutualTls,
    NodeKeys,
}

/// The credentials for a guard that uses TLS.
struct Tls {
    caller: Credentials,
    server: Credentials,
    /// The server's credentials once it no longer trusts the caller.
    revoking: Credentials,
}

impl Tls {
    fn with_authorities() -> Self {
        let servers = Authority::named("servers");
        let callers = Authority::named("callers");
        let names = ["gorums://node/1", "240.0.0.1"];
        Self {
            caller: callers.credentials_trusting(&["gorums://node/2"], &[&servers]),
            server: servers.credentials_trusting(&names, &[&servers, &callers]),
            revoking: servers.credentials(&names),
        }
    }

    fn with_keys() -> Self {
        let server = NodeKey::new(SERVER, 4000);
        let caller = NodeKey::new(CALLER, 4000);
        Self {
            caller: caller.trusting(&[&server]),
            server: server.trusting(&[&server, &caller]),
            revoking: server.trusting(&[&server]),
        }
    }
}

/// A node's key, and its self-signed certificate.
pub(crate) struct NodeKey {
    id: NodeId,
    key: KeyPair,
    certificate: String,
}

impl NodeKey {
    /// Creates a key whose certificate expires at the start of the year `expiry`.
    pub(crate) fn new(id: NodeId, expiry: i32) -> Self {
        let uri = format!("gorums://node/{id}").try_into().unwrap();
        let mut params = CertificateParams::default();
        params.subject_alt_names.push(SanType::URI(uri));
        params.not_after = date_time_ymd(expiry, 1, 1);

        let key = KeyPair::generate().unwrap();
        let certificate = params.self_signed(&key).unwrap().pem();
        Self {
            id,
            key,
            certificate,
        }
    }

    pub(crate) fn trusting(&self, nodes: &[&Self]) -> Credentials {
        let entry = |node: &&Self| (node.id, node.key.subject_public_key_info());
        let builder = Credentials::builder()
            .certificate(&self.certificate, self.key.serialize_pem())
            .node_keys(nodes.iter().map(entry));
        builder.build().unwrap()
    }
}

pub(crate) struct Host {
    guard: Guard,
    pub(crate) transport: Transport,
    system: System,
    /// Passes connections to the member.
    connect: mpsc::UnboundedSender<io::Result<Socket>>,
    tls: Option<Tls>,
    is_revoked: Arc<AtomicBool>,
    /// The events of the numbered service, at the server and at clients.
    pub(crate) cluster: Cluster,
    /// The caller's manager that keeps a stream of messages open.
    pub(crate) sender: Option<Manager>,
    _member: RunningMember,
    _directory: TempDir,
}

impl Host {
    /// Starts the member. The caller is a member too, and passes the guard.
    pub(crate) async fn start(guard: Guard, transport: Transport) -> Self {
        let tls = match guard {
            Guard::MutualTls => Some(Tls::with_authorities()),
            Guard::NodeKeys => Some(Tls::with_keys()),
            _ => None,
        };
        let (connect, incoming) = mpsc::unbounded_channel();
        let credentials = tls.as_ref().map(|tls| tls.server.clone());
        let builder = System::builder(SERVER, [(SERVER, ADDRESS)]).cluster(CLUSTER);
        // The caller does not listen.
        let refuse = |_| ready(Err::<Socket, _>(io::ErrorKind::ConnectionRefused.into()));
        let builder = builder.manager(|manager| manager.connector(refuse));
        let builder = credentials.into_iter().fold(builder, SystemBuilder::tls);
        let system = builder
            .accept(UnboundedReceiverStream::new(incoming))
            .await
            .unwrap();

        let groups = Groups::new();
        let cluster = Cluster::start(0);
        let router = openraft_kv::services(&groups)
            .add_replica(cluster.service(1))
            .add_replica(system.status_service())
            .add_unguarded_service(Recorder::default());

        let is_revoked = Arc::new(AtomicBool::new(false));
        let check = refusing_if(Arc::clone(&is_revoked));
        let server = Server::new(router).health(&Health::new()).reflection([]);
        let server = match guard {
            Guard::Admit => server.intercept(Admit(check)),
            Guard::Intercept => server.intercept(Intercept(check)),
            Guard::AdmitClient => server.intercept(AdmitClient(check)),
            Guard::AllowedPeers => server.intercept(AllowedPeers::members()),
            Guard::MutualTls | Guard::NodeKeys => server,
        };

        let directory = TempDir::new().unwrap();
        let member = open_store(&directory).serve(&system, server).unwrap();
        member.ready().await.unwrap();
        groups.insert(
            GROUP,
            openraft_kv::found(&system, GROUP, Encoding::MessagePack)
                .await
                .unwrap(),
        );
        system.add_member(CALLER, "240.0.0.2:1").unwrap();

        Self {
            guard,
            transport,
            system,
            connect,
            tls,
            is_revoked,
            cluster,
            sender: None,
            _member: member,
            _directory: directory,
        }
    }

    pub(crate) fn system(&self) -> System {
        self.system.clone()
    }

    /// Makes the guard refuse the caller.
    pub(crate) fn revoke(&self) {
        match (&self.tls, self.guard) {
            (Some(tls), _) => self
                .system()
                .replace_credentials(tls.revoking.clone())
                .unwrap(),
            (None, Guard::AllowedPeers) => self.remove_caller_from_members(),
            (None, _) => self.is_revoked.store(true, Ordering::SeqCst),
        }
    }

    pub(crate) fn remove_caller_from_members(&self) {
        self.system().remove_member(CALLER).unwrap();
    }

    /// Returns a builder for the caller as a client, which claims no id.
    pub(crate) fn client(&self) -> ManagerBuilder {
        let connect = self.connect.clone();
        let builder = Manager::builder()
            .node(SERVER, ADDRESS)
            .connector(move |_| {
                let (client, server) = Link::new().connect();
                connect.send(Ok(server)).unwrap();
                ready(Ok(client))
            });

        let builder = builder.cluster(CLUSTER).transport(self.transport);
        match &self.tls {
            Some(tls) => builder.tls(tls.caller.clone()),
            None => builder,
        }
    }

    /// Returns a builder for the caller as a member.
    pub(crate) fn member(&self) -> ManagerBuilder {
        let mut claim = MetadataMap::new();
        claim.insert("gorums-node-id", CALLER.get().into());
        self.client().metadata(claim)
    }
}

fn refusing_if(is_revoked: Arc<AtomicBool>) -> impl Check {
    move |_: &Context| {
        if is_revoked.load(Ordering::SeqCst) {
            return Err(Status::permission_denied("revoked"));
        }
        Ok(())
    }
}

fn open_store(directory: &TempDir) -> Store {
    let owner = Owner {
        system: "guards",
        member: SERVER.get(),
        founders: Vec::new(),
        replacement: "replace it",
    };
    Store::open(directory.path().join("1.redb"), owner).unwrap()
}
