//! The warning about members that a client's `--peers` list leaves out.

use std::io::{self, IsTerminal};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use gorums_runtime::status::{ClusterStatus, Snapshot};
use gorums_runtime::{Configuration, Manager, NodeId};
use tokio::runtime::Runtime;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::prompt::notice;

/// A background comparison of a client's nodes with the list of the first member that answers.
///
/// It only warns, because lists differ while a member is replaced. It skips members without a
/// status service.
#[derive(Debug)]
#[must_use = "call `finish`, or a short script can end before the warning"]
pub struct ListCheck {
    task: JoinHandle<()>,
    /// Dropped when the client ends.
    running: watch::Sender<()>,
}

impl ListCheck {
    /// Asks each node of `manager` once it is connected. The warning ends with `advice`.
    ///
    /// The manager must [keep its nodes connected](gorums_runtime::ManagerBuilder::keep_connected).
    pub fn start(
        runtime: &Runtime,
        manager: &Manager,
        timeout: Duration,
        advice: &'static str,
    ) -> Self {
        let (running, ended) = watch::channel(());
        let task = runtime.spawn(compare(manager.clone(), timeout, advice, ended));
        Self { task, running }
    }

    /// Completes the comparison, without waiting for members that are not connected.
    pub async fn finish(self) {
        drop(self.running);
        // The task reports its own panic.
        let _ = self.task.await;
    }
}

async fn compare(manager: Manager, timeout: Duration, advice: &str, ended: watch::Receiver<()>) {
    let listed = manager.configuration();
    let mut answers: FuturesUnordered<_> = listed
        .node_ids()
        .map(|id| ask(&manager, id, timeout, ended.clone()))
        .collect();

    while let Some(answer) = answers.next().await {
        if let Some(snapshot) = answer {
            warn_of_omitted(&listed, &snapshot, advice);
            return;
        }
    }
}

/// Asks member `id` for its status, unless the client ends before the member is connected.
async fn ask(
    manager: &Manager,
    id: NodeId,
    timeout: Duration,
    mut ended: watch::Receiver<()>,
) -> Option<Snapshot> {
    let connectivity = manager.connectivity();
    tokio::select! {
        _ = connectivity.wait_until(|connected| connected.contains(&id)) => {}
        _ = ended.changed() => {}
    }
    if !connectivity.is_connected(id) {
        return None;
    }

    let listed = manager.configuration();
    let others = listed.node_ids().filter(|other| *other != id);
    let member = listed.without(others).ok()?;
    let status = ClusterStatus::query(&member, timeout).await;
    status.answers().get(&id)?.clone().ok()
}

fn warn_of_omitted(listed: &Configuration, snapshot: &Snapshot, advice: &str) {
    let omitted: Vec<String> = snapshot
        .nodes
        .iter()
        .filter(|node| !listed.contains(node.node_id))
        .map(|node| node.node_id.to_string())
        .collect();

    if let Some(member) = snapshot.member
        && !omitted.is_empty()
    {
        let omitted = omitted.join(", ");
        let warning =
            format!("warning: --peers leaves out {omitted}, which member {member} lists. {advice}");
        if io::stdout().is_terminal() && io::stderr().is_terminal() {
            // This keeps the line that the user is editing intact.
            notice(warning);
        } else {
            eprintln!("{warning}");
        }
    }
}
