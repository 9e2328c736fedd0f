//! Graceful shutdown of node streams in a user's own tonic server.

use tokio_util::sync::CancellationToken;

/// A handle that closes the node streams of a [`Router`](crate::server::Router), so that your own
/// tonic server can shut down.
///
/// A node stream stays open until its client closes it, and tonic's graceful shutdown waits for all
/// streams. Call [`begin`](Self::begin) when the server starts shutting down. A
/// [`Server`](crate::Server) does this automatically.
///
/// ```no_run
/// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/first_service.rs")); }
/// # async fn example(replica: impl register::register_gorums::RegisterReplica) -> Result<(), Box<dyn std::error::Error>> {
/// use gorums_runtime::server::{Router, recommended_server};
/// use register::register_gorums::RegisterReplicaServer;
///
/// let router = Router::new().add_replica(RegisterReplicaServer::new(replica));
/// let streams = router.stream_shutdown();
/// recommended_server(tonic::transport::Server::builder())
///     .add_routes(router.into_routes())
///     .serve_with_shutdown("127.0.0.1:4000".parse()?, async move {
///         drop(tokio::signal::ctrl_c().await);
///         streams.begin();
///     })
///     .await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct StreamShutdown(CancellationToken);

impl StreamShutdown {
    pub(super) fn new(stop: CancellationToken) -> Self {
        Self(stop)
    }

    /// Drains and closes all node streams, including any opened later. Running handlers finish, and
    /// calls that have not started fail with `Unavailable`.
    pub fn begin(&self) {
        self.0.cancel();
    }
}
