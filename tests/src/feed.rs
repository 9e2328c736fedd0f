//! A replica whose replies have the size and timing that each request asks for.

use std::time::Duration;

use futures::StreamExt;
use gorums_runtime::errors::NodeError;
use gorums_runtime::{Context, Manager, ReplySink, Server, Transport};
use tokio::time::sleep;
use tonic::Status;

use crate::courier::Host;
use crate::generated::feed::feed_gorums::{
    FeedConfiguration, FeedNode, FeedReplica, FeedReplicaServer,
};
use crate::generated::feed::{Item, Query};

/// The replica.
#[derive(Clone, Copy, Debug)]
pub struct Feed;

impl Feed {
    /// Returns a server with default options.
    pub fn server() -> Server {
        Server::new(FeedReplicaServer::new(Self))
    }
}

/// Returns a request for `count` replies of `bytes`, each after `delay_ms`.
pub fn query(count: u32, bytes: usize, delay_ms: u32) -> Query {
    Query {
        bytes: bytes as u32,
        delay_ms,
        count,
        stays_open: false,
    }
}

async fn item(query: Query) -> Item {
    if query.delay_ms > 0 {
        sleep(Duration::from_millis(query.delay_ms.into())).await;
    }
    let data = vec![0; query.bytes as usize];
    Item { data }
}

impl FeedReplica for Feed {
    async fn read(&self, _: &Context, query: Query) -> Result<Item, Status> {
        Ok(item(query).await)
    }

    async fn read_in_order(&self, _: &Context, query: Query) -> Result<Item, Status> {
        Ok(item(query).await)
    }

    async fn watch(
        &self,
        ctx: &Context,
        query: Query,
        sink: &ReplySink<Item>,
    ) -> Result<(), Status> {
        for _ in 0..query.count {
            sink.send(item(query).await).await?;
        }
        if query.stays_open {
            ctx.cancelled().await;
        }
        Ok(())
    }
}

/// A client of the replica.
#[derive(Clone, Debug)]
pub struct Reader {
    /// The stub.
    pub node: FeedNode,
    /// The manager of its node.
    pub manager: Manager,
}

impl Reader {
    /// Connects to `host`.
    pub async fn connect(host: &Host, transport: Transport) -> Self {
        let (manager, node) = host.client(|it| it.transport(transport)).await;
        let node = FeedNode::new(node.as_node().clone());
        Self { node, manager }
    }

    /// Makes a read, and drops its reply.
    ///
    /// # Errors
    ///
    /// If the call fails.
    pub async fn read(&self, query: Query) -> Result<(), NodeError> {
        self.node.read(query).await.map(drop)
    }

    /// Reads a reply stream to its end.
    ///
    /// # Panics
    ///
    /// If the call fails, or a reply is missing.
    pub async fn watch(&self, query: Query) {
        let feed = FeedConfiguration::new(self.manager.configuration());
        let replies = feed.watch(query).responses();
        let replies = replies.map(|(_, reply)| drop(reply.expect("a reply")));
        assert_eq!(replies.count().await, query.count as usize);
    }
}
