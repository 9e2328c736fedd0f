//! The streams of messages to one node, one per client-streaming method.

use std::collections::HashMap;
use std::sync::Arc;

use tokio::time::Instant;
use tonic::Status;
use tonic::body::Body;

use super::request_head::RequestHead;
use super::responses::reply;
use crate::call::{Deadline, Receipt};
use crate::connection::Link;
use crate::node_info::NodeInfo;
use crate::status::normalise;
use crate::support::Mutex;
use crate::wire::{CallNumber, Capacity, Frame, Queue, QueueBody};

/// The streams of messages to one node: one for each method that was called, kept open between its calls.
#[derive(Debug)]
pub(crate) struct MessageStreams {
    info: Arc<NodeInfo>,
    link: Link,
    /// How many messages of one method may wait before an unawaited call drops its own.
    capacity: Capacity,
    /// By the methods' paths.
    open: Mutex<HashMap<String, Open>>,
}

/// An open stream. When its node is dropped, the stream is closed and ends once the waiting messages are sent.
#[derive(Debug)]
struct Open(Arc<Queue>);

impl Drop for Open {
    fn drop(&mut self) {
        self.0.close();
    }
}

impl MessageStreams {
    /// Creates the streams to the node of `info`; none is open yet.
    pub(crate) fn new(info: Arc<NodeInfo>, link: Link, limit: usize) -> Self {
        Self {
            info,
            link,
            capacity: Capacity {
                messages: limit,
                bytes: usize::MAX,
            },
            open: Mutex::default(),
        }
    }

    /// Enqueues `frame` on the stream of the method in `head`. Opens the stream if necessary. Returns its queue, and whether
    /// fewer messages than the limit were already waiting.
    pub(super) fn send(
        &self,
        head: Arc<RequestHead>,
        frame: &Frame,
        number: CallNumber,
        receipt: Receipt,
    ) -> (Arc<Queue>, bool) {
        let mut open = self.open.lock();
        if let Some(Open(queue)) = open.get(head.path().as_str())
            && let Some(had_room) = queue.push_one_way(frame, number, receipt.clone())
        {
            return (Arc::clone(queue), had_room);
        }
        let queue = Arc::new(Queue::new(self.capacity));
        queue.push_one_way(frame, number, receipt);
        open.insert(head.path().to_string(), Open(Arc::clone(&queue)));
        let stream = MessageStream {
            queue: Arc::clone(&queue),
            info: Arc::clone(&self.info),
        };
        self.info.tasks.spawn(stream.run(self.link.clone(), head));
        (queue, true)
    }
}

/// A stream that is open or being opened. Its queue ends with it, even if the manager closes or the node is removed.
struct MessageStream {
    queue: Arc<Queue>,
    info: Arc<NodeInfo>,
}

impl MessageStream {
    /// Opens the stream, sends the queued messages, and reports how the stream ends.
    async fn run(self, link: Link, head: Arc<RequestHead>) {
        let start = Instant::now();
        let status = match self.answer(link, head).await {
            // The node was dropped, and the stream with it.
            Ok(()) if self.queue.is_drained() => return,
            Ok(()) => Status::unavailable("the server ended the stream of messages"),
            Err(status) => status,
        };
        // The client has closed the connection, so how it breaks says nothing about the node.
        if self.info.is_closed() {
            return;
        }
        // Whoever waits for a message reports that it was not sent.
        if !self.end(&status) {
            self.info.fail(start, status);
        }
    }

    /// Takes no more messages, and drops those that wait. Returns whether somebody waits for one of them to be sent.
    fn end(&self, status: &Status) -> bool {
        self.queue.close();
        self.queue.fail(status)
    }

    /// Waits for the server's reply, which it sends when it wants no more messages or there are none.
    async fn answer(&self, link: Link, head: Arc<RequestHead>) -> Result<(), Status> {
        let body = QueueBody::new(Arc::clone(&self.queue), self.queue.stream());
        let answer = async { reply(head.send(&link, Body::new(body)).await?, &head).await };
        let answer = answer.await.map(drop);
        answer.map_err(|status| normalise(status, Deadline::none()))
    }
}

impl Drop for MessageStream {
    fn drop(&mut self) {
        self.end(&self.info.ended());
    }
}
