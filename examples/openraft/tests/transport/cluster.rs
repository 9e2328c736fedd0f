//! A group in memory, which starts with one member.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use gorums_openraft::SnapshotCodec;
use gorums_runtime::server::{Groups, Router};
use gorums_runtime::testing::{self, Systems};
use gorums_runtime::tonic::Code;
use gorums_runtime::{CallOptions, Manager, NodeId, System, SystemBuilder};
use openraft::Config;
use openraft_kv::proto::raft::Body;
use openraft_kv::proto::raft::raft_gorums::RaftNode;
use tokio::time::timeout;

use crate::store::{Log, Put, StateMachine};
use crate::{Result, Site, Types};

pub(crate) const GROUP: u64 = 7;
pub(crate) const TIMEOUT: Duration = Duration::from_secs(200);

type Member = gorums_openraft::Member<Types, StateMachine>;

pub(crate) struct Cluster {
    pub(crate) systems: Systems,
    pub(crate) groups: [Groups<Member>; 3],
    members: Vec<(Arc<Member>, StateMachine)>,
}

impl Cluster {
    /// Starts three processes with openraft's default configuration. The first leads a group of
    /// its own.
    pub(crate) async fn start(
        codec: impl SnapshotCodec<Vec<u8>> + Clone,
        configure: impl Fn(NodeId, SystemBuilder) -> SystemBuilder + Send + Sync + 'static,
    ) -> Result<Self> {
        let groups: [Groups<Member>; 3] = Default::default();
        let served = groups.clone();
        let systems = testing::systems_with(3, configure, move |system| {
            let groups = &served[system.id().get() as usize - 1];
            Router::new()
                .add_replica(gorums_openraft::service(groups))
                .add_replica(system.status_service())
        })
        .await?;
        let mut members = Vec::new();
        for (id, groups) in systems.ids().zip(&groups) {
            let (system, config) = (systems.system(id), Config::default());
            let (log, machine) = (Log::default(), StateMachine::default());
            let member = Member::start_with_codec(
                &system,
                GROUP,
                config,
                log,
                machine.clone(),
                codec.clone(),
            );
            let member = Arc::new(member.await?);
            groups.insert(GROUP, Arc::clone(&member));
            members.push((member, machine));
        }
        let cluster = Self {
            systems,
            groups,
            members,
        };
        let founders = BTreeMap::from([(1, cluster.site(1)?)]);
        cluster.member(1).raft.initialize(founders).await?;
        cluster.put(1, "first").await?;
        Ok(cluster)
    }

    pub(crate) fn system(&self, id: u16) -> System {
        self.systems.system(NodeId::new(id.into()))
    }

    pub(crate) fn member(&self, id: u16) -> &Member {
        &self.members[usize::from(id) - 1].0
    }

    fn site(&self, id: u16) -> Result<Site> {
        let system = self.system(id);
        let endpoint = system.manager().node(system.id())?.address();
        Ok(Site { endpoint })
    }

    pub(crate) async fn add_learner(&self, id: u16) -> Result {
        self.member(1)
            .raft
            .add_learner(id, self.site(id)?, false)
            .await?;
        Ok(())
    }

    /// Makes voters of all three processes.
    pub(crate) async fn grow(&self) -> Result {
        self.add_learner(2).await?;
        self.add_learner(3).await?;
        timeout(
            TIMEOUT,
            self.member(1).raft.change_membership([1, 2, 3], false),
        )
        .await??;
        Ok(())
    }

    /// Replaces the first member's log by a snapshot.
    pub(crate) async fn compact(&self) -> Result {
        let raft = &self.member(1).raft;
        let wait = raft.wait(Some(TIMEOUT));
        raft.trigger().snapshot().await?;
        let metrics = wait
            .metrics(|it| it.snapshot.is_some(), "a snapshot")
            .await?;
        raft.trigger()
            .purge_log(metrics.last_log_index.unwrap_or(0))
            .await?;
        wait.purged(metrics.snapshot, "a shorter log").await?;
        Ok(())
    }

    pub(crate) async fn put(&self, id: u16, value: &str) -> Result {
        let (key, value) = (String::new(), value.to_owned());
        timeout(TIMEOUT, self.member(id).client_write(Put { key, value })).await??;
        Ok(())
    }

    pub(crate) async fn get(&self, id: u16) -> Result<String> {
        let (member, machine) = &self.members[usize::from(id) - 1];
        timeout(TIMEOUT, member.ensure_linearizable()).await??;
        Ok(machine.get("").unwrap_or_default())
    }
}

/// Returns a client of a member's Raft service.
pub(crate) fn raw_client(manager: &Manager, id: u32) -> Result<RaftNode> {
    let options = CallOptions::new().group(GROUP).with_timeout(TIMEOUT);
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
