//! Describes and checks a change of members before it is made.
//!
//! A server uses a configuration before it is committed. So a wrong address or a dead member can
//! leave the servers without a majority, and no later command can then correct it.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::time::Duration;

use futures::future::join_all;
use gorums_runtime::errors::NodeError;
use gorums_runtime::{Manager, NodeId};
use gorums_service::{Peer, Settings};
use raft::proto::Inspection;
use raft::proto::clients_gorums::ClientsNode;
use raft::{Client, ClientError, Members};

type Addresses = BTreeMap<NodeId, String>;
type Ids = BTreeSet<NodeId>;
type Inspections = BTreeMap<NodeId, Result<Inspection, NodeError>>;

/// The state of a server that is added, and is not waiting to join. `--join` affects only an empty
/// directory.
const HAS_MEMBERS: &str = "it answers there, and already has members; unless it was a member of this \
                           cluster before, delete its file and start it with --join";

/// The effects of a change of members.
pub(crate) struct Preview {
    /// A line for each member that is new, has a new address, or does not answer. If there is such
    /// a line or a risk, there is also one for each member that leaves.
    pub(crate) lines: Vec<String>,
    pub(crate) risk: Option<Risk>,
}

/// A reason to refuse a change that is not forced.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Risk {
    #[error("only {ready} of the {total} new members can take part")]
    NoNewMajority { ready: usize, total: usize },
    #[error("no current member answers with its list of members")]
    UnknownMembers,
    #[error("it removes {removed} of the {total} current members")]
    RemovesMajority { removed: usize, total: usize },
    #[error("only {ready} of the {total} current members could take part, with these addresses")]
    NoCurrentMajority { ready: usize, total: usize },
}

impl Risk {
    /// Checks a change from `current` to `next`, in which the `absent` servers cannot take part.
    fn of(current: &Ids, next: &Ids, absent: &Ids) -> Option<Self> {
        let is_majority = |count: usize, total: usize| count > total / 2;

        let total = next.len();
        let ready = next.difference(absent).count();
        if !is_majority(ready, total) {
            return Some(Self::NoNewMajority { ready, total });
        }
        if current.is_empty() {
            return Some(Self::UnknownMembers);
        }

        // Such a list is more likely an attempt to add a server.
        let total = current.len();
        let removed = current.difference(next).count();
        if is_majority(removed, total) {
            return Some(Self::RemovesMajority { removed, total });
        }

        // The joint configuration also needs a majority of the current members.
        let ready = current.difference(absent).count();
        (!is_majority(ready, total)).then_some(Self::NoCurrentMajority { ready, total })
    }
}

/// The settings for trying an address.
pub(crate) struct Prober {
    settings: Settings,
}

impl Prober {
    /// Creates a prober with the name and the certificate in `settings`.
    pub(crate) fn new(settings: &Settings, timeout: Duration) -> Self {
        let mut settings = settings.clone();
        settings.timeout = Some(timeout);
        Self { settings }
    }

    /// Tries each address of `next`, and compares that list with the current members.
    pub(crate) async fn preview(
        &self,
        client: &Client,
        next: &Members,
    ) -> Result<Preview, ClientError> {
        Manager::check_nodes(next.addresses())?;
        let next = next.addresses();

        let inspections = Inspections::from_iter(client.inspect().await);
        let lists = current_lists(&inspections);
        let current: Ids = lists.iter().flat_map(Addresses::keys).copied().collect();

        let mut absent = self.silent_leavers(&inspections, &lists, &next).await;
        let probes = next.iter().map(|(id, address)| self.probe(*id, address));
        let mut lines = Vec::new();
        for ((id, address), answer) in next.iter().zip(join_all(probes).await) {
            let change = Change::of(&lists, *id, address);
            let obstacle = match (answer, &change) {
                (Err(error), _) => Some(format!("it does NOT answer there: {error}")),
                (Ok(_), Change::Keep) => continue,
                (Ok(members), Change::Add) if !members.is_empty() => Some(HAS_MEMBERS.to_owned()),
                (Ok(_), _) => None,
            };
            if obstacle.is_some() {
                absent.insert(*id);
            }

            let state = obstacle.as_deref().unwrap_or("it answers there");
            lines.push(format!("{}: {state}", change.describe(*id, address)));
        }

        let next: Ids = next.into_keys().collect();
        let risk = Risk::of(&current, &next, &absent);
        if !lines.is_empty() || risk.is_some() {
            let leaving = current.difference(&next);
            lines.extend(leaving.map(|id| format!("remove server {id}")));
        }
        Ok(Preview { lines, risk })
    }

    /// Returns the members that `next` removes, and that do not answer.
    async fn silent_leavers(
        &self,
        inspections: &Inspections,
        lists: &[Addresses],
        next: &Addresses,
    ) -> Ids {
        let leavers = lists
            .iter()
            .flatten()
            .filter(|(id, _)| !next.contains_key(id));
        let leavers: BTreeMap<&NodeId, &String> = leavers.collect();

        let checks = leavers.into_iter().map(async |(id, address)| {
            // This client's own address for the member may be missing or outdated.
            let answers = inspections.get(id).is_some_and(Result::is_ok)
                || self.probe(*id, address).await.is_ok();
            (!answers).then_some(*id)
        });
        join_all(checks).await.into_iter().flatten().collect()
    }

    /// Checks that server `id`, and no other, answers at `address`. Returns its members.
    async fn probe(&self, id: NodeId, address: &str) -> Result<Members, Box<dyn Error>> {
        let mut settings = self.settings.clone();
        settings.peers = vec![Peer {
            id: id.get(),
            address: address.to_owned(),
        }];
        let manager = settings.connect().await?;

        let server = ClientsNode::new(manager.node(id)?).inspect(()).await?;
        Ok(server.configuration.unwrap_or_default().into())
    }
}

/// Returns the addresses that each reachable member uses. Until the first change, each has those of
/// its own `--peers` list.
fn current_lists(inspections: &Inspections) -> Vec<Addresses> {
    let mut servers = Vec::new();
    for (id, inspected) in inspections {
        if let Ok(server) = inspected {
            let members = Members::from(server.configuration.clone().unwrap_or_default());
            servers.push((*id, server.commit_index, members));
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
