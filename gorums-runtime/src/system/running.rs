//! Systems that serve.

use futures::StreamExt;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::error::SystemError;
use crate::identity::NodeId;
use crate::manager::Manager;
use crate::node_info::{ConnectivityEvent, ConnectivityEvents};
use crate::node_stream::ReverseService;
use crate::server::accepting::Incoming;
use crate::server::bound::ended;
use crate::server::error::ServerError;
use crate::server::server::Server;
use crate::support::AbortOnDrop;
use crate::telemetry;

/// A [`System`](crate::System) that serves in the background. [`System::serve`](crate::System::serve) starts it.
///
/// Dropping it stops the system like [`stop`](Self::stop), but does not wait.
#[derive(Debug)]
#[must_use = "dropping a running system stops it"]
pub struct RunningSystem {
    manager: Manager,
    reverse: ReverseService,
    task: JoinHandle<Result<(), ServerError>>,
    stop: DropGuard,
}

/// Reports the peers that connect, and those that are lost.
async fn tell(own: NodeId, mut peers: ConnectivityEvents) {
    while let Some(event) = peers.next().await {
        match event {
            ConnectivityEvent::Connected { node_id, address } if node_id != own => {
                telemetry::peer_connected(node_id, &address);
            }
            ConnectivityEvent::Disconnected {
                node_id,
                address,
                reason,
            } if node_id != own => telemetry::peer_lost(node_id, &address, &reason),
            _ => {}
        }
    }
}

impl RunningSystem {
    pub(super) fn start(
        own: NodeId,
        manager: Manager,
        reverse: ReverseService,
        server: Server,
        incoming: Incoming,
    ) -> Self {
        let stop = CancellationToken::new();
        let telling = tokio::spawn(tell(own, manager.connectivity().events()));
        let telling = AbortOnDrop(telling.abort_handle());
        let (stopped, closing, calls) = (stop.clone(), manager.clone(), reverse.clone());
        let serving = async move {
            let grace = server.grace;
            let served = async {
                let served = server.run_accepting(incoming, stopped.cancelled()).await;
                // It may have ended by itself.
                stopped.cancel();
                served
            };
            let answered = async {
                stopped.cancelled().await;
                let stopped_at = Instant::now();
                drop(telling);
                // What has not ended by then is cut off, as it is at the server.
                if let Some(server) = calls.end() {
                    let _ = tokio::time::timeout(grace, server.ended()).await;
                }
                stopped_at
            };
            let (served, stopped_at) = futures::join!(served, answered);
            // Handlers may call their peers until they have ended.
            let remaining = grace.saturating_sub(stopped_at.elapsed());
            if let Err(error) = closing.shutdown(remaining).await {
                telemetry::shutdown_incomplete(&error.to_string());
            }
            served
        };
        Self {
            manager,
            reverse,
            task: tokio::spawn(serving),
            stop: stop.drop_guard(),
        }
    }

    /// Ends the system at once, as if its process had been killed.
    pub(crate) fn abort(&self) {
        self.task.abort();
        self.manager.close();
        self.reverse.end();
    }

    /// Stops the system. It accepts no more calls. Handlers that are running may still call their peers, for at most
    /// the server's [`grace`](Server::grace). The rest of that time goes to [`Manager::shutdown`], so that stragglers and
    /// one-way messages reach the other members; the event `shutdown_incomplete` reports any that may not have. Then all
    /// connections are closed, in both directions.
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
}
