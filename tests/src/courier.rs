//! A server of the courier service behind simulated links.

use std::future::{pending, ready};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, AtomicUsize, Ordering};
use std::time::Duration;

use futures::StreamExt;
use gorums_runtime::server::Router;
use gorums_runtime::testing::{Link, Socket};
use gorums_runtime::{Context, Manager, ManagerBuilder, NodeChannel, Server};
use tokio::sync::{Mutex, mpsc, watch};
use tokio::time::{sleep, timeout};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tokio_util::task::AbortOnDropHandle;
use tonic::{Status, Streaming};

use crate::generated::courier::courier_gorums::{
    CourierNode, CourierReplica, CourierReplicaServer,
};
use crate::generated::courier::{Parcel, Task};
use crate::replica::Gate;

/// One mebibyte.
pub const MIB: usize = 1024 * 1024;

/// Returns a request with `bytes` of data.
pub fn parcel(task: Task, bytes: usize) -> Parcel {
    Parcel {
        task: task.into(),
        data: vec![7; bytes],
        reply_bytes: 0,
    }
}

/// A replica that counts its handlers. Clones share the counts.
#[derive(Clone, Debug)]
pub struct Courier {
    /// Blocks the handlers that wait until it is opened.
    pub gate: Gate,
    started: Arc<AtomicUsize>,
    ended: watch::Sender<usize>,
    uploading: Arc<Mutex<()>>,
}

impl Default for Courier {
    fn default() -> Self {
        Self {
            gate: Gate::closed(),
            started: Arc::default(),
            ended: watch::Sender::new(0),
            uploading: Arc::default(),
        }
    }
}

impl Courier {
    /// Returns a router that serves this replica.
    pub fn router(&self) -> Router {
        CourierReplicaServer::new(self.clone()).into()
    }

    /// Returns the number of handlers that have started.
    pub fn started(&self) -> usize {
        self.started.load(Ordering::Relaxed)
    }

    /// Waits until `handlers` have succeeded.
    ///
    /// # Panics
    ///
    /// If none ends for a minute.
    pub async fn until_ended(&self, handlers: usize) {
        let mut ended = self.ended.subscribe();
        while *ended.borrow_and_update() < handlers {
            let next = timeout(Duration::from_secs(60), ended.changed()).await;
            let seen = *ended.borrow();
            assert!(
                next.is_ok(),
                "only {seen} of {handlers} handlers have ended"
            );
        }
    }
}

impl CourierReplica for Courier {
    async fn call(&self, ctx: &Context, request: Parcel) -> Result<Parcel, Status> {
        self.started.fetch_add(1, Ordering::Relaxed);
        let task = request.try_task().expect("a known task");
        if matches!(task, Task::Release | Task::Forward | Task::Work) {
            ctx.release();
        }
        let call = |node| CourierNode::new(node).call(Parcel::default());
        let other_member = || {
            let members = ctx.configuration().expect("a member");
            members
                .node(ctx.peer().expect("a member"))
                .expect("a member")
                .clone()
        };
        match task {
            Task::Answer => {}
            Task::Wait | Task::Release => self.gate.pass().await,
            Task::Poll => ctx.cancelled().await,
            Task::Work => sleep(Duration::from_millis(10)).await,
            Task::CallBack => drop(call(ctx.caller().expect("it serves").clone()).await?),
            Task::Forward => {
                sleep(Duration::from_millis(100)).await;
                call(other_member()).await?;
            }
            Task::Acknowledge => {
                sleep(Duration::from_millis(5)).await;
                CourierNode::new(other_member())
                    .post(Parcel::default())
                    .await?;
            }
        }
        self.ended.send_modify(|ended| *ended += 1);
        Ok(parcel(Task::Answer, request.reply_bytes as usize))
    }

    async fn post(&self, ctx: &Context, request: Parcel) {
        // A failure shows in the count of handlers.
        let _ = self.call(ctx, request).await;
    }

    async fn upload(&self, _: &Context, mut requests: Streaming<Parcel>) -> Result<Parcel, Status> {
        self.gate.pass().await;
        let (_turn, mut reply) = (self.uploading.lock().await, Parcel::default());
        while requests.message().await?.is_some() {
            reply.reply_bytes += 1;
        }
        Ok(reply)
    }
}

/// A running server, and the link and IP address of its clients.
#[derive(Clone, Debug)]
pub struct Host {
    link: Link,
    client_ip: [u8; 4],
    accept: mpsc::UnboundedSender<Socket>,
    last_port: Arc<AtomicU16>,
    _server: Arc<AbortOnDropHandle<()>>,
}

impl Host {
    /// Starts `server` behind a link with a round trip of 2 ms.
    pub fn start(server: Server) -> Self {
        Self::behind(Link::new().with_delay(Duration::from_millis(1)), server)
    }

    /// Starts `server` behind `link`.
    pub fn behind(link: Link, server: Server) -> Self {
        Self::with(link, |incoming| async {
            let serving = server.serve_connections(incoming.map(io::Result::Ok), pending());
            serving.await.expect("it serves");
        })
    }

    /// Starts the server that `serve` runs, behind `link`.
    pub fn with<F: Future<Output = ()> + Send + 'static>(
        link: Link,
        serve: impl FnOnce(UnboundedReceiverStream<Socket>) -> F,
    ) -> Self {
        let (accept, incoming) = mpsc::unbounded_channel();
        let server = tokio::spawn(serve(UnboundedReceiverStream::new(incoming)));
        Self {
            link,
            client_ip: [10, 0, 0, 2],
            accept,
            last_port: Arc::default(),
            _server: Arc::new(AbortOnDropHandle::new(server)),
        }
    }

    /// Returns the same server as seen from the client host with this `number`, over `link`.
    pub fn seen_from(&self, number: u8, link: Link) -> Self {
        Self {
            link,
            client_ip: [10, 0, 1, number],
            ..self.clone()
        }
    }

    /// Opens a connection.
    pub fn connect(&self) -> Socket {
        let (client, server) = self.link.connect();
        let port = self.last_port.fetch_add(1, Ordering::Relaxed);
        let server = server.with_peer_address((self.client_ip, port).into());
        self.accept.send(server).expect("the server runs");
        client
    }

    /// Returns a new client of the server, with the options that `configure` sets.
    pub async fn client(
        &self,
        configure: impl FnOnce(ManagerBuilder) -> ManagerBuilder,
    ) -> (Manager, CourierNode) {
        let host = self.clone();
        let builder = Manager::builder().address("10.0.0.1:4000");
        let builder = builder.connector(move |_| ready(io::Result::Ok(host.connect())));
        let manager = configure(builder).connect().await.expect("the server runs");
        let node = CourierNode::new(manager.nodes().next().expect("a node"));
        (manager, node)
    }

    /// Returns a new client of the server, and its channel for plain gRPC calls.
    pub async fn channel(&self) -> (Manager, NodeChannel) {
        let (manager, node) = self.client(|it| it).await;
        (manager, node.as_node().channel())
    }
}
