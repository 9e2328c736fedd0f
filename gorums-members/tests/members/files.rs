//! Members on real files and sockets: backups, outdated files, and TLS.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use futures::future::join_all;
use gorums_faults::Failure;
use gorums_members::{
    ChangeError, Member, Operator, Operators, RestoreError, RestoreOptions, Restored, View,
};
use gorums_runtime::server::Router;
use gorums_runtime::status::ClusterStatus;
use gorums_runtime::tonic::metadata::MetadataMap;
use gorums_runtime::{Credentials, Manager, ManagerBuilder, System};
use gorums_store::{Disk, Owner, Peer, RunningMember, Store, StoreError};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, SanType};
use tempfile::TempDir;
use tokio::time::timeout;

use crate::abd;
use crate::acceptor::Acceptor;
use crate::lab::{KEY, assert_fails, ids};
use crate::proposer::{self, Acceptors};
use crate::proto::acceptors_gorums::AcceptorsReplicaServer;

const SYSTEM: &str = "register";
const CLUSTER: &str = "files";
const TIMEOUT: Duration = Duration::from_secs(20);

struct Running {
    member: Member,
    running: RunningMember,
}

/// The machines of a cluster.
struct Site {
    dir: TempDir,
    peers: Vec<(u32, String)>,
    authority: Option<CertifiedIssuer<'static, KeyPair>>,
    starts_alone: bool,
    members: BTreeMap<u32, Running>,
}

fn owner(id: u32) -> Owner {
    Owner {
        system: SYSTEM,
        member: id,
        founders: Vec::new(),
        replacement: "run `replace`",
    }
}

fn addresses(view: &View) -> Vec<(u32, String)> {
    let members = view.members();
    members
        .map(|(id, address)| (id.get(), address.to_owned()))
        .collect()
}

impl Site {
    fn new(size: u32) -> Self {
        let dir = TempDir::new().unwrap();
        let address = |id| format!("unix:{}/{id}.sock", dir.path().display());
        Self {
            peers: (1..=size).map(|id| (id, address(id))).collect(),
            dir,
            authority: None,
            starts_alone: false,
            members: BTreeMap::new(),
        }
    }

    /// Starts and founds a cluster that holds the value 1.
    async fn founded(size: u32) -> Result<Self, Failure> {
        let mut site = Self::new(size);
        site.start(1..=size).await?;
        site.init().await?;
        site.listed().await;
        abd::write(&site.client().await?, KEY, 1).await?;
        Ok(site)
    }

    fn path(&self, id: u32) -> PathBuf {
        self.dir.path().join(format!("{id}.redb"))
    }

    fn credentials(&self, name: &str) -> Option<Credentials> {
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

    async fn start(&mut self, ids: impl IntoIterator<Item = u32>) -> Result<(), Failure> {
        for id in ids {
            let store = Store::open(self.path(id), owner(id))?;
            if self.starts_alone {
                store.start_alone();
            }

            let builder = System::builder(id, self.peers.clone()).cluster(CLUSTER);
            let (builder, operators) = match self.credentials(&format!("gorums://node/{id}")) {
                Some(credentials) => (
                    builder.tls(credentials),
                    Operators::with_member_certificates(),
                ),
                None => (builder, Operators::anyone()),
            };
            let system = builder.bind().await?;

            let member = Member::open(&system, store.disk(), operators)?;
            let services = member.guard(AcceptorsReplicaServer::new(Acceptor::open(store.disk())?));
            let running = store.serve(&system, services.add_replica(system.status_service()))?;
            self.members.insert(id, Running { member, running });
        }
        Ok(())
    }

    /// Waits until the running members serve.
    async fn listed(&self) {
        for Running { member, running } in self.members.values() {
            member.listed().await;
            running.ready().await.unwrap();
        }
    }

    /// Stops members together, and waits until they have closed their files.
    async fn stop(&mut self, ids: impl IntoIterator<Item = u32>) {
        let ids: Vec<u32> = ids.into_iter().collect();
        let members = ids.iter().map(|id| self.members.remove(id).unwrap());
        join_all(members.map(|member| member.running.stop())).await;

        let deadline = Instant::now() + TIMEOUT;
        for id in ids {
            while Store::open(self.path(id), owner(id)).is_err() {
                assert!(Instant::now() < deadline, "member {id} keeps its file open");
                tokio::task::yield_now().await;
            }
        }
    }

    fn manager(&self) -> ManagerBuilder {
        Manager::builder()
            .nodes(self.peers.clone())
            .cluster(CLUSTER)
            .default_timeout(TIMEOUT)
    }

    async fn client(&self) -> Result<Acceptors, Failure> {
        Ok(proposer::connect(self.manager().connect_lazy().await?))
    }

    async fn init(&self) -> Result<View, Failure> {
        Ok(Operator::new(self.client().await?, abd::copy)
            .init()
            .await?)
    }

    async fn replace(&self, id: u32) -> Result<View, ChangeError> {
        let operator = Operator::new(self.client().await.unwrap(), abd::copy);
        operator.replace(id, None).await
    }

    async fn read(&self) -> Result<u64, Failure> {
        Ok(abd::read(&self.client().await?, KEY).await?)
    }

    fn restore(&self, ids: &[u32], accept_lost_writes: bool) -> Result<Restored, RestoreError> {
        let peers = self.peers.iter().cloned();
        let options = RestoreOptions {
            peers: peers.map(|(id, address)| Peer { id, address }).collect(),
            accept_lost_writes,
            ..RestoreOptions::default()
        };
        gorums_members::restore(SYSTEM, ids.iter().map(|id| self.path(*id)), &options)
    }

    /// Stops the cluster, and copies all files to new machines.
    async fn back_up(&mut self) -> Self {
        let size = self.peers.len() as u32;
        self.stop(1..=size).await;

        let copy = Self::new(size);
        for id in 1..=size {
            fs::copy(self.path(id), copy.path(id)).unwrap();
        }
        copy
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn three_files_of_five_are_restored_and_the_others_replaced() -> Result<(), Failure> {
    let mut original = Site::founded(5).await?;
    let before = original.client().await?.view().await?;
    let mut site = original.back_up().await;

    let restored = site.restore(&[1, 3, 5], false)?;
    assert!(
        restored.to_string().contains("member 2 has no file"),
        "{restored}"
    );
    let view = restored.view().unwrap();
    assert_eq!(ids(view), [1, 2, 3, 4, 5]);
    assert_ne!(view.epoch(), before.epoch());

    // The file that was left out neither counts nor joins.
    site.start([1, 3, 5]).await?;
    site.listed().await;
    site.start([2]).await?;
    assert_fails(site.replace(2).await, "empty directory");
    assert_eq!(site.read().await?, 1);

    site.stop([2]).await;
    for id in [2, 4] {
        fs::remove_file(site.path(id))?;
        site.start([id]).await?;
        site.replace(id).await?;
    }
    site.stop([1, 3]).await;
    assert_eq!(site.read().await?, 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn member_that_a_restore_has_left_out_is_not_listed() -> Result<(), Failure> {
    let mut site = Site::founded(3).await?;
    site.stop(1..=3).await;
    site.restore(&[1, 3], false)?;

    site.start(1..=3).await?;
    timeout(TIMEOUT, site.members[&2].member.unlisted()).await?;
    timeout(TIMEOUT, site.members[&1].member.listed()).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn minority_is_restored_only_on_request() -> Result<(), Failure> {
    let mut site = Site::founded(3).await?;
    site.replace(2).await?;
    let mut site = site.back_up().await;

    let file = fs::read(site.path(2))?;
    assert_fails(
        site.restore(&[2], false),
        "members 1, 3, or pass --accept-lost-writes",
    );
    assert!(fs::read(site.path(2))? == file);

    let restored = site.restore(&[2], true)?;
    assert_eq!(ids(restored.view().unwrap()), [2]);
    assert!(restored.to_string().contains("--start-alone"), "{restored}");

    site.starts_alone = true;
    site.start([2]).await?;
    site.listed().await;
    assert_eq!(site.read().await?, 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn interrupted_restore_can_be_repeated() -> Result<(), Failure> {
    let mut original = Site::founded(3).await?;
    let mut site = original.back_up().await;

    // Two attempts, which have written only the first two files, and then only the first.
    for unwritten in [&[3][..], &[2, 3]] {
        let files: Vec<_> = unwritten
            .iter()
            .map(|id| (site.path(*id), fs::read(site.path(*id))))
            .collect();
        site.restore(&[1, 2, 3], false)?;
        for (path, content) in files {
            fs::write(path, content?)?;
        }
    }

    let restored = site.restore(&[1, 2, 3], false)?;
    site.start(1..=3).await?;
    site.listed().await;
    for running in site.members.values() {
        assert_eq!(running.member.view().as_ref(), restored.view());
    }
    assert_eq!(site.read().await?, 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_refuses_two_clusters_and_a_missing_address() -> Result<(), Failure> {
    let mut site = Site::founded(3).await?.back_up().await;
    let other = Site::founded(3).await?.back_up().await;

    let last = site.peers.pop().unwrap();
    assert_fails(site.restore(&[1, 2, 3], false), "it lacks member 3");

    site.peers.push(last);
    fs::copy(other.path(3), site.path(3))?;
    assert_fails(
        site.restore(&[1, 2, 3], false),
        "another `init` or `restore`",
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_of_a_file_from_before_its_first_view_is_caught() -> Result<(), Failure> {
    let mut site = Site::new(3);
    site.start([3]).await?;
    site.stop([3]).await;
    let snapshot = fs::read(site.path(3))?;

    site.start(1..=3).await?;
    site.init().await?;
    site.listed().await;
    // A start is recorded by the time that the member serves.
    site.stop([3]).await;
    site.start([3]).await?;
    site.listed().await;

    site.stop([3]).await;
    fs::write(site.path(3), snapshot)?;
    site.start([3]).await?;
    let error = site.members[&3].running.ready().await.unwrap_err();
    assert!(matches!(error, StoreError::Lost { .. }), "{error}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_from_before_a_lone_member_grew_does_not_serve() -> Result<(), Failure> {
    let mut site = Site::new(2);
    let both = site.peers.clone();
    site.peers.truncate(1);
    site.start([1]).await?;
    site.init().await?;
    site.stop([1]).await;
    let snapshot = fs::read(site.path(1))?;

    site.starts_alone = true;
    site.start([1]).await?;
    site.starts_alone = false;
    site.peers = both.clone();
    site.start([2]).await?;
    site.replace(2).await?;
    site.stop([1]).await;
    site.start([1]).await?;
    site.listed().await;
    site.stop([1, 2]).await;

    fs::write(site.path(1), snapshot)?;
    site.peers.truncate(1);
    site.start([1]).await?;
    assert_fails(site.read().await, "waits for other members");

    // Member 1 does not know member 2, which greets it.
    site.peers = both;
    site.start([2]).await?;
    let error = site.members[&1].running.ready().await.unwrap_err();
    assert!(matches!(error, StoreError::Lost { .. }), "{error}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn member_whose_view_is_gone_checks_its_file_with_the_new_members() -> Result<(), Failure> {
    let mut site = Site::new(4);
    let all = site.peers.clone();
    site.peers.truncate(3);
    site.start(1..=3).await?;
    site.init().await?;
    site.listed().await;
    site.stop([1]).await;

    // Only member 4 can tell member 1 the view, and accept its file.
    site.peers = all;
    site.start([4]).await?;
    site.replace(4).await?;
    site.stop([2, 3]).await;
    site.start([1]).await?;
    site.listed().await;
    assert_eq!(ids(&site.members[&1].member.view().unwrap()), [1, 2, 3, 4]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn replaced_disk_that_returns_is_not_listed() -> Result<(), Failure> {
    let mut site = Site::founded(3).await?;
    site.stop([2]).await;
    let original = fs::read(site.path(2))?;
    fs::remove_file(site.path(2))?;
    site.start([2]).await?;
    site.replace(2).await?;
    site.listed().await;

    site.stop([2]).await;
    fs::write(site.path(2), original)?;
    site.start([2]).await?;
    let member = &site.members[&2].member;
    tokio::select! {
        biased;
        () = member.listed() => Err("the replaced disk is listed".into()),
        () = member.unlisted() => Ok(()),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn view_never_gets_the_address_of_an_operators_tunnel() -> Result<(), Failure> {
    let mut site = Site::new(3);
    site.start(1..=3).await?;
    let mut tunnels = Vec::new();
    for id in 1..=3 {
        let tunnel = site.dir.path().join(format!("tunnel-{id}.sock"));
        symlink(format!("{id}.sock"), &tunnel)?;
        tunnels.push((id, format!("unix:{}", tunnel.display())));
    }
    let operator = async || {
        let manager = Manager::builder().nodes(tunnels.clone()).cluster(CLUSTER);
        let manager = manager.default_timeout(TIMEOUT).connect_lazy().await;
        Operator::new(proposer::connect(manager.unwrap()), abd::copy)
    };

    assert_eq!(addresses(&operator().await.init().await?), site.peers);
    site.listed().await;
    site.stop([2]).await;
    fs::remove_file(site.path(2))?;
    site.start([2]).await?;
    let through_tunnel = operator().await.replace(2, Some(&tunnels[1].1)).await;
    assert_fails(through_tunnel, "member 2 lists itself at");
    assert_eq!(
        addresses(&operator().await.replace(2, None).await?),
        site.peers
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn moved_member_counts_after_replace_and_keeps_its_new_address() -> Result<(), Failure> {
    let mut site = Site::founded(3).await?;
    let old_list = site.manager().connect_lazy().await?;
    let operator = Operator::new(proposer::connect(old_list), abd::copy);
    site.stop([2]).await;
    site.peers[1].1 += ".moved";
    site.start([2]).await?;

    timeout(TIMEOUT, site.members[&2].member.unlisted()).await?;
    assert_fails(operator.replace(2, None).await, "give its new address");
    operator.replace(2, Some(&site.peers[1].1)).await?;
    site.listed().await;

    site.stop([2]).await;
    fs::remove_file(site.path(2))?;
    site.start([2]).await?;
    assert_eq!(addresses(&operator.replace(2, None).await?), site.peers);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_without_a_list_keeps_the_addresses() -> Result<(), Failure> {
    let mut site = Site::founded(3).await?;
    site.stop(1..=3).await;

    let paths = [1, 2, 3].map(|id| site.path(id));
    let restored = gorums_members::restore(SYSTEM, paths, &RestoreOptions::default())?;
    assert_eq!(addresses(restored.view().unwrap()), site.peers);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn init_refuses_founders_with_different_addresses() -> Result<(), Failure> {
    let mut site = Site::new(2);
    site.start([1]).await?;
    site.peers[1].1 += ".other";
    site.start([2]).await?;

    assert_fails(site.init().await, "give all the same list");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn status_shows_a_member_that_does_not_count() -> Result<(), Failure> {
    let mut site = Site::new(1);
    site.start([1]).await?;
    let manager = site.manager().connect_lazy().await?;
    let status = async || {
        ClusterStatus::query(&manager.configuration(), TIMEOUT)
            .await
            .to_string()
    };
    assert!(status().await.contains("run `init` once"));

    site.init().await?;
    assert!(!status().await.contains("`init`"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn programs_own_rule_decides_who_is_an_operator() -> Result<(), Failure> {
    let site = Site::new(1);
    let system = System::builder(1, site.peers.clone()).cluster(CLUSTER);
    let system = system.bind().await?;
    let operators = Operators::matching(|context| context.metadata().contains_key("operator"));
    let member = Member::open(&system, Disk::in_memory(), operators)?;
    let _running = system.serve(member.guard(Router::new()))?;
    assert_fails(site.init().await, "only an operator");

    let mut metadata = MetadataMap::new();
    metadata.insert("operator", "yes".parse()?);
    let manager = site.manager().metadata(metadata).connect_lazy().await?;
    let operator = Operator::new(proposer::connect(manager), abd::copy);
    assert_eq!(operator.init().await?.number(), 1);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_members_certificate_without_an_id_makes_an_operator() -> Result<(), Failure> {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params
        .distinguished_name
        .push(rcgen::DnType::CommonName, "authority");
    let mut site = Site::new(2);
    site.authority = Some(CertifiedIssuer::self_signed(params, KeyPair::generate()?)?);
    site.start([1, 2]).await?;

    let connect = async |name| {
        let credentials = site.credentials(name).unwrap();
        let manager = site.manager().tls(credentials);
        proposer::connect(manager.connect_lazy().await.unwrap())
    };
    for name in ["gorums://client", "gorums://node/9"] {
        let init = Operator::new(connect(name).await, abd::copy).init().await;
        assert_fails(init, "only an operator");
    }

    let operator = Operator::new(connect("gorums://node/2").await, abd::copy);
    operator.init().await?;
    abd::write(&connect("gorums://client").await, KEY, 1).await?;

    // The process of a member claims its id.
    operator.remove(2).await?;
    let system = System::builder(2, site.peers.clone())
        .cluster(CLUSTER)
        .listen(format!("unix:{}/other.sock", site.dir.path().display()));
    let system = system
        .tls(site.credentials("gorums://node/2").unwrap())
        .bind()
        .await?;
    let as_member = Operator::new(proposer::connect(system.manager().clone()), abd::copy);
    assert_fails(as_member.repair(1).await, "only an operator");
    operator.repair(1).await?;
    Ok(())
}
