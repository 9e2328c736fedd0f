//! Describes the addresses that a change of members would store.
//!
//! A server uses a configuration before it is committed. So a wrong address can leave the servers
//! without a majority, and no later command can then correct it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use gorums_runtime::{Manager, NodeId};
use raft::proto::clients_gorums::ClientsNode;
use raft::{Client, ClientError, Members};

type Addresses = BTreeMap<NodeId, String>;

/// The settings for trying an address.
pub(crate) struct Preview {
    pub(crate) cluster: Option<String>,
    pub(crate) timeout: Duration,
}

impl Preview {
    /// Returns a line for each address in `next` that is new to a current member.
    pub(crate) async fn describe(
        &self,
        client: &Client,
        next: &Members,
    ) -> Result<Vec<String>, ClientError> {
        Manager::check_nodes(next.addresses())?;
        let lists = current_lists(client).await;

        let lines = next.addresses().into_iter().map(async |(id, address)| {
            let change = describe_change(&lists, id, &address)?;
            Some(match self.probe(id, &address).await {
                Ok(()) => format!("{change}: it answers there"),
                Err(error) => format!("{change}: it does NOT answer there: {error}"),
            })
        });
        Ok(join_all(lines).await.into_iter().flatten().collect())
    }

    /// Checks that server `id`, and no other, answers at `address`.
    async fn probe(&self, id: NodeId, address: &str) -> Result<(), Box<dyn std::error::Error>> {
        let mut builder = Manager::builder().node(id, address).check_node_ids();
        if let Some(name) = &self.cluster {
            builder = builder.cluster(name);
        }
        let manager = builder.default_timeout(self.timeout).connect_lazy().await?;

        ClientsNode::new(manager.node(id)?).inspect(()).await?;
        Ok(())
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

/// Describes what storing `address` changes, or returns `None` if all `lists` have it already.
fn describe_change(lists: &[Addresses], id: NodeId, address: &str) -> Option<String> {
    if lists.is_empty() {
        return Some(format!("store {address} for server {id}"));
    }

    let known = lists.iter().filter_map(|list| list.get(&id));
    let mut others: BTreeSet<&str> = known.map(String::as_str).collect();
    let is_known = others.remove(address);

    if !others.is_empty() {
        let others = Vec::from_iter(others).join(" and ");
        Some(format!("move server {id} from {others} to {address}"))
    } else if is_known {
        None
    } else {
        Some(format!("add server {id} at {address}"))
    }
}
