//! Processes that a test starts, stops and reconfigures, as an operator would.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use gorums_openraft::proto::Body;
use gorums_openraft::proto::raft_gorums::RaftNode;
use gorums_openraft::{Encoding, InMemory, Member, SnapshotCodec};
use gorums_runtime::server::{Groups, Router};
use gorums_runtime::status::ClusterStatus;
use gorums_runtime::tonic::{Code, Status};
use gorums_runtime::{
    CallOptions, Manager, ManagerBuilder, NodeId, RunningSystem, System, SystemBuilder, Transport,
};
use openraft::{ChangeMembers, Config, SnapshotPolicy};
use tokio::time::{sleep, timeout};

use crate::network::{Host, Network, address};
use crate::storage::{Health, Storage, Version};
use crate::types::{Command, OldTypes, Response, Site, Types};
use crate::{Result, SECOND};

pub(crate) const GROUP: u64 = 7;
/// A second group, which stays idle unless a test [founds](Cluster::found_other_group) it.
pub(crate) const OTHER_GROUP: u64 = 8;
pub(crate) const TIMEOUT: Duration = Duration::from_secs(200);
pub(crate) const ENCODINGS: [Encoding; 2] = [Encoding::Postcard, Encoding::MessagePack];
pub(crate) const TRANSPORTS: [Transport; 2] = [Transport::NodeStream, Transport::Grpc];

const OPERATOR_HOST: Host = 1000;

/// The program and settings of one process.
#[derive(Clone, Debug)]
pub(crate) struct Setup {
    /// The host of each member, including this process.
    pub(crate) list: BTreeMap<u64, Host>,
    pub(crate) encoding: Encoding,
    pub(crate) has_old_types: bool,
    pub(crate) append_timeout: Option<Duration>,
}

impl Setup {
    pub(crate) fn encoding(encoding: Encoding) -> Self {
        Self {
            encoding,
            ..Self::default()
        }
    }

    pub(crate) fn listing(list: impl Into<BTreeMap<u64, Host>>) -> Self {
        Self {
            list: list.into(),
            encoding: Encoding::Postcard,
            has_old_types: false,
            append_timeout: None,
        }
    }
}

impl Default for Setup {
    fn default() -> Self {
        Self::listing([(1, 1), (2, 2), (3, 3)])
    }
}

struct Process {
    host: Host,
    system: System,
    groups: AnyGroups,
    running: RunningSystem,
}

#[derive(Clone)]
enum AnyGroups {
    Current(Groups<Member<Types, Storage>>),
    Old(Groups<Member<OldTypes, Storage>>),
}

/// Evaluates an expression with a process's member, whose type depends on its version.
macro_rules! with_member {
    ($groups:expr, $group:expr, |$member:ident| $body:expr) => {
        match $groups {
            AnyGroups::Current(groups) => {
                let $member = groups.get($group).expect("the process has the group");
                $body
            }
            AnyGroups::Old(groups) => {
                let $member = groups.get($group).expect("the process has the group");
                $body
            }
        }
    };
}

/// A handle of all processes. Its methods act on one group, by default [`GROUP`].
#[derive(Clone)]
pub(crate) struct Cluster<S = InMemory> {
    pub(crate) network: Network,
    pub(crate) config: Config,
    /// The groups that each process starts.
    pub(crate) group_ids: Vec<u64>,
    group: u64,
    codec: S,
    configure: Rc<dyn Fn(u64, SystemBuilder) -> SystemBuilder>,
    configure_router: fn(Router) -> Router,
    processes: Rc<RefCell<BTreeMap<u64, Process>>>,
    /// Keyed by the node id, then the group.
    disks: Rc<RefCell<BTreeMap<(u64, u64), Storage>>>,
}

impl Cluster {
    /// Creates a cluster without processes.
    pub(crate) fn new() -> Self {
        Self::with_codec(InMemory)
    }
}

impl<S: SnapshotCodec<Vec<u8>> + Clone> Cluster<S> {
    pub(crate) fn with_codec(codec: S) -> Self {
        Self {
            network: Network::default(),
            config: Config {
                enable_pre_vote: Some(true),
                ..Config::default()
            },
            group_ids: vec![GROUP, OTHER_GROUP],
            group: GROUP,
            codec,
            configure: Rc::new(|_, builder| builder),
            configure_router: |router| router,
            processes: Rc::default(),
            disks: Rc::default(),
        }
    }

    /// Returns a handle that acts on `group`.
    pub(crate) fn group(&self, group: u64) -> Self {
        Self {
            group,
            ..self.clone()
        }
    }

    pub(crate) fn configure(
        mut self,
        configure: impl Fn(u64, SystemBuilder) -> SystemBuilder + 'static,
    ) -> Self {
        self.configure = Rc::new(configure);
        self
    }

    pub(crate) fn configure_router(mut self, configure: fn(Router) -> Router) -> Self {
        self.configure_router = configure;
        self
    }

    pub(crate) fn transport(self, transport: Transport) -> Self {
        self.configure(move |_, system| system.manager(|manager| manager.transport(transport)))
    }

    pub(crate) fn max_message_size(self, bytes: usize) -> Self {
        self.configure(move |_, system| system.manager(|manager| manager.max_message_size(bytes)))
    }

    /// Makes each member keep about 30 entries at most.
    pub(crate) fn short_logs(mut self) -> Self {
        self.config.snapshot_policy = SnapshotPolicy::LogsSinceLast(20);
        self.config.max_in_snapshot_log_to_keep = 10;
        self
    }

    /// Saves the CPU time that a long test would spend on openraft's default heartbeats.
    pub(crate) fn rare_heartbeats(mut self) -> Self {
        self.config.heartbeat_interval = 200;
        self.config.election_timeout_min = 400;
        self.config.election_timeout_max = 700;
        self
    }

    /// Starts the listed processes. The first leads a group of its own.
    pub(crate) async fn one_voter(self, setup: Setup) -> Result<Self> {
        for &id in setup.list.keys() {
            self.start(id, &setup).await?;
        }

        self.found(1).await?;
        Ok(self)
    }

    /// Initializes the group, with `leader` as its only voter.
    pub(crate) async fn found(&self, leader: u64) -> Result {
        let founders = sites([(leader, leader as Host)]);
        with_member!(self.any_groups(leader), self.group, |member| member
            .raft
            .initialize(founders)
            .await?);
        self.put(leader, "first").await
    }

    /// Starts a group of three processes, which the first leads.
    pub(crate) async fn three_voters(self, setup: Setup) -> Result<Self> {
        let cluster = self.one_voter(setup).await?;
        cluster.grow().await?;
        Ok(cluster)
    }

    /// Starts or restarts a process.
    pub(crate) async fn start(&self, id: u64, setup: &Setup) -> Result {
        self.kill(id).await?;

        let host = setup.list[&id];
        let list = setup
            .list
            .iter()
            .map(|(&id, &host)| (id as u32, address(host)));
        let builder = System::builder(id as u32, list);
        let builder = builder.manager(|manager| self.network.attach(host, manager));
        let builder = (self.configure)(id, builder);
        let system = builder.accept(self.network.listen(host)).await?;

        let (service, groups) = if setup.has_old_types {
            let groups = self.start_groups(&system, setup).await?;
            (gorums_openraft::service(&groups), AnyGroups::Old(groups))
        } else {
            let groups = self.start_groups(&system, setup).await?;
            (
                gorums_openraft::service(&groups),
                AnyGroups::Current(groups),
            )
        };

        let router = (self.configure_router)(Router::new()).add_replica(service);
        let running = system.serve(router.add_replica(system.status_service()))?;
        let process = Process {
            host,
            system,
            groups,
            running,
        };
        self.processes.borrow_mut().insert(id, process);
        Ok(())
    }

    async fn start_groups<C: Version>(
        &self,
        system: &System,
        setup: &Setup,
    ) -> Result<Groups<Member<C, Storage>>> {
        let groups = Groups::new();
        for &group in &self.group_ids {
            groups.insert(group, self.start_member(system, group, setup).await?);
        }
        Ok(groups)
    }

    async fn start_member<C: Version>(
        &self,
        system: &System,
        group: u64,
        setup: &Setup,
    ) -> Result<Member<C, Storage>> {
        let key = (system.id().get().into(), group);
        let disk = self.disks.borrow_mut().entry(key).or_default().clone();
        let mut builder = Member::builder(system, group, self.config.clone(), setup.encoding)
            .snapshot_codec(self.codec.clone());
        if let Some(limit) = setup.append_timeout {
            builder = builder.append_timeout(limit);
        }
        Ok(builder.start(disk.clone(), disk).await?)
    }

    /// Gives a running process a new member of the group, on another `disk`.
    pub(crate) async fn replace_member(&self, id: u64, disk: Storage, setup: &Setup) -> Result {
        self.disks.borrow_mut().insert((id, self.group), disk);
        let system = self.system(id);
        let member = self.start_member(&system, self.group, setup).await?;
        self.groups(id).insert(self.group, member);
        Ok(())
    }

    pub(crate) async fn kill(&self, id: u64) -> Result {
        let Some(process) = self.processes.borrow_mut().remove(&id) else {
            return Ok(());
        };
        self.network.disconnect(process.host);
        process.system.manager().close();

        for &group in &self.group_ids {
            with_member!(&process.groups, group, |member| member
                .raft
                .shutdown()
                .await?);
        }
        Ok(())
    }

    /// Stops a process's system gracefully, while openraft still runs.
    pub(crate) async fn drain(&self, id: u64) -> Result {
        let process = self.processes.borrow_mut().remove(&id);
        Ok(process.ok_or("no process")?.running.stop().await?)
    }

    pub(crate) fn running(&self) -> Vec<u64> {
        self.processes.borrow().keys().copied().collect()
    }

    pub(crate) fn system(&self, id: u64) -> System {
        self.processes.borrow()[&id].system.clone()
    }

    pub(crate) fn disk(&self, id: u64) -> Storage {
        self.disks.borrow()[&(id, self.group)].clone()
    }

    /// Sets the health of a process's disks in all groups.
    pub(crate) fn set_health(&self, id: u64, health: Health) {
        for &group in &self.group_ids {
            self.group(group).disk(id).set_health(health);
        }
    }

    /// Returns a cluster without processes on the same network, with copies of the disks.
    pub(crate) fn copy(&self) -> Self {
        let mut copy = Self::with_codec(self.codec.clone());
        copy.network = self.network.clone();
        for (key, disk) in self.disks.borrow().iter() {
            copy.disks.borrow_mut().insert(*key, disk.copy());
        }
        copy
    }

    fn any_groups(&self, id: u64) -> AnyGroups {
        self.processes.borrow()[&id].groups.clone()
    }

    pub(crate) fn groups(&self, id: u64) -> Groups<Member<Types, Storage>> {
        match self.any_groups(id) {
            AnyGroups::Current(groups) => groups,
            AnyGroups::Old(_) => panic!("process {id} has the old types"),
        }
    }

    pub(crate) fn member(&self, id: u64) -> Arc<Member<Types, Storage>> {
        self.groups(id).get(self.group).expect("a member")
    }

    pub(crate) fn other_member(&self, id: u64) -> Arc<Member<Types, Storage>> {
        self.groups(id).get(OTHER_GROUP).expect("a member")
    }

    pub(crate) async fn found_other_group(&self, leader: u64) -> Result {
        let member = self.other_member(leader);
        member.raft.initialize(sites(Setup::default().list)).await?;
        member.client_write(Command::deposit(1)).await?;
        Ok(())
    }

    /// Changes the members through each process in turn, until the leader has committed the change.
    pub(crate) async fn change(&self, change: ChangeMembers<u64, Site>) -> Result {
        for id in self.running().into_iter().cycle().take(200) {
            let is_committed = with_member!(self.any_groups(id), self.group, |member| {
                let changed = member.raft.change_membership(change.clone(), false);
                timeout(TIMEOUT, changed).await?.is_ok()
            });
            if is_committed {
                return Ok(());
            }
            sleep(SECOND / 10).await;
        }
        Err(format!("no leader has committed {change:?}").into())
    }

    pub(crate) async fn add_learner(&self, id: u64, host: Host) -> Result {
        self.change(ChangeMembers::AddNodes(sites([(id, host)])))
            .await
    }

    pub(crate) async fn set_voters(&self, ids: impl IntoIterator<Item = u64>) -> Result {
        self.change(ChangeMembers::ReplaceAllVoters(BTreeSet::from_iter(ids)))
            .await
    }

    pub(crate) async fn set_hosts(&self, hosts: impl IntoIterator<Item = (u64, Host)>) -> Result {
        self.change(ChangeMembers::SetNodes(sites(hosts))).await
    }

    /// Makes voters of the first three processes.
    pub(crate) async fn grow(&self) -> Result {
        self.change(ChangeMembers::AddNodes(sites(Setup::default().list)))
            .await?;
        self.set_voters([1, 2, 3]).await
    }

    /// Replaces a member's log by a snapshot.
    pub(crate) async fn compact(&self, id: u64) -> Result {
        with_member!(self.any_groups(id), self.group, |member| {
            member.raft.trigger().snapshot().await?;
            sleep(SECOND).await;
            member.raft.trigger().purge_log(u64::MAX - 1).await?;
        });
        sleep(SECOND).await;
        Ok(())
    }

    pub(crate) async fn compact_all(&self) -> Result {
        for id in self.running() {
            self.compact(id).await?;
        }
        Ok(())
    }

    pub(crate) async fn write(
        &self,
        id: u64,
        command: Command,
    ) -> std::result::Result<Response, Status> {
        let written = match self.any_groups(id) {
            AnyGroups::Current(_) => timeout(TIMEOUT, self.member(id).client_write(command)).await,
            AnyGroups::Old(groups) => {
                let member = groups.get(self.group).expect("a member");
                timeout(TIMEOUT, member.client_write(command.into())).await
            }
        };
        written.map_err(|_| Status::deadline_exceeded("the write hangs"))?
    }

    pub(crate) async fn put(&self, id: u64, text: &str) -> Result {
        self.write(id, Command::Text(text.to_owned())).await?;
        Ok(())
    }

    /// Returns a member's records, after a linearizable read.
    pub(crate) async fn records(&self, id: u64) -> Result<Vec<String>> {
        with_member!(self.any_groups(id), self.group, |member| {
            timeout(TIMEOUT, member.ensure_linearizable()).await??
        });
        Ok(self.disk(id).state().records.clone())
    }

    /// Returns a member's latest record.
    pub(crate) async fn get(&self, id: u64) -> Result<String> {
        Ok(self.records(id).await?.pop().unwrap_or_default())
    }

    /// Returns the builder of a client of the running processes.
    pub(crate) fn client(&self) -> ManagerBuilder {
        let processes = self.processes.borrow();
        let nodes = processes
            .values()
            .map(|process| (process.system.id(), address(process.host)));
        let mut builder = Manager::builder().nodes(nodes);

        let first = processes.values().next();
        if let Some(name) = first.and_then(|process| process.system.cluster()) {
            builder = builder.cluster(name);
        }
        self.network.attach(OPERATOR_HOST, builder)
    }

    /// Returns the problems in the cluster's status, one on each line.
    pub(crate) async fn problems(&self) -> Result<String> {
        let operator = self.client().connect_lazy().await?;
        let status = ClusterStatus::query(&operator.configuration(), SECOND).await;
        Ok(status.problems().join("\n"))
    }

    /// Returns the problems in the cluster's status, except for those of other groups.
    pub(crate) async fn group_problems(&self) -> Result<String> {
        let own_name = format!("Raft group {} ", self.group);
        let problems = self.problems().await?;
        let is_relevant = |line: &&str| line.contains(&own_name) || !line.contains("Raft group");
        Ok(problems.lines().filter(is_relevant).collect())
    }

    /// Returns the members that cannot serve, according to the cluster's status.
    pub(crate) async fn impaired(&self) -> Result<Vec<u64>> {
        let problems = self.problems().await?;
        let mut ids = self.running();
        ids.retain(|id| {
            let start = format!("{id} cannot serve");
            problems.lines().any(|line| line.starts_with(&start))
        });
        Ok(ids)
    }

    /// Lets the cluster settle, and checks that its status is healthy.
    pub(crate) async fn assert_healthy(&self) -> Result {
        sleep(5 * SECOND).await;
        assert_eq!(self.problems().await?, "");
        Ok(())
    }

    /// Lets the cluster settle, and checks that its status keeps showing `problem`.
    pub(crate) async fn assert_problem(&self, problem: &str) -> Result {
        sleep(3 * SECOND).await;
        for _ in 0..10 {
            let problems = self.problems().await?;
            assert!(problems.contains(problem), "no {problem:?} in {problems:?}");
            sleep(SECOND / 7).await;
        }
        Ok(())
    }
}

pub(crate) fn site(host: Host) -> Site {
    let endpoint = address(host);
    Site { endpoint }
}

pub(crate) fn sites(hosts: impl IntoIterator<Item = (u64, Host)>) -> BTreeMap<u64, Site> {
    let hosts = hosts.into_iter();
    hosts.map(|(id, host)| (id, site(host))).collect()
}

/// Returns a client of a member's Raft service.
pub(crate) fn raw_client(manager: &Manager, id: u32) -> Result<RaftNode> {
    let options = CallOptions::inherit().group(GROUP).with_timeout(TIMEOUT);
    Ok(RaftNode::new(manager.node(NodeId::new(id))?).with_options(options))
}

/// Sends `data` to `Append`, `Ask` and `Install`, and returns their codes.
pub(crate) async fn call_each_method(client: &RaftNode, data: &[u8]) -> [Code; 3] {
    let body = || Body { data: data.into() };
    let replies = [
        client.append(body()).await,
        client.ask(body()).await,
        client.install(futures::stream::iter([body()])).await,
    ];
    replies.map(|reply| reply.map_or_else(|error| error.code(), |_| Code::Ok))
}
