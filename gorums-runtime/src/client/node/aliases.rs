//! Detection and repair of aliases: nodes of one manager that lead to the same server.
//!
//! Each call counts a server once by itself. This module reports the fault, and recovers from it if
//! DNS was stale. The client cannot tell which node is the wrong one, so both stay connected until
//! their names resolve to other addresses.
//!
//! It also reports the opposite fault: one node that leads to several servers.

use std::sync::{Arc, Weak};

use tokio::time::{Instant, sleep};
use tonic::Status;

use crate::client::node_state::NodeInfo;
use crate::net::channel::{Channels, ServerChange};
use crate::net::dial::{Backoff, Candidates};
use crate::observe::telemetry;
use crate::rpc::status::local;
use crate::util::{Mutex, WarningLimit};

/// The nodes of one manager, for comparing their servers. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Aliases(Arc<Mutex<Vec<Weak<AliasWatch>>>>);

/// One node's entry in [`Aliases`]. The node is compared with the others until this is dropped.
#[derive(Debug)]
pub(super) struct AliasWatch {
    info: Arc<NodeInfo>,
    channels: Channels,
    nodes: Aliases,
    /// Whether a task is running [`repair`](Self::repair).
    is_repairing: Mutex<bool>,
    returns: Mutex<WarningLimit>,
}

impl Aliases {
    pub(super) fn watch(&self, info: &Arc<NodeInfo>, channels: &Channels) -> Arc<AliasWatch> {
        let watch = Arc::new(AliasWatch {
            info: Arc::clone(info),
            channels: channels.clone(),
            nodes: self.clone(),
            is_repairing: Mutex::new(false),
            returns: Mutex::default(),
        });

        let weak = Arc::downgrade(&watch);
        let mut nodes = self.0.lock();
        nodes.retain(|node| node.strong_count() > 0);
        nodes.push(weak.clone());

        channels.identify_servers(move |change| {
            let Some(node) = weak.upgrade() else { return };
            if change == ServerChange::Returned {
                node.report_several_servers();
            }
            for alias in node.aliases() {
                let status = same_server(&alias.info, &node.info);
                alias.report(&status);
                node.report(&status);
            }
        });
        watch
    }
}

impl AliasWatch {
    /// Finds the other nodes that share a server with this one. Each of its lanes may lead to a
    /// different one.
    fn aliases(&self) -> impl Iterator<Item = Arc<Self>> {
        let servers = self.channels.servers();
        let nodes = self.nodes.0.lock().clone();

        let live = nodes.into_iter().filter_map(|node| node.upgrade());
        live.filter(move |other| {
            let other_servers = other.channels.servers();
            let shares_server = other_servers.iter().any(|server| servers.contains(server));
            shares_server && other.info.id != self.info.id && !other.info.is_closed()
        })
    }

    /// Reports the node and starts its repair, unless that is already running.
    fn report(self: &Arc<Self>, status: &Status) {
        let was_repairing = std::mem::replace(&mut *self.is_repairing.lock(), true);
        if was_repairing {
            return;
        }

        telemetry::same_server(self.info.id, status.message());
        self.info.fail(Instant::now(), local(status.clone()));
        self.info.tasks.spawn(Arc::clone(self).repair());
    }

    /// Reports that the node leads to several servers, at most once a minute.
    fn report_several_servers(&self) {
        let is_due = self.returns.lock().record().is_some();
        if is_due {
            let status = Status::failed_precondition(
                "the node's address leads to several servers in turn, so quorums need not intersect; give each replica its own address, without a load balancer",
            );
            telemetry::several_servers(self.info.id, status.message());
            self.info.fail(Instant::now(), local(status));
        }
    }

    /// Resolves the node's name, with back-off, for as long as the node has an alias.
    async fn repair(self: Arc<Self>) {
        let mut attempts = 0_u32;
        loop {
            self.channels.abort_stale(Candidates::All).await;
            attempts = attempts.saturating_add(1);
            sleep(Backoff::default().delay(attempts)).await;

            let mut is_repairing = self.is_repairing.lock();
            *is_repairing = self.aliases().next().is_some();
            if !*is_repairing {
                return;
            }
        }
    }
}

/// Creates the error for two nodes that lead to the same server.
#[cold]
pub(crate) fn same_server(first: &NodeInfo, second: &NodeInfo) -> Status {
    let first = first.address();
    let second = second.address();
    Status::failed_precondition(format!(
        "{first} and {second} are the same server, which counts once; check their addresses and DNS records"
    ))
}
