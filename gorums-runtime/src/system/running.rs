//! The background task of a serving system, and its shutdown.

use futures::StreamExt;
use futures::future::BoxFuture;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::AbortOnDrop;

use super::error::SystemError;
use crate::client::manager::Manager;
use crate::client::node_state::{ConnectivityEvent, ConnectivityEvents};
use crate::client::node_stream::ReverseService;
use crate::observe::telemetry;
use crate::rpc::NodeId;
use crate::server::accept::Incoming;
use crate::server::{Server, ServerError, ended};
use crate::status::MemberWarnings;
use crate::util::{debug_fields, delayable};

/// A [`System`](crate::System) that serves in the background.
/// [`System::serve`](crate::System::serve) starts it.
///
/// Dropping it stops the system like [`stop`](Self::stop), but does not wait.
#[must_use = "dropping a running system stops it"]
pub struct RunningSystem {
    manager: Manager,
    reverse: ReverseService,
    task: JoinHandle<Result<(), ServerError>>,
    /// Takes a step that follows the last handler, and can still call the members.
    farewell: oneshot::Sender<BoxFuture<'static, ()>>,
    stop: DropGuard,
}

debug_fields!(RunningSystem, |running| {
    manager: running.manager,
    task: running.task,
});

impl RunningSystem {
    pub(super) fn start(
        own_id: NodeId,
        manager: Manager,
        reverse: ReverseService,
        server: Server,
        incoming: Incoming,
    ) -> Self {
        let stop = CancellationToken::new();
        let logger = tokio::spawn(log_peer_events(own_id, manager.connectivity().events()));
        let logger = AbortOnDrop::new(logger.abort_handle());

        let (farewell, mut last_step) = oneshot::channel::<BoxFuture<'static, ()>>();
        let task_stop = stop.clone();
        let task_manager = manager.clone();
        let reverse_calls = EndOnDrop(reverse.clone());
        let task = async move {
            let grace = server.grace;
            let serving = async {
                let served = server.run_accepting(incoming, task_stop.cancelled()).await;
                // The server may have stopped without being asked to.
                task_stop.cancel();
                served
            };

            let mut warnings = MemberWarnings::new(task_manager.clone());
            let stopping = async {
                task_stop.run_until_cancelled(warnings.run()).await;
                let stopped_at = Instant::now();
                drop(logger);

                // Reverse calls get the same grace period as the server's calls.
                if let Some(reverse_server) = reverse_calls.0.end() {
                    let _ = tokio::time::timeout(grace, reverse_server.ended()).await;
                }
                stopped_at
            };

            let (served, stopped_at) = futures::join!(serving, stopping);
            if let Ok(step) = last_step.try_recv() {
                step.await;
            }

            // The manager closes last, because running handlers may still call their peers.
            let remaining = grace.saturating_sub(stopped_at.elapsed());
            if let Err(error) = task_manager.shutdown_member(remaining).await {
                telemetry::shutdown_incomplete(&error.to_string());
            }
            warnings.finish();
            served
        };

        Self {
            manager,
            reverse,
            task: tokio::spawn(delayable(task)),
            farewell,
            stop: stop.drop_guard(),
        }
    }

    /// Stops the system immediately, as if its process had been killed.
    pub(crate) fn abort(&self) {
        self.task.abort();
        self.manager.close();
        self.reverse.end();
    }

    /// Stops the system. It accepts no more calls. Handlers that are running may still call their
    /// peers, for at most the server's [`grace`](Server::grace). The rest of that time goes to
    /// [`Manager::shutdown`], so that stragglers and one-way messages reach the other members; the
    /// event `shutdown_incomplete` reports any that the time cuts off. Then all connections are
    /// closed, in both directions.
    ///
    /// # Errors
    ///
    /// If the server failed.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the system still stops.
    pub async fn stop(self) -> Result<(), SystemError> {
        drop(self.stop);
        Ok(ended(self.task).await?)
    }

    /// Like [`stop`](Self::stop), but runs `farewell` before the manager closes.
    pub(crate) async fn stop_with(
        self,
        farewell: BoxFuture<'static, ()>,
    ) -> Result<(), SystemError> {
        // This fails only if the system has ended already.
        drop(self.farewell.send(farewell));
        drop(self.stop);
        Ok(ended(self.task).await?)
    }
}

/// Logs peers as they connect and disconnect.
async fn log_peer_events(own_id: NodeId, mut peers: ConnectivityEvents) {
    while let Some(event) = peers.next().await {
        match event {
            ConnectivityEvent::Connected { node_id, address } if node_id != own_id => {
                telemetry::peer_connected(node_id, &address);
            }
            ConnectivityEvent::Disconnected {
                node_id,
                address,
                reason,
            } if node_id != own_id => telemetry::peer_lost(node_id, &address, &reason),
            _ => {}
        }
    }
}

/// Frees the replica even if the runtime shuts down before the system stops. See
/// [`ReverseService::end`].
struct EndOnDrop(ReverseService);

impl Drop for EndOnDrop {
    fn drop(&mut self) {
        self.0.end();
    }
}
