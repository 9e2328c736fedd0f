//! Describes a change of members before it is made.
//!
//! A server uses a configuration before it is committed. So a wrong address or a dead member can
//! leave the servers without a majority, and no later command can then correct it.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::time::Duration;

use futures::future::join_all;
use gorums_runtime::{Manager, NodeId};
use raft::proto::clients_gorums::ClientsNode;
use raft::{Client, ClientError, Members};

type Addresses = BTreeMap<NodeId, String>;

/// The state of a server that is added, and is not waiting to join. `--join` affects only an empty
/// directory.
const HAS_MEMBERS: &str = "it answers there, and already has members; unless it was a member of this \
                           cluster before, delete its file and start it with --join";

/// The settings for trying an address.
pub(crate) struct Preview {
    pub(crate) cluster: String,
    pub(crate) timeout: Duration,
}

impl Preview {
    /// Returns a line for each member of `next` that is new, has a new address, or does not answer.
    /// If there is such a line, also returns one for each member that leaves.
    pub(crate) async fn describe(
        &self,
        client: &Client,
        next: &Members,
    ) -> Result<Vec<String>, ClientError> {
        Manager::check_nodes(next.addresses())?;
        let lists = current_lists(client).await;

        let probes = next.addresses().into_iter().map(async |(id, address)| {
            let change = Change::of(&lists, id, &address);
            let state = match (self.probe(id, &address).await, &change) {
                (Err(error), _) => format!("it does NOT answer there: {error}"),
                (Ok(_), Change::Keep) => return None,
                (Ok(members), Change::Add) if !members.is_empty() => HAS_MEMBERS.to_owned(),
                (Ok(_), _) => "it answers there".to_owned(),
            };
            Some(format!("{}: {state}", change.describe(id, &address)))
        });
        let mut lines: Vec<String> = join_all(probes).await.into_iter().flatten().collect();

        if !lines.is_empty() {
            let current: BTreeSet<&NodeId> = lists.iter().flat_map(Addresses::keys).collect();
            let leaving = current.into_iter().filter(|id| !next.contains(**id));
            lines.extend(leaving.map(|id| format!("remove server {id}")));
        }
        Ok(lines)
    }

    /// Checks that server `id`, and no other, answers at `address`. Returns its members.
    async fn probe(&self, id: NodeId, address: &str) -> Result<Members, Box<dyn Error>> {
        let builder = Manager::builder().node(id, address).cluster(&self.cluster);
        let manager = builder.default_timeout(self.timeout).connect_lazy().await?;

        let server = ClientsNode::new(manager.node(id)?).inspect(()).await?;
        Ok(server.configuration.unwrap_or_default().into())
    }
}

/// Returns the addresses that each reachable member uses. Until the first change, each has those of
/// its own `--peers` list.
async fn current_lists(client: &Client) -> Vec<Addresses> {
    let mut servers = Vec::new();
    for (id, inspected) in client.inspect().await {
        if let Ok(server) = inspected {
            let members = Members::from(server.configuration.unwrap_or_default());
            servers.push((id, server.commit_index, members));
        }
    }

    // A removed server can keep an outdated list, and one that waits to join has none.
    let with_members = servers.iter().filter(|(.., members)| !members.is_empty());
    let Some((.., latest)) = with_members
        .clone()
        .max_by_key(|(_, committed, _)| committed)
    else {
        return Vec::new();
    };
    let current = with_members.filter(|(id, ..)| latest.contains(*id));
    current.map(|(.., members)| members.addresses()).collect()
}

/// The effect of storing a server's address.
enum Change {
    Add,
    /// The addresses that it replaces.
    Move(Vec<String>),
    Keep,
    /// No member has told its list.
    Unknown,
}

impl Change {
    fn of(lists: &[Addresses], id: NodeId, address: &str) -> Self {
        if lists.is_empty() {
            return Self::Unknown;
        }

        let known = lists.iter().filter_map(|list| list.get(&id));
        let mut others: BTreeSet<String> = known.cloned().collect();
        let is_known = others.remove(address);

        if !others.is_empty() {
            Self::Move(others.into_iter().collect())
        } else if is_known {
            Self::Keep
        } else {
            Self::Add
        }
    }

    fn describe(&self, id: NodeId, address: &str) -> String {
        match self {
            Self::Add => format!("add server {id} at {address}"),
            Self::Move(old) => format!("move server {id} from {} to {address}", old.join(" and ")),
            Self::Keep => format!("keep server {id} at {address}"),
            Self::Unknown => format!("store {address} for server {id}"),
        }
    }
}
