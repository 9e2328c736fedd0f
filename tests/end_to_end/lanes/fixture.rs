//! Servers behind simulated links, and a replica whose methods have lanes.

use std::future::ready;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use gorums_runtime::testing::{Link, Servers};
use gorums_runtime::{CallOptions, Context, Manager, ManagerBuilder, NodeId, ReplySink, Server};
use tests::golden::lanes::Blob;
use tests::golden::lanes::blobs_gorums::{BlobsReplica, BlobsReplicaServer};
use tests::numbered::numbered_gorums::NumberedNode;
use tonic::{Status, Streaming};

pub(crate) const DELAY: Duration = Duration::from_millis(5);

pub(crate) fn link(megabits: u64) -> Link {
    Link::new()
        .with_delay(DELAY)
        .with_rate(megabits * 1_000_000)
}

/// Starts `servers` as nodes 1 and up, each behind a link of 100 Mbit/s.
pub(crate) fn serve(servers: impl IntoIterator<Item = Server>) -> ManagerBuilder {
    Servers::start(servers.into_iter().map(|server| (server, link(100)))).client()
}

/// The links of a client's connections, one for each, in the order they were opened.
#[derive(Clone, Default)]
pub(crate) struct Connections(Arc<Mutex<Vec<Link>>>);

impl Connections {
    /// Starts `server`, and returns a builder that reaches it at any address.
    pub(crate) fn to(server: Server) -> (Self, ManagerBuilder) {
        let connections = Self::default();
        let links = Arc::clone(&connections.0);
        let servers = Servers::start([(server, Link::new())]);
        let builder = servers.client().connector(move |_| {
            let link = link(100);
            links.lock().expect("no panic").push(link.clone());
            ready(servers.connect(NodeId::new(1), &link))
        });
        (connections, builder)
    }

    pub(crate) fn all(&self) -> Vec<Link> {
        self.0.lock().expect("no panic").clone()
    }
}

/// Returns the manager and a stub for its first node.
pub(crate) async fn connect(builder: ManagerBuilder) -> (Manager, NumberedNode) {
    let manager = builder.connect_lazy().await.expect("a manager");
    let node = NumberedNode::new(manager.nodes().next().expect("a node"));
    (manager, node)
}

pub(crate) fn bulk() -> CallOptions {
    CallOptions::inherit().with_lane("bulk")
}

pub(crate) fn blob(bytes: usize) -> Blob {
    Blob {
        data: vec![0; bytes],
    }
}

/// A replica that discards all blobs.
pub(crate) struct Blobs;

impl Blobs {
    pub(crate) fn server() -> Server {
        Server::new(BlobsReplicaServer::new(Self))
    }
}

impl BlobsReplica for Blobs {
    /// Replies with the id of the calling member or client, if it has one.
    async fn get(&self, ctx: &Context, _: Blob) -> Result<Blob, Status> {
        assert!(!ctx.metadata().contains_key("gorums-lane-of"));
        let id = ctx.peer().or(ctx.caller().map(|node| node.id()));
        let id = id.ok_or_else(|| Status::unauthenticated("no identity"))?;
        Ok(Blob {
            data: id.to_string().into(),
        })
    }

    async fn upload(&self, _: &Context, mut blobs: Streaming<Blob>) -> Result<Blob, Status> {
        while blobs.message().await?.is_some() {}
        Ok(blob(0))
    }

    async fn scan(&self, _: &Context, _: Blob, _: &ReplySink<Blob>) -> Result<(), Status> {
        Ok(())
    }

    async fn ping(&self, _: &Context, _: Blob) -> Result<Blob, Status> {
        Ok(blob(0))
    }

    async fn put(&self, _: &Context, _: Blob) -> Result<Blob, Status> {
        Ok(blob(0))
    }

    async fn put_async(&self, _: &Context, _: Blob) -> Result<Blob, Status> {
        Ok(blob(0))
    }

    async fn read(&self, _: &Context, _: Blob) -> Result<Blob, Status> {
        Ok(blob(0))
    }

    async fn read_future(&self, _: &Context, _: Blob) -> Result<Blob, Status> {
        Ok(blob(0))
    }

    async fn hint(&self, _: &Context, _: Blob) {}

    async fn announce(&self, _: &Context, _: Blob) {}

    async fn feed(&self, _: &Context, _: Blob) {}
}
