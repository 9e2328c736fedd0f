//! One process's members of all groups.

use std::collections::BTreeMap;
use std::error::Error;
use std::time::Duration;

use gorums_openraft::Encoding;
use gorums_runtime::server::Groups;
use gorums_runtime::{Server, System};
use harness::peer::Peer;
use openraft::{BasicNode, Raft, RaftMetrics};
use openraft_kv::{Log, Member, StateMachine, Types};

use super::sharding::{Sharding, leader};
use crate::args::{self, Serves, name};
use crate::systems::tonic_raft::Host;

/// How long a member waits for its first leader.
const LEADER_TIMEOUT: Duration = Duration::from_secs(60);

type BoxError = Box<dyn Error + Send + Sync>;

/// The members of groups that are not yet initialized.
pub(crate) struct Members {
    id: u32,
    peers: Vec<Peer>,
    sharding: Sharding,
    rafts: BTreeMap<u64, Raft<Types, StateMachine>>,
}

impl Members {
    pub(crate) fn new(args: &args::Replica, groups: u32) -> Self {
        let peers = match args.serves {
            Serves::TonicRaft => &args.tonic_peers,
            _ => &args.peers,
        };
        Self {
            id: args.id,
            peers: peers.clone(),
            sharding: Sharding::new(groups),
            rafts: BTreeMap::new(),
        }
    }

    /// Starts the members, and builds their server.
    pub(crate) async fn start(
        &mut self,
        system: &System,
        serves: Serves,
    ) -> Result<Server, BoxError> {
        match serves {
            Serves::Openraft => self.start_ours(system, Encoding::Postcard).await,
            Serves::OpenraftMessagePack => self.start_ours(system, Encoding::MessagePack).await,
            Serves::TonicRaft => self.start_tonic().await,
            other => Err(format!("{} has no groups; omit --groups", name(other)).into()),
        }
    }

    async fn start_ours(
        &mut self,
        system: &System,
        encoding: Encoding,
    ) -> Result<Server, BoxError> {
        let groups = Groups::new();
        for group in self.sharding.ids() {
            let config = self.sharding.config(self.leads(group));
            let builder = Member::builder(system, group, config, encoding);
            let machine = StateMachine::with_scaled_snapshots();
            let member = builder.start(Log::default(), machine).await?;

            self.rafts.insert(group, member.raft.clone());
            groups.insert(group, member);
        }
        Ok(Server::new(openraft_kv::services(&groups)))
    }

    async fn start_tonic(&mut self) -> Result<Server, BoxError> {
        let host = Host::listen(self.id, &self.peers).await?;
        for group in self.sharding.ids() {
            let config = self.sharding.config(self.leads(group));
            self.rafts.insert(group, host.start(group, config).await?);
        }
        Ok(host.server_for_clients())
    }

    /// Initializes the groups that this process leads, and waits until all groups have a leader.
    /// All processes must be serving, because a lost vote costs an election timeout.
    pub(crate) async fn elect(self) -> Result<(), BoxError> {
        let node = |peer: &Peer| (peer.id.into(), BasicNode::new(&peer.address));
        let nodes: BTreeMap<u64, BasicNode> = self.peers.iter().map(node).collect();
        for (&group, raft) in &self.rafts {
            if self.leads(group) {
                raft.initialize(nodes.clone()).await?;
            }
        }

        // Entry 0 has the members, and entry 1 is the first leader's.
        let is_led =
            |metrics: &RaftMetrics<Types>| metrics.last_applied.is_some_and(|id| id.index > 0);
        for raft in self.rafts.values() {
            let wait = raft.wait(Some(LEADER_TIMEOUT));
            wait.metrics(is_led, "a leader").await?;
        }
        Ok(())
    }

    fn leads(&self, group: u64) -> bool {
        leader(group, &self.peers).id == self.id
    }
}
