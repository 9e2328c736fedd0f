//! The openraft store, over node streams and over plain tonic.

use std::error::Error;

use futures::FutureExt;
use futures::future::BoxFuture;
use gorums_openraft::Encoding;
use gorums_runtime::server::Groups;
use gorums_runtime::{CallOptions, Manager, Node, Server, System};
use openraft_kv::proto::store::Pair;
use openraft_kv::proto::store::store_gorums::StoreNode;
use tonic::transport::Channel;

use super::candidate::{Baseline, CALL_TIMEOUT, Candidate, Client, Role};
use super::rounds::Rounds;
use super::tonic_raft::channel;
use crate::args::{Serves, State, majority};
use crate::tonic_raft;
use crate::tonic_raft::tonic_raft_client::TonicRaftClient;
use crate::tonic_raft::writes_gorums::WritesNode;

const GROUP: u64 = 1;

/// Builds the server of one replica.
pub(super) async fn serve(
    system: &System,
    encoding: Encoding,
) -> Result<Server, Box<dyn Error + Send + Sync>> {
    let member = openraft_kv::found(system, GROUP, encoding).await?;
    let groups = Groups::new();
    groups.insert(GROUP, member);
    Ok(Server::new(openraft_kv::services(&groups)))
}

/// The write workload. The variant says which traffic uses node streams; the rest uses plain tonic.
#[derive(Clone, Copy)]
pub(super) enum Puts {
    All,
    AllInMessagePack,
    Clients,
    Nothing,
}

impl Candidate for Puts {
    fn name(&self) -> String {
        let name = match self {
            Self::All => "openraft",
            Self::AllInMessagePack => "openraft, MessagePack",
            Self::Clients => "openraft, tonic inside",
            Self::Nothing => "openraft, tonic",
        };
        name.to_owned()
    }

    fn serves(&self) -> Serves {
        match self {
            Self::All => Serves::Openraft,
            Self::AllInMessagePack => Serves::OpenraftMessagePack,
            Self::Clients | Self::Nothing => Serves::TonicRaft,
        }
    }

    fn states(&self) -> &[State] {
        &[State::Memory]
    }

    fn role(&self) -> Role {
        match self {
            Self::All => Role::ComparedWith(&[Baseline::TonicInside, Baseline::Tonic]),
            Self::AllInMessagePack => Role::ComparedWith(&[Baseline::TonicInside]),
            Self::Clients => Role::Baseline(Baseline::TonicInside),
            Self::Nothing => Role::Baseline(Baseline::Tonic),
        }
    }

    fn rounds(&self, n: usize) -> Rounds {
        rounds(n, 1)
    }

    fn client(&self, _: u64, manager: &Manager) -> Box<dyn Client> {
        let replicas = manager.configuration();
        // The first node initializes the cluster and becomes its first leader.
        let leader = replicas.nodes().next().cloned();
        let leader = leader.unwrap_or_else(|| unreachable!("there is at least one replica"));
        Box::new(self.writer(leader, None))
    }
}

impl Puts {
    /// Returns a client of `group`, or of a replica that was started without `--groups`.
    pub(super) fn writer(self, leader: Node, group: Option<u64>) -> Writer {
        let mut options = CallOptions::inherit().with_timeout(CALL_TIMEOUT);
        match self {
            Self::All | Self::AllInMessagePack => {
                options = options.group(group.unwrap_or(GROUP));
                Writer::NodeStreams(StoreNode::new(leader).with_options(options))
            }
            Self::Clients => {
                if let Some(group) = group {
                    options = options.group(group);
                }
                Writer::Inside(WritesNode::new(leader).with_options(options))
            }
            Self::Nothing => Writer::Tonic(TonicRaftClient::new(channel(&leader.address()))),
        }
    }
}

/// Returns the message pattern of a write.
pub(super) fn rounds(n: usize, leaders: usize) -> Rounds {
    // The leader counts toward the quorum. Followers learn of a commit in the next round.
    Rounds::Led {
        leaders,
        quorum: majority(n) - 1,
        itself: false,
        commit: false,
    }
}

pub(super) enum Writer {
    NodeStreams(StoreNode),
    Inside(WritesNode),
    Tonic(TonicRaftClient<Channel>),
}

impl Client for Writer {
    fn execute<'a>(&'a self, key: &'a str, value: &'a str) -> BoxFuture<'a, Result<(), String>> {
        let (key, value) = (key.to_owned(), value.to_owned());
        let executed = async move {
            match self {
                Self::NodeStreams(leader) => {
                    let put = leader.put(Pair { key, value }).await;
                    put.map_err(|error| error.to_string())
                }
                Self::Inside(leader) => {
                    let put = leader.put(tonic_raft::Pair { key, value }).await;
                    put.map_err(|error| error.to_string())
                }
                Self::Tonic(leader) => {
                    let put = leader.clone().put(tonic_raft::Pair { key, value }).await;
                    put.map(drop).map_err(|error| error.to_string())
                }
            }
        };
        executed.boxed()
    }
}
