//! A mock of a newer server of Gorums for Go, with the storage service.
//!
//! It has the properties that matter after a GOAWAY:
//!
//! * A graceful stop waits until the clients have ended their streams.
//! * Each stream has its own backlog, so there is no order across streams.
//! * A half-close drops the backlog, and ends the stream with Unknown.
//! * Reply streams do not end, and there are no control messages.

use std::future::ready;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures::{StreamExt, stream};
use gorums_runtime::testing::{Link, Socket};
use gorums_runtime::{Manager, ManagerBuilder, NodeId};
use prost::Message as _;
use prost::bytes::Bytes;
use tests::golden::proto::WriteRequest;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tonic::{Code, Status};

use crate::wire::message::Message;
use crate::wire::raw_server::{Kind, RawNode, RawStream};

type Replies = mpsc::UnboundedSender<Result<Bytes, Status>>;

#[derive(Clone)]
pub(super) struct GoServer {
    link: Link,
    handler_time: Duration,
    connections: TaskTracker,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
pub(super) struct State {
    /// The keys of the requests, in the order in which their handlers started.
    pub(super) handled: Vec<String>,
    /// The messages that are not part of the base protocol.
    pub(super) unexpected: Vec<Message>,
    /// The client's replies to reverse calls.
    pub(super) reverse_replies: Vec<Message>,
    /// The replies of each stream, in the order in which the streams opened.
    streams: Vec<Replies>,
    goaway: CancellationToken,
}

impl GoServer {
    pub(super) fn new(delay: Duration, handler_time: Duration) -> Self {
        Self {
            link: Link::new().with_delay(delay),
            handler_time,
            connections: TaskTracker::new(),
            state: Arc::default(),
        }
    }

    /// Returns a builder whose nodes are `servers`, with ids from 1.
    pub(super) fn manager(servers: &[Self]) -> ManagerBuilder {
        let mut builder = Self::connector(servers);
        for id in 1..=servers.len() as u32 {
            builder = builder.node(NodeId::new(id), format!("127.0.0.1:{id}"));
        }
        builder
    }

    /// Returns a builder without nodes, which reaches `servers` at the ports from 1.
    pub(super) fn connector(servers: &[Self]) -> ManagerBuilder {
        let servers = servers.to_vec();
        Manager::builder()
            .connector(move |address| ready(servers[usize::from(address.port()) - 1].connect()))
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no panic")
    }

    pub(super) fn open_connections(&self) -> usize {
        self.connections.len()
    }

    /// Sends GOAWAY on the open connections and keeps accepting new ones, like `MaxConnectionAge`.
    pub(super) fn send_goaway(&self) {
        std::mem::take(&mut self.state().goaway).cancel();
    }

    /// Refuses new connections, sends GOAWAY, and waits for the streams to end.
    pub(super) async fn stop_gracefully(&self) {
        self.connections.close();
        self.send_goaway();
        self.connections.wait().await;
    }

    pub(super) fn restart(&self) {
        self.connections.reopen();
    }

    pub(super) fn break_connections(&self) {
        self.link.reset();
    }

    /// Sends `message` on the first stream, which must still be open.
    pub(super) fn send(&self, message: &Message) {
        let sent = self.state().streams[0].send(Ok(message.bytes()));
        sent.expect("the stream is open");
    }

    fn connect(&self) -> io::Result<Socket> {
        if self.connections.is_closed() {
            return Err(io::ErrorKind::ConnectionRefused.into());
        }

        let (client, socket) = self.link.connect();
        let (mut node, router) = RawNode::new(Kind::NewerGo);
        let incoming = stream::iter([io::Result::Ok(socket)]).chain(stream::pending());
        let goaway = self.state().goaway.clone().cancelled_owned();
        let serving = tonic::transport::Server::builder()
            .add_routes(router.into_routes())
            .serve_with_incoming_shutdown(incoming, goaway);
        self.connections.spawn(serving);

        let server = self.clone();
        tokio::spawn(async move {
            while let Some(stream) = node.accept().await {
                tokio::spawn(server.clone().serve(stream));
            }
        });
        Ok(client)
    }

    async fn serve(self, mut stream: RawStream) {
        self.state().streams.push(stream.replies.clone());
        let (backlog, queued) = mpsc::unbounded_channel();
        let dispatcher = tokio::spawn(self.clone().dispatch(queued, stream.replies.clone()));

        while let Some(Ok(bytes)) = stream.requests.next().await {
            let message = Message::of(&bytes);
            if message.method.is_empty() {
                self.state().unexpected.push(message);
            } else if message.message_seq_no >> 63 == 1 {
                self.state().reverse_replies.push(message);
            } else {
                backlog.send(bytes).expect("the dispatcher runs");
            }
        }

        dispatcher.abort();
        let _ = stream.replies.send(Err(Status::unknown("EOF")));
    }

    async fn dispatch(self, mut queued: mpsc::UnboundedReceiver<Bytes>, replies: Replies) {
        while let Some(request) = queued.recv().await {
            if let Some(reply) = self.handle(&request).await {
                let _ = replies.send(Ok(reply.bytes()));
            }
        }
    }

    async fn handle(&self, request: &Bytes) -> Option<Message> {
        let reply = Message::reply_to(request);
        if !reply.method.starts_with("proto.Storage.") {
            return Some(reply.failed(Code::Unimplemented as i32, "unknown method"));
        }

        // A read has its key in the same field.
        let write = WriteRequest::decode(Message::of(request).payload).expect("a request");
        self.state().handled.push(write.key);
        sleep(self.handler_time).await;

        let is_one_way = reply.method == "proto.Storage.WriteMulticast";
        (!is_one_way).then_some(reply)
    }
}
