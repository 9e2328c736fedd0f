//! A replica with unary, streaming and one-way methods that is scripted by its requests.

use std::sync::Arc;

use gorums_runtime::errors::NodeError;
use gorums_runtime::server::Router;
use gorums_runtime::{Context, Manager, NodeChannel, ReplySink, Transport};
use tokio::sync::{Notify, mpsc};
use tonic::{Status, Streaming};

use crate::golden::one_way::Entry;
use crate::golden::one_way::one_way_gorums::{OneWayReplica, OneWayReplicaServer};
use crate::golden::streaming::transfer_client::TransferClient;
use crate::golden::streaming::transfer_gorums::{
    TransferNode, TransferReplica, TransferReplicaServer,
};
use crate::golden::streaming::{Chunk, Receipt};
use crate::network::{Network, Serve};
use crate::waiting::Events;

/// A replica that interprets the content of each request as a command and reports events.
#[derive(Clone, Debug)]
pub struct Replica {
    events: mpsc::UnboundedSender<String>,
    /// Resumes a waiting handler.
    pub go_on: Arc<Notify>,
}

impl Replica {
    /// Creates a replica and the receiver for its events.
    pub fn new() -> (Self, Events<String>) {
        let (events, receiver) = Events::channel();
        let go_on = Arc::default();
        (Self { events, go_on }, receiver)
    }

    fn report(&self, event: impl Into<String>) {
        // The test may have ended.
        let _ = self.events.send(event.into());
    }

    /// Reads the next request and reports its content, or how the stream ended.
    async fn next(&self, requests: &mut Streaming<Chunk>) -> Result<Option<Chunk>, Status> {
        let next = requests.message().await;
        match &next {
            Ok(Some(chunk)) => self.report(String::from_utf8_lossy(&chunk.content)),
            Ok(None) => self.report("the end"),
            Err(status) => self.report(format!("{:?}", status.code())),
        }
        if matches!(&next, Ok(Some(chunk)) if chunk.content == b"wait to go on") {
            self.go_on.notified().await;
        }
        next
    }
}

impl TransferReplica for Replica {
    async fn send(&self, ctx: &Context, request: Chunk) -> Result<Receipt, Status> {
        match request.content.as_slice() {
            b"panic" => panic!("as asked"),
            b"fail" => return Err(Status::aborted("as asked")),
            b"metadata" => {
                let note = ctx.metadata().get("note").expect("a note");
                self.report(note.to_str().expect("ASCII"));
            }
            b"remaining" => self.report(format!("{:?}", ctx.remaining())),
            b"method" => self.report(ctx.method().path()),
            b"wait for the caller" => {
                assert!(!ctx.is_cancelled());
                self.report("waiting");
                ctx.cancelled().await;
                assert!(ctx.is_cancelled());
                self.report("the caller cancelled");
            }
            b"keep the turn" => {
                self.report("kept");
                self.go_on.notified().await;
            }
            b"wait to go on" => {
                ctx.release();
                self.report("waiting");
                self.go_on.notified().await;
                self.report("went on to the end");
            }
            _ => {}
        }
        Ok(Receipt {
            length: request.content.len() as u64,
        })
    }

    async fn upload(&self, _: &Context, mut requests: Streaming<Chunk>) -> Result<Receipt, Status> {
        let mut length = 0;
        while let Some(chunk) = self.next(&mut requests).await? {
            length += chunk.content.len() as u64;
        }
        Ok(Receipt { length })
    }

    /// Sends the requested number of chunks, and then an error.
    async fn download(
        &self,
        ctx: &Context,
        request: Receipt,
        replies: &ReplySink<Chunk>,
    ) -> Result<(), Status> {
        for sent in 0..request.length {
            let content = vec![0; 1024];
            if let Err(status) = replies.send(Chunk { content }).await {
                assert!(ctx.is_cancelled());
                self.report(format!("{:?}", status.code()));
                return Err(status);
            }
            self.report(format!("sent {sent}"));
        }
        Err(Status::out_of_range("no more"))
    }

    async fn exchange(
        &self,
        _: &Context,
        mut requests: Streaming<Chunk>,
        replies: &ReplySink<Chunk>,
    ) -> Result<(), Status> {
        while let Some(mut chunk) = self.next(&mut requests).await? {
            if chunk.content == b"fail at length" {
                return Err(Status::aborted("as asked ".repeat(10_000)));
            }
            chunk.content.reverse();
            replies.send(chunk).await?;
        }
        Ok(())
    }

    async fn confirm(&self, _: &Context, request: Receipt) -> Result<Receipt, Status> {
        Ok(request)
    }
}

impl OneWayReplica for Replica {
    async fn append(&self, ctx: &Context, request: Entry) {
        match request.text.as_str() {
            "panic" => panic!("as asked"),
            "wait" => {
                self.report("waiting");
                self.go_on.notified().await;
            }
            _ => {}
        }
        self.report(format!("{} {}", request.text, ctx.is_cancelled()));
    }

    async fn append_per_node(&self, _: &Context, request: Entry) {
        self.report(request.text);
    }

    async fn append_in_order(&self, _: &Context, request: Entry) {
        assert_ne!(request.text, "panic", "as asked");
        self.report(request.text);
    }

    async fn append_in_order_per_node(&self, _: &Context, request: Entry) {
        self.report(request.text);
    }

    async fn append_to(&self, _: &Context, request: Entry) {
        self.report(request.text);
    }

    async fn notify(&self, _: &Context, request: Entry) {
        self.report(request.text);
    }
}

/// An in-memory replica with a connected client.
#[derive(Debug)]
pub struct Fixture {
    /// The client's manager.
    pub manager: Manager,
    /// The stub for the replica.
    pub node: TransferNode,
    /// The replica.
    pub replica: Replica,
    /// The replica's events.
    pub events: Events<String>,
}

impl Fixture {
    /// Starts the replica and connects to it over `transport`.
    pub async fn start(transport: Transport) -> Self {
        Self::start_with(transport, Network::serve).await
    }

    /// Like [`start`](Self::start), but `serve` starts the replica's server.
    pub async fn start_with(transport: Transport, serve: Serve) -> Self {
        let (replica, events) = Replica::new();
        let services = Router::new()
            .add_replica(TransferReplicaServer::new(replica.clone()))
            .add_replica(OneWayReplicaServer::new(replica.clone()));
        let network = Network::new(transport);
        serve(&network, 1, services);
        let manager = network.manager(1).connect().await.expect("it is up");
        let node = manager.node(Network::id(1)).expect("the node");
        Self {
            manager,
            node: TransferNode::new(node),
            replica,
            events,
        }
    }

    /// Returns the channel to the replica.
    pub fn channel(&self) -> NodeChannel {
        self.node.as_node().channel()
    }

    /// Returns a plain tonic client.
    pub fn client(&self) -> TransferClient<NodeChannel> {
        TransferClient::new(self.channel())
    }

    /// Waits for the replica's next event.
    pub async fn event(&mut self) -> String {
        self.events.next().await
    }

    /// Sends a chunk to the replica.
    pub async fn send(&self, content: &str) -> Result<Receipt, NodeError> {
        self.node.send(chunk(content)).await
    }
}

/// Creates a chunk with the given content.
pub fn chunk(content: &str) -> Chunk {
    Chunk {
        content: content.into(),
    }
}
