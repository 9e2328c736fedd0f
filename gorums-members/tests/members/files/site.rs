//! The machines of a cluster, with real files and sockets.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use futures::future::join_all;
use gorums_faults::Failure;
use gorums_members::{
    ChangeError, Member, Operator, Operators, RestoreError, RestoreOptions, Restored, Tables, View,
};
use gorums_runtime::{Credentials, Manager, ManagerBuilder, System};
use gorums_store::{Owner, Peer, RunningMember, Store};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, SanType};
use tempfile::TempDir;

use crate::abd;
use crate::acceptor::Acceptor;
use crate::lab::{ACCEPT_VIEW, KEY};
use crate::proposer::{self, Acceptors};
use crate::proto::acceptors_gorums::AcceptorsReplicaServer;

pub(super) const SYSTEM: &str = "register";
pub(super) const CLUSTER: &str = "files";
pub(super) const TIMEOUT: Duration = Duration::from_secs(20);

pub(super) struct Running {
    pub(super) member: Member,
    pub(super) running: RunningMember,
}

/// The machines of a cluster.
pub(super) struct Site {
    pub(super) dir: TempDir,
    pub(super) peers: Vec<(u32, String)>,
    pub(super) authority: Option<CertifiedIssuer<'static, KeyPair>>,
    pub(super) starts_alone: bool,
    /// Whether the members that start next refuse to accept a view.
    pub(super) abstains: bool,
    /// The address that the members that start next bind, instead of the listed one.
    pub(super) listens_on: Option<String>,
    pub(super) members: BTreeMap<u32, Running>,
}

fn owner(id: u32) -> Owner {
    Owner {
        system: SYSTEM,
        member: id,
        founders: Vec::new(),
        replacement: "run `replace`",
    }
}

pub(super) fn addresses(view: &View) -> Vec<(u32, String)> {
    let members = view.members();
    members
        .map(|(id, address)| (id.get(), address.to_owned()))
        .collect()
}

impl Site {
    pub(super) fn new(size: u32) -> Self {
        let dir = TempDir::new().unwrap();
        let address = |id| format!("unix:{}/{id}.sock", dir.path().display());
        Self {
            peers: (1..=size).map(|id| (id, address(id))).collect(),
            dir,
            authority: None,
            starts_alone: false,
            abstains: false,
            listens_on: None,
            members: BTreeMap::new(),
        }
    }

    pub(super) fn with_tls(size: u32) -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params
            .distinguished_name
            .push(rcgen::DnType::CommonName, "authority");
        let key = KeyPair::generate().unwrap();

        Self {
            authority: Some(CertifiedIssuer::self_signed(params, key).unwrap()),
            ..Self::new(size)
        }
    }

    /// Starts and founds a cluster that holds the value 1.
    pub(super) async fn founded(size: u32) -> Result<Self, Failure> {
        let mut site = Self::new(size);
        site.start(1..=size).await?;
        site.init().await?;
        site.listed().await;
        abd::write(&site.client().await?, KEY, 1).await?;
        Ok(site)
    }

    pub(super) fn path(&self, id: u32) -> PathBuf {
        self.dir.path().join(format!("{id}.redb"))
    }

    pub(super) fn credentials(&self, name: &str) -> Option<Credentials> {
        let authority = self.authority.as_ref()?;
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::default();
        params.subject_alt_names = vec![
            SanType::URI(name.try_into().unwrap()),
            SanType::DnsName("localhost".try_into().unwrap()),
        ];

        let certificate = params.signed_by(&key, authority).unwrap();
        let builder = Credentials::builder()
            .certificate(certificate.pem(), key.serialize_pem())
            .authorities(authority.pem());
        Some(builder.server_name("localhost").build().unwrap())
    }

    pub(super) async fn start(
        &mut self,
        ids: impl IntoIterator<Item = u32>,
    ) -> Result<(), Failure> {
        for id in ids {
            let store = Store::open(self.path(id), owner(id))?;
            if self.starts_alone {
                store.start_alone();
            }

            let mut builder = System::builder(id, self.peers.clone()).cluster(CLUSTER);
            if let Some(address) = &self.listens_on {
                builder = builder.listen(address);
            }
            let (builder, operators) = match self.credentials(&format!("gorums://node/{id}")) {
                Some(credentials) => (
                    builder.tls(credentials),
                    Operators::with_member_certificates(),
                ),
                None if self.abstains => (
                    builder,
                    Operators::matching(|context| context.method().full_name() != ACCEPT_VIEW),
                ),
                None => (builder, Operators::anyone()),
            };
            let system = builder.bind().await?;

            let mut tables = Tables::load(store.disk())?;
            let acceptor = Acceptor::open(&mut tables)?;
            let member = Member::with_tables(&system, tables, operators)?;
            let services = member.guard(AcceptorsReplicaServer::new(acceptor));
            let running = store.serve(&system, services.add_replica(system.status_service()))?;
            self.members.insert(id, Running { member, running });
        }
        Ok(())
    }

    /// Waits until the running members serve.
    pub(super) async fn listed(&self) {
        for Running { member, running } in self.members.values() {
            member.listed().await;
            running.ready().await.unwrap();
        }
    }

    /// Stops members together, and waits until they have closed their files.
    pub(super) async fn stop(&mut self, ids: impl IntoIterator<Item = u32>) {
        let ids: Vec<u32> = ids.into_iter().collect();
        let members = ids.iter().map(|id| self.members.remove(id).unwrap());
        join_all(members.map(|member| member.running.stop())).await;

        for id in ids {
            self.closed(id).await;
        }
    }

    /// Waits until a member has closed its file and its socket.
    pub(super) async fn closed(&self, id: u32) {
        let deadline = Instant::now() + TIMEOUT;
        let socket = self.path(id).with_extension("sock");
        while Store::open(self.path(id), owner(id)).is_err() || UnixStream::connect(&socket).is_ok()
        {
            assert!(Instant::now() < deadline, "member {id} keeps running");
            tokio::task::yield_now().await;
        }
    }

    pub(super) fn manager(&self) -> ManagerBuilder {
        Manager::builder()
            .nodes(self.peers.clone())
            .cluster(CLUSTER)
            .default_timeout(TIMEOUT)
    }

    pub(super) async fn client(&self) -> Result<Acceptors, Failure> {
        Ok(proposer::connect(self.manager().connect_lazy().await?))
    }

    /// Returns a client whose certificate has the URI `name`.
    pub(super) async fn client_named(&self, name: &str) -> Acceptors {
        let manager = self.manager().tls(self.credentials(name).unwrap());
        proposer::connect(manager.connect_lazy().await.unwrap())
    }

    pub(super) async fn init(&self) -> Result<View, Failure> {
        Ok(Operator::new(self.client().await?).init().await?)
    }

    pub(super) async fn replace(&self, id: u32) -> Result<View, ChangeError> {
        let operator = Operator::new(self.client().await.unwrap());
        operator.replace(id, None).await
    }

    pub(super) async fn read(&self) -> Result<u64, Failure> {
        Ok(abd::read(&self.client().await?, KEY).await?)
    }

    pub(super) fn restore(
        &self,
        ids: &[u32],
        accept_lost_writes: bool,
    ) -> Result<Restored, RestoreError> {
        let peers = self.peers.iter().cloned();
        let options = RestoreOptions {
            peers: peers.map(|(id, address)| Peer { id, address }).collect(),
            accept_lost_writes,
            ..RestoreOptions::default()
        };
        gorums_members::restore(SYSTEM, ids.iter().map(|id| self.path(*id)), &options)
    }

    /// Stops the cluster, and copies all files to new machines.
    pub(super) async fn back_up(&mut self) -> Self {
        let size = self.peers.len() as u32;
        self.stop(1..=size).await;

        let copy = Self::new(size);
        for id in 1..=size {
            fs::copy(self.path(id), copy.path(id)).unwrap();
        }
        copy
    }
}
