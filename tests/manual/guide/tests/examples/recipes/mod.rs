//! Scripted replicas for the chapter on quorum functions. Each other file in this folder is
//! included after the recipe that it checks.

use std::sync::Arc;

use futures::future::join_all;
use gorums_runtime::guide::example::storage::*;
use gorums_runtime::testing::{Link, Servers};
use tokio::time::{Instant, sleep};

/// The timeout of each call.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(5);

/// A replica's treatment of every request.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Script {
    /// It replies after this many milliseconds.
    Replies(u64),
    Fails(Code),
    Hangs,
}

impl ServerInterceptor for Script {
    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        match *self {
            Self::Replies(delay) => sleep(Duration::from_millis(delay)).await,
            Self::Fails(code) => return Err(Status::new(code, "scripted")),
            Self::Hangs => sleep(2 * TIMEOUT).await,
        }
        next.run(call).await
    }
}

/// Returns a storage server whose entry has `version`.
async fn storage_server(version: u64) -> Server {
    let replica = Arc::new(Replica::default());
    let service = || StorageReplicaServer::shared(Arc::clone(&replica));

    let direct = testing::replicas(1, |_| service())
        .await
        .expect("a replica");
    let written = majority_of(&direct.configuration())
        .write(entry("value", version))
        .await;
    written.expect("the replica is up");
    Server::new(service())
}

/// Returns three storage servers whose entries have `versions`.
pub(crate) async fn storage_servers(versions: [u64; 3]) -> Vec<Server> {
    join_all(versions.map(storage_server)).await
}

/// Runs `call` on `servers` that follow `scripts`. Returns its result or error kind, and its
/// duration in milliseconds.
pub(crate) async fn run<T>(
    servers: impl IntoIterator<Item = Server>,
    scripts: [Script; 3],
    call: impl AsyncFnOnce(Configuration) -> Result<T, QuorumCallError>,
) -> (Result<T, QuorumCallErrorKind>, u128) {
    let scripted = servers.into_iter().zip(scripts);
    let servers =
        Servers::start(scripted.map(|(server, script)| (server.intercept(script), Link::new())));
    let manager = servers.client().default_timeout(TIMEOUT).connect().await;
    let manager = manager.expect("all servers are up");

    let start = Instant::now();
    let result = call(manager.configuration()).await;
    (
        result.map_err(|error| error.kind()),
        start.elapsed().as_millis(),
    )
}
