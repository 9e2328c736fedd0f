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

/// A background comparison of a client's nodes with the lists of the members that answer.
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

    /// Completes the comparison. It waits only for the first answer of a connected member.
    pub async fn finish(self) {
        drop(self.running);
        // The task reports its own panic.
        let _ = self.task.await;
    }
}

async fn compare(
    manager: Manager,
    timeout: Duration,
    advice: &str,
    mut ended: watch::Receiver<()>,
) {
    let listed = manager.configuration();
    let mut answers: FuturesUnordered<_> = listed
        .node_ids()
        .map(|id| ask(&manager, id, timeout, ended.clone()))
        .collect();

    // A new member may have been started with the client's own short list, so one answer that
    // agrees proves nothing.
    let mut has_answer = false;
    loop {
        let answer = tokio::select! {
            biased;
            answer = answers.next() => answer,
            _ = ended.changed(), if has_answer => None,
        };
        let Some(answer) = answer else { return };
        let Some(snapshot) = answer else { continue };

        has_answer = true;
        if let Some(omission) = describe_omission(&listed, &snapshot) {
            warn(format!("warning: {omission}. {advice}"));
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

    let member = manager.configuration_of([id]).ok()?;
    let status = ClusterStatus::query(&member, timeout).await;
    status.answers().get(&id)?.clone().ok()
}

fn describe_omission(listed: &Configuration, snapshot: &Snapshot) -> Option<String> {
    let omitted: Vec<String> = snapshot
        .nodes
        .iter()
        .filter(|node| !listed.contains(node.node_id))
        .map(|node| node.node_id.to_string())
        .collect();
    if omitted.is_empty() {
        return None;
    }

    let member = snapshot.member?;
    let omitted = omitted.join(", ");
    Some(format!(
        "--peers leaves out {omitted}, which member {member} lists"
    ))
}

fn warn(warning: String) {
    if io::stdout().is_terminal() && io::stderr().is_terminal() {
        // This keeps the line that the user is editing intact.
        notice(warning);
    } else {
        eprintln!("{warning}");
    }
}
