//! Managers that accept calls from their nodes.

use crate::client::manager::ManagerBuilder;
use crate::client::node_stream::ReverseService;
use crate::server::service::{Router, Servable};

/// # Reverse calls
impl ManagerBuilder {
    /// Serves calls from the nodes with `services`: one
    /// [`ReplicaServer`](crate::server::ReplicaServer), or a [`Router`] with several.
    ///
    /// The calls arrive on the node streams that this process opens, so it does not need to listen.
    /// Handlers run as on a server: in request order unless they call
    /// [`release`](crate::Context::release), and within the router's
    /// [`StreamLimits`](crate::server::StreamLimits). [`Context::peer`](crate::Context::peer)
    /// returns the node's id. A current server waits while those limits are reached. Any other one
    /// has its requests beyond [`queue_limit`](Self::queue_limit) rejected, because not reading
    /// them would also block the replies to this process.
    ///
    /// Servers with [`Server::clients`](crate::Server::clients) can make such calls, and so can
    /// servers of Gorums for Go. The streams are opened immediately, as with
    /// [`keep_connected`](Self::keep_connected).
    ///
    /// A replica that holds the manager, or one of its configurations or nodes, keeps itself alive
    /// and serving. Call [`close`](crate::Manager::close) or
    /// [`shutdown`](crate::Manager::shutdown), which free the replica once its handlers have ended.
    ///
    /// ```no_run
    /// # mod register { include!(concat!(env!("CARGO_MANIFEST_DIR"), "/doctests/first_service.rs")); }
    /// # async fn example(subscriber: impl register::register_gorums::RegisterReplica) -> Result<(), gorums_runtime::errors::ManagerError> {
    /// use gorums_runtime::Manager;
    /// use register::register_gorums::RegisterReplicaServer;
    ///
    /// let manager = Manager::builder()
    ///     .address("127.0.0.1:4000")
    ///     .serve(RegisterReplicaServer::new(subscriber))
    ///     .connect()
    ///     .await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn serve(mut self, services: impl Servable<Router>) -> Self {
        let router = services.into_service();
        self.unmatched_name = router.check_guards(&[]).err();

        let service = ReverseService::default();
        service.begin(router.reverse_server());
        self.reverse_service(service)
    }
}
