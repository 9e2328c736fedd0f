//! The in-flight requests of one call, independent of its message types.

use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures::StreamExt;
use prost::Message;
use smallvec::SmallVec;
use tokio::time::Instant;
use tonic::Status;

use super::encoded::Encoded;
use super::grpc::{Rpc, Rpcs, detach};
use super::retries::Retries;
use crate::client::configuration::Configuration;
use crate::client::grpc::EncodedReply;
use crate::client::nested::BlockingCall;
use crate::client::node::{Node, same_server};
use crate::client::node_state::NodeError;
use crate::client::options::{DEFAULT_REPLY_LIMIT, Retry};
use crate::client::stream::{Event, EventBatch, Origin, Reply, ReplyChannel, Request};
use crate::observe::telemetry;
use crate::rpc::status::never_sent;
use crate::rpc::{Deadline, Envelope, NodeId, ServerId, Transport};
use crate::wire::{CallNumber, Payload};

/// The requests of one call, on either transport.
///
/// This type handles only encoded messages, so it is compiled once instead of once per method.
///
/// Dropping it cancels the pending requests.
pub(super) struct InFlight {
    configuration: Configuration,
    /// Whether a node may reply several times.
    streams_replies: bool,
    /// The number of nodes contacted so far.
    contacted: usize,
    /// The call id of the first attempt, which is the same on all node streams.
    number: CallNumber,
    /// Set if the call has a retry policy. A node stays pending while it backs off.
    retries: Option<Box<Retries>>,
    source: Source,
    /// Events taken from the reply channel but not yet processed.
    events: EventBatch,
    /// Whether each node has a pending request, by node index.
    is_pending: SmallVec<[bool; INLINE_NODES]>,
    /// The servers that have replied, each with the index of the node that it replied for.
    servers: SmallVec<[(ServerId, usize); INLINE_NODES]>,
    /// Requests that failed before they were sent, by node index.
    unsent: Vec<(usize, Status)>,
    /// The number of contacted nodes that may still reply.
    pending_count: usize,
    sent: Instant,
    deadline: Deadline,
}

/// The source of a call's replies.
enum Source {
    NodeStreams(Arc<ReplyChannel>),
    Grpc(Box<Rpcs>),
    /// The call has ended.
    None,
}

impl InFlight {
    /// Allocates a call id without sending anything. Latency is measured from `sent`.
    pub(super) fn new(
        configuration: Configuration,
        envelope: &Envelope,
        retry: Option<Retry>,
        sent: Instant,
    ) -> Self {
        let (method, deadline) = (envelope.method, envelope.deadline);
        let nodes = configuration.size();
        let (limit, number) = match configuration.any_node() {
            Some(node) => {
                let numbers = node.stream().call_ids();
                (node.message_options().reply_limit, numbers.call())
            }
            None => (DEFAULT_REPLY_LIMIT, CallNumber::call(0)),
        };
        let (source, events) = match configuration.transport() {
            Transport::Grpc => (Source::Grpc(Box::default()), EventBatch::default()),
            Transport::NodeStream => {
                let (channel, events) = ReplyChannel::new(method, nodes, limit);
                (Source::NodeStreams(channel), events)
            }
        };
        Self {
            configuration,
            streams_replies: method.streams_replies(),
            contacted: 0,
            number,
            retries: retry
                .map(|policy| Box::new(Retries::new(policy, envelope.clone(), number, nodes))),
            source,
            events,
            is_pending: SmallVec::from_elem(false, nodes),
            servers: SmallVec::new(),
            unsent: Vec::new(),
            pending_count: 0,
            sent,
            deadline,
        }
    }

    #[inline]
    pub(super) fn configuration(&self) -> &Configuration {
        &self.configuration
    }

    /// Returns the number of contacted nodes that may still reply.
    #[inline]
    pub(super) fn len(&self) -> usize {
        self.pending_count
    }

    /// Sends `request` to `nodes` in order, mapped by `per_node` if given. Returns the nodes that
    /// `per_node` skipped.
    pub(super) fn contact<R: Message>(
        &mut self,
        request: &R,
        per_node: Option<&mut PerNode<R>>,
        nodes: Recipients<'_>,
        envelope: &Envelope,
    ) -> Vec<NodeId> {
        let Some(first) = self.configuration.any_node() else {
            return Vec::new();
        };
        let Some(per_node) = per_node else {
            if let Some(retries) = &mut self.retries {
                retries.retain(request, nodes.indices(self.configuration.size()));
            }
            self.send_all(&Encoded::new(first, self.number, request, envelope), nodes);
            return Vec::new();
        };
        let (sent_at, mut skipped) = (self.send_time(), Vec::new());
        for index in nodes.indices(self.configuration.size()) {
            let node = self.node(index);
            match per_node(request, node.id()) {
                Some(request) => {
                    if let Some(retries) = &mut self.retries {
                        retries.retain(&request, [index]);
                    }

                    let request = Encoded::new(self.node(0), self.number, &request, envelope);
                    self.send(&request, index, sent_at);
                }
                None => skipped.push(node.id()),
            }
        }
        skipped
    }

    /// Returns the current time, without reading the clock for the first requests of the call.
    fn send_time(&self) -> Instant {
        if self.contacted == 0 {
            self.sent
        } else {
            Instant::now()
        }
    }

    /// Returns the number of nodes contacted so far.
    pub(super) fn contacted(&self) -> usize {
        self.contacted
    }

    /// Sends the same request to each of `nodes`, in order.
    fn send_all(&mut self, request: &Encoded, nodes: Recipients<'_>) {
        let sent_at = self.send_time();
        for index in nodes.indices(self.configuration.size()) {
            self.send(request, index, sent_at);
        }
    }

    /// Sends a request to the node at `index`. Fails the node immediately if its queue is full.
    #[inline]
    fn send(&mut self, request: &Encoded, index: usize, sent_at: Instant) {
        self.contacted += 1;
        self.pending_count += 1;
        match self.enqueue(request, index, sent_at) {
            Ok(()) => self.is_pending[index] = true,
            Err(status) => self.unsent.push((index, never_sent(&status))),
        }
    }

    #[inline]
    fn enqueue(&self, request: &Encoded, index: usize, sent_at: Instant) -> Result<(), Status> {
        let node = self.node(index);
        match (&self.source, request) {
            (Source::NodeStreams(channel), Encoded::NodeStream(id, frame)) => {
                let frame = frame.as_ref().map_err(Status::clone)?;
                let stream = node.stream();
                if !stream.call_ids().is(self.node(0).stream().call_ids()) {
                    let text = "the nodes of a configuration must belong to the same manager";
                    return Err(Status::failed_precondition(text));
                }
                let request = Request::new(channel, index, sent_at, self.streams_replies);
                stream.send(frame, Origin::Call(*id, request))
            }
            (Source::Grpc(rpcs), Encoded::Grpc(request)) => {
                let request = request.clone();
                rpcs.push(Rpc::new(
                    index,
                    node,
                    request,
                    sent_at,
                    self.streams_replies,
                ));
                Ok(())
            }
            // The call has ended.
            _ => Ok(()),
        }
    }

    /// Returns the call id of the latest attempt for the node at `index`.
    #[inline]
    fn id(&self, index: usize) -> CallNumber {
        let retries = self.retries.as_deref();
        retries.map_or(self.number, |retries| retries.nodes[index].id)
    }

    fn node(&self, index: usize) -> &Node {
        self.configuration.node_at(index)
    }

    /// Polls for the next response and its node index. Returns `None` if no request is pending.
    #[inline]
    pub(super) fn poll_next(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<(usize, NodeResponse<Reply>)>> {
        if self.retries.is_some() {
            self.poll_with_retries(cx)
        } else {
            self.poll_attempt(cx)
        }
    }

    /// Polls for the next response that is not a retryable failure.
    #[cold]
    fn poll_with_retries(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<(usize, NodeResponse<Reply>)>> {
        loop {
            self.send_due_retries(cx);
            let (index, error) = match ready!(self.poll_attempt(cx)) {
                Some((index, Err(error))) => (index, error),
                // No RPC is running, but some nodes are backing off.
                None if self.pending_count > 0 => return Poll::Pending,
                next => return Poll::Ready(next),
            };
            let node = self.configuration.node_at(index);
            if let Some(retries) = &mut self.retries
                && retries.nodes[index]
                    .attempts
                    .schedule(node, error.status(), self.deadline)
            {
                self.is_pending[index] = true;
                self.pending_count += 1;
            } else {
                let status = self.final_status(index, error.into_status());
                return Poll::Ready(Some((index, Err(node.info().error(status)))));
            }
        }
    }

    fn send_due_retries(&mut self, cx: &mut Context<'_>) {
        for index in 0..self.is_pending.len() {
            let node = self.configuration.node_at(index);
            if self.is_pending[index]
                && let Some(retries) = &mut self.retries
                && let Poll::Ready(request) = retries.poll_due(index, node, cx)
                && let Err(status) = self.enqueue(&request, index, Instant::now())
            {
                self.unsent.push((index, never_sent(&status)));
            }
        }
    }

    /// Adjusts the status of a node's last attempt to account for its earlier attempts.
    fn final_status(&self, index: usize, status: Status) -> Status {
        match &self.retries {
            Some(retries) => retries.nodes[index].attempts.final_status(status),
            None => status,
        }
    }

    /// Polls for the outcome of the next attempt to finish.
    fn poll_attempt(&mut self, cx: &mut Context<'_>) -> Poll<Option<(usize, NodeResponse<Reply>)>> {
        if self.pending_count == 0 {
            return Poll::Ready(None);
        }
        if let Source::Grpc(_) = self.source {
            return self.poll_rpcs(cx);
        }
        let (index, event) = ready!(self.poll_event(cx));
        let response = match event {
            Event::Reply {
                reply,
                latency,
                server,
            } => {
                let node = self.node(index);
                let limit = node.message_options().max_message_size;
                telemetry::replied(|| node.info().address(), || latency.unwrap_or_default());
                let checked = limit.check("reply", reply.len());
                if self.streams_replies {
                    self.release_capacity(index, &reply)
                } else {
                    self.close(index)
                }
                match checked {
                    Ok(()) => self.count_once(index, server).map(|()| Some(reply)),
                    Err(status) => Err(self.fail_node(index, status)),
                }
            }
            Event::End => {
                self.close(index);
                Ok(None)
            }
            Event::Failed(status) => {
                self.close(index);
                Err(self.node(index).fail(self.sent, status))
            }
        };
        Poll::Ready(Some((index, response)))
    }

    /// Polls the plain gRPC calls, which record latencies and failures themselves.
    fn poll_rpcs(&mut self, cx: &mut Context<'_>) -> Poll<Option<(usize, NodeResponse<Reply>)>> {
        while let Source::Grpc(rpcs) = &mut self.source
            && let Some(next) = ready!(rpcs.poll_next_unpin(cx))
        {
            let Some((next, rpc)) = next else {
                continue;
            };
            let index = rpc.index;
            match next {
                Ok(Some(_)) if self.streams_replies => rpcs.push(rpc),
                _ => self.close(index),
            }
            let response = match next {
                Ok(Some(EncodedReply { bytes, server })) => self
                    .count_once(index, server)
                    .map(|()| Some(Reply::Shared(Box::new(bytes)))),
                Ok(None) => Ok(None),
                Err(status) => Err(self.node(index).info().error(status)),
            };
            return Poll::Ready(Some((index, response)));
        }
        Poll::Ready(None)
    }

    /// Fails the node at `index` if `server` has already replied for another node.
    ///
    /// Each reply identifies its server, so the check holds even if nodes reconnect, move or are
    /// removed during the call.
    #[inline]
    fn count_once(&mut self, index: usize, server: Option<ServerId>) -> Result<(), NodeError> {
        let Some(server) = server else {
            return Ok(());
        };
        match self.servers.iter().find(|(seen, _)| *seen == server) {
            None => self.servers.push((server, index)),
            Some(&(_, first)) if first == index => {}
            Some(&(_, first)) => {
                let status = same_server(self.node(first).info(), self.node(index).info());
                return Err(self.fail_node(index, status));
            }
        }
        Ok(())
    }

    /// Polls for the next node stream event and its node index.
    #[inline]
    fn poll_event(&mut self, cx: &mut Context<'_>) -> Poll<(usize, Event)> {
        if !self.unsent.is_empty() {
            let (index, status) = self.unsent.remove(0);
            return Poll::Ready((index, Event::Failed(status)));
        }
        loop {
            while let Some((index, event)) = self.events.next() {
                // Ignore events from nodes whose request was cancelled.
                if self.is_pending[index] {
                    return Poll::Ready((index, event));
                }
            }
            let Source::NodeStreams(channel) = &self.source else {
                return Poll::Pending;
            };
            if channel.poll_take(&mut self.events, cx).is_pending() {
                return match BlockingCall::current() {
                    Some(blocking) => self.poll_self_deadlock(blocking),
                    None => Poll::Pending,
                };
            }
        }
    }

    /// Detects a self-deadlock: the only pending request is addressed to this process, and is
    /// queued behind the handler that awaits it.
    #[cold]
    fn poll_self_deadlock(&self, blocking: BlockingCall) -> Poll<(usize, Event)> {
        let mut pending = self.pending();
        match (pending.next(), pending.next()) {
            (Some((index, node)), None) if node.stream().is_blocked_by(blocking, self.sent) => {
                node.stream().cancel(self.id(index));
                Poll::Ready((index, Event::Failed(BlockingCall::status())))
            }
            _ => Poll::Pending,
        }
    }

    /// Returns the nodes with a pending request.
    fn pending(&self) -> impl Iterator<Item = (usize, &Node)> {
        let nodes = self.configuration.nodes().enumerate();
        nodes.filter(|(index, _)| self.is_pending[*index])
    }

    /// Returns the payload of the reply that `poll_next` just returned.
    #[inline]
    pub(super) fn payload<'a>(&'a self, reply: &'a Reply) -> Payload<'a> {
        self.events.payload(reply)
    }

    /// Releases the buffer capacity of a streamed reply.
    #[cold]
    fn release_capacity(&self, index: usize, reply: &Reply) {
        if let Source::NodeStreams(channel) = &self.source {
            channel.release(index, reply.len());
        }
    }

    /// Marks the request to the node at `index` as finished.
    #[inline]
    fn close(&mut self, index: usize) {
        self.is_pending[index] = false;
        self.pending_count -= 1;
    }

    /// Cancels and fails the request to `node`, if it is pending.
    pub(super) fn fail_pending(&mut self, node: NodeId, status: Status) -> Option<NodeError> {
        let (index, _) = self.pending().find(|(_, pending)| pending.id() == node)?;
        Some(self.fail_node(index, status))
    }

    /// Records a failure of the node at `index`, and cancels its request if it is pending.
    #[cold]
    pub(super) fn fail_node(&mut self, index: usize, status: Status) -> NodeError {
        if self.is_pending[index] {
            self.close(index);
            self.cancel(index);
        }
        self.node(index).fail(self.sent, status)
    }

    /// Cancels the request to a node. Returns whether it was still unanswered.
    fn cancel(&mut self, index: usize) -> bool {
        let Source::Grpc(rpcs) = &mut self.source else {
            return self.node(index).stream().cancel(self.id(index));
        };
        let rpc = rpcs.iter_mut().find(|rpc| rpc.index == index);
        rpc.is_some_and(|rpc| rpc.replies.take().is_some())
    }

    /// Returns the status for a node that has not answered by the deadline.
    fn late(&self, index: usize) -> Status {
        let node = self.node(index);
        match self.source {
            Source::Grpc(_) => node.channels().deadline_status(),
            _ => node.stream().deadline_status(self.id(index), self.sent),
        }
    }

    /// Cancels all pending requests and returns an error for each: `status`, or a timeout if
    /// `status` is `None`.
    pub(super) fn cancel_all(&mut self, status: Option<&Status>) -> Vec<NodeError> {
        let mut errors = Vec::new();
        for index in 0..self.is_pending.len() {
            if std::mem::take(&mut self.is_pending[index]) {
                let status = status.cloned().unwrap_or_else(|| self.late(index));
                let status = self.final_status(index, status);
                if self.cancel(index) {
                    errors.push(self.node(index).fail(self.sent, status));
                } else {
                    // The node is not at fault, but the caller still needs an outcome for it.
                    errors.push(self.node(index).info().error(status));
                }
            }
        }
        self.pending_count = 0;
        // Drop the reply channel last, so that it is never freed while a stream is locked.
        self.source = Source::None;
        errors
    }

    /// Lets the pending requests continue as stragglers. Their replies are discarded, but still
    /// update each node's latency.
    pub(super) fn detach(&mut self) {
        let channel = match std::mem::replace(&mut self.source, Source::None) {
            Source::NodeStreams(channel) => channel,
            Source::Grpc(rpcs) => return self.detach_rpcs(*rpcs),
            Source::None => return,
        };
        for (index, node) in self.pending() {
            node.stream().detach(self.id(index), self.deadline);
        }
        // No more events can arrive, so record those that are buffered.
        loop {
            while let Some((index, event)) = self.events.next() {
                let node = self.configuration.node_at(index);
                match event {
                    _ if !self.is_pending[index] => {}
                    Event::Failed(status) => drop(node.fail(self.sent, status)),
                    Event::Reply { latency, .. } => {
                        telemetry::replied(
                            || node.info().address(),
                            || latency.unwrap_or_default(),
                        );
                    }
                    Event::End => {}
                }
            }
            channel.take(&mut self.events);
            if self.events.is_empty() {
                break;
            }
        }
        self.is_pending.fill(false);
        channel.recycle(std::mem::take(&mut self.events));
    }

    fn detach_rpcs(&self, rpcs: Rpcs) {
        for Rpc { index, replies } in rpcs {
            if let Some(replies) = replies {
                detach(replies, self.node(index), self.sent, self.deadline);
            }
        }
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        if let Source::NodeStreams(_) = self.source {
            for (index, node) in self.pending() {
                node.stream().cancel(self.id(index));
            }
        }
    }
}

/// A response from a node: a reply, an error, or `None` at the end of its reply stream.
pub(crate) type NodeResponse<R> = Result<Option<R>, NodeError>;

/// The nodes of a configuration that a call contacts next.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Recipients<'a> {
    All,
    /// The nodes at these indices.
    At(&'a [usize]),
}

impl Recipients<'_> {
    /// Returns the node indices for a configuration of `size` nodes.
    #[inline]
    fn indices(self, size: usize) -> impl Iterator<Item = usize> + Clone {
        let (all, some) = match self {
            Self::All => (0..size, &[][..]),
            Self::At(some) => (0..0, some),
        };
        all.chain(some.iter().copied())
    }
}

/// The number of nodes for which a call stores its per-node state without allocating.
pub(crate) const INLINE_NODES: usize = 9;

/// A function that returns the request for one node, or `None` to skip that node.
pub(crate) type PerNode<Request> = Box<dyn FnMut(&Request, NodeId) -> Option<Request> + Send>;
