//! The in-flight requests of one call, independent of its message types.

use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures::StreamExt;
use prost::Message;
use smallvec::SmallVec;
use tokio::time::Instant;
use tonic::Status;

use super::grpc::{Rpc, Rpcs, finish};
use crate::client::configuration::Configuration;
use crate::client::grpc::{EncodedReply, EncodedRequest};
use crate::client::nested::KeptTurn;
use crate::client::node::{Node, same_server};
use crate::client::node_state::NodeError;
use crate::client::options::ReplyLimit;
use crate::client::stream::{Event, Inbox, Mail, Reply, Request, Sender};
use crate::observe::telemetry;
use crate::rpc::status::never_sent;
use crate::rpc::{Deadline, Envelope, MethodDescriptor, NodeId, ServerId, Transport};
use crate::wire::{CallNumber, Frame, Head, Payload};

/// The requests of one call to the nodes of a configuration, on either transport. It knows its messages only encoded, so that
/// it is compiled once and not for each method.
///
/// Dropping it withdraws the call from the nodes that have not replied.
pub(super) struct Requests {
    configuration: Configuration,
    /// Whether a node may reply several times.
    streams_replies: bool,
    /// The number of nodes contacted so far.
    contacted: usize,
    /// The number of the call, the same on all node streams.
    number: CallNumber,
    source: Source,
    /// What has arrived on node streams, and is being read.
    mail: Mail,
    /// For each node, whether it was sent the request, and its answer was not read.
    waits: SmallVec<[bool; USUAL_NODES]>,
    /// The servers that have replied, each with the index of the node that it counts for.
    servers: SmallVec<[(ServerId, usize); USUAL_NODES]>,
    /// The nodes that the request could not be sent to, by their indices.
    refused: Vec<(usize, Status)>,
    /// How many nodes were contacted and may still reply.
    open: usize,
    sent: Instant,
    deadline: Deadline,
}

/// Where the replies come from.
enum Source {
    NodeStreams(Arc<Inbox>),
    Grpc(Box<Rpcs>),
    /// The call has ended, or an interceptor refused it.
    None,
}

/// An encoded request, for any number of nodes.
enum Sealed {
    Message(Result<Frame, Status>),
    Rpc(EncodedRequest),
}

impl Requests {
    /// A call that has its number and has not been sent. Its latency counts from `sent` on.
    pub(super) fn new(
        configuration: Configuration,
        method: &'static MethodDescriptor,
        deadline: Deadline,
        sent: Instant,
    ) -> Self {
        let nodes = configuration.size();
        let (limit, number) = match configuration.any_node() {
            Some(node) => {
                let numbers = node.stream().numbers();
                (node.message_options().reply_limit, numbers.call())
            }
            None => (ReplyLimit::default(), CallNumber::call(0)),
        };
        let (source, mail) = match configuration.transport() {
            Transport::Grpc => (Source::Grpc(Box::default()), Mail::default()),
            Transport::NodeStream => {
                let (inbox, mail) = Inbox::new(method, nodes, limit);
                (Source::NodeStreams(inbox), mail)
            }
        };
        Self {
            configuration,
            streams_replies: method.streams_replies(),
            contacted: 0,
            number,
            source,
            mail,
            waits: SmallVec::from_elem(false, nodes),
            servers: SmallVec::new(),
            refused: Vec::new(),
            open: 0,
            sent,
            deadline,
        }
    }

    /// Fails the call on all nodes with `refusal`, of an interceptor. Nothing is sent.
    #[cold]
    pub(super) fn refuse(&mut self, refusal: &Status) {
        self.source = Source::None;
        self.open = self.configuration.size();
        let refused = (0..self.open).map(|index| (index, refusal.clone()));
        self.refused = refused.collect();
    }

    /// The nodes that the call goes to.
    #[inline]
    pub(super) fn configuration(&self) -> &Configuration {
        &self.configuration
    }

    /// How many nodes were sent the request and may still reply.
    #[inline]
    pub(super) fn len(&self) -> usize {
        self.open
    }

    /// Sends `request` to `nodes`, in their order, or what `per_node` makes of it for each, if it makes one. Returns the nodes
    /// for which it makes none. A node whose queue is full fails at once.
    pub(super) fn contact<R: Message>(
        &mut self,
        request: &R,
        per_node: Option<&mut PerNode<R>>,
        nodes: Contacted<'_>,
        envelope: &Envelope,
    ) -> Vec<NodeId> {
        let first = self.configuration.any_node();
        // None of them is contacted if an interceptor has refused the call.
        let Some(first) = first.filter(|_| !matches!(self.source, Source::None)) else {
            return Vec::new();
        };
        let Some(per_node) = per_node else {
            self.send_all(&self.seal(request, envelope, first), nodes);
            return Vec::new();
        };
        let (made, mut skipped) = (self.begin_contact(), Vec::new());
        for index in nodes.indices(self.configuration.size()) {
            let node = self.node(index);
            match per_node(request, node.id()) {
                Some(request) => self.send(&self.seal(&request, envelope, node), index, made),
                None => skipped.push(node.id()),
            }
        }
        skipped
    }

    /// Encodes a request for nodes like `node`.
    #[inline]
    fn seal(&self, request: &impl Message, envelope: &Envelope, node: &Node) -> Sealed {
        let options = node.message_options();
        if let Source::Grpc(_) = self.source {
            return Sealed::Rpc(EncodedRequest::new(envelope, request, options));
        }
        let head = Head::of_request(self.number, envelope);
        Sealed::Message(head.with_request(request, options.max_message_size))
    }

    /// When the nodes are contacted that are sent a request now.
    fn begin_contact(&self) -> Instant {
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

    /// Sends the same request to all of these nodes, in their order.
    fn send_all(&mut self, request: &Sealed, nodes: Contacted<'_>) {
        let made = self.begin_contact();
        for index in nodes.indices(self.configuration.size()) {
            self.send(request, index, made);
        }
    }

    /// Sends a request to the node at `index`, which is contacted at `made`. If its queue is full, it fails at once.
    #[inline]
    fn send(&mut self, request: &Sealed, index: usize, made: Instant) {
        self.contacted += 1;
        self.open += 1;
        match self.enqueue(request, index, made) {
            Ok(()) => self.waits[index] = true,
            Err(status) => self.refused.push((index, never_sent(&status))),
        }
    }

    #[inline]
    fn enqueue(&self, request: &Sealed, index: usize, made: Instant) -> Result<(), Status> {
        let node = self.node(index);
        match (&self.source, request) {
            (Source::NodeStreams(inbox), Sealed::Message(frame)) => {
                let frame = frame.as_ref().map_err(Status::clone)?;
                let stream = node.stream();
                if !stream.numbers().is(self.node(0).stream().numbers()) {
                    let text =
                        "the node belongs to another manager than the first of its configuration";
                    return Err(Status::failed_precondition(text));
                }
                let request = Request::new(inbox, index, made, self.streams_replies);
                stream.send(frame, Sender::Call(self.number, request))
            }
            (Source::Grpc(rpcs), Sealed::Rpc(request)) => {
                let request = request.clone();
                rpcs.push(Rpc::new(index, node, request, made, self.streams_replies));
                Ok(())
            }
            // The call has ended.
            _ => Ok(()),
        }
    }

    fn node(&self, index: usize) -> &Node {
        self.configuration.node_at(index)
    }

    /// What arrives next, in the order of arrival. `None` once no node may reply any more.
    pub(super) fn poll_next(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<(usize, Arrived<Reply>)>> {
        if self.open == 0 {
            return Poll::Ready(None);
        }
        if let Source::Grpc(_) = self.source {
            return self.poll_rpcs(cx);
        }
        let (index, event) = ready!(self.poll_event(cx));
        let arrived = match event {
            Event::Reply {
                reply,
                latency,
                server,
            } => {
                let node = self.node(index);
                let limit = node.message_options().max_message_size;
                telemetry::replied(|| node.info().address(), || latency.unwrap_or_default());
                let checked = limit.check("reply", reply.len());
                match self.streams_replies {
                    true => self.note_read(index, &reply),
                    false => self.close(index),
                }
                match checked {
                    Ok(()) => self.count_once(index, server).map(|()| Some(reply)),
                    Err(status) => Err(self.give_up(index, status)),
                }
            }
            Event::End => {
                self.close(index);
                Ok(None)
            }
            Event::Failed(status) => {
                self.close(index);
                let node = self.node(index);
                Err(match self.source {
                    // The refusal of an interceptor says nothing about the node.
                    Source::None => node.info().error(status),
                    _ => node.fail(self.sent, status),
                })
            }
        };
        Poll::Ready(Some((index, arrived)))
    }

    /// The same for plain gRPC, where what arrives has been observed.
    fn poll_rpcs(&mut self, cx: &mut Context<'_>) -> Poll<Option<(usize, Arrived<Reply>)>> {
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
            let arrived = match next {
                Ok(Some(EncodedReply { bytes, server })) => self
                    .count_once(index, server)
                    .map(|()| Some(Reply::Shared(Box::new(bytes)))),
                Ok(None) => Ok(None),
                Err(status) => Err(self.node(index).info().error(status)),
            };
            return Poll::Ready(Some((index, arrived)));
        }
        Poll::Ready(None)
    }

    /// Fails the call on the node at `index` if its `server` has already replied for another node.
    ///
    /// Each reply carries its server, so this holds even if nodes reconnect, move or are removed during the call.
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
                return Err(self.give_up(index, status));
            }
        }
        Ok(())
    }

    /// The next event, and the index of its node.
    #[inline]
    fn poll_event(&mut self, cx: &mut Context<'_>) -> Poll<(usize, Event)> {
        if !self.refused.is_empty() {
            let (index, status) = self.refused.remove(0);
            return Poll::Ready((index, Event::Failed(status)));
        }
        loop {
            while let Some((index, event)) = self.mail.next() {
                // Otherwise the node was given up.
                if self.waits[index] {
                    return Poll::Ready((index, event));
                }
            }
            let Source::NodeStreams(inbox) = &self.source else {
                return Poll::Pending;
            };
            if inbox.poll_take(&mut self.mail, cx).is_pending() {
                return match KeptTurn::current() {
                    Some(turn) => self.poll_behind(turn),
                    None => Poll::Pending,
                };
            }
        }
    }

    /// Fails the call if only this process itself has yet to answer it, and cannot, because the handler that waits for the
    /// answer keeps its `turn`.
    #[cold]
    fn poll_behind(&self, turn: KeptTurn) -> Poll<(usize, Event)> {
        let mut waits = self.waiting();
        match (waits.next(), waits.next()) {
            (Some((index, node)), None) if node.stream().is_behind(turn, self.sent) => {
                node.stream().cancel(self.number);
                Poll::Ready((index, Event::Failed(KeptTurn::status())))
            }
            _ => Poll::Pending,
        }
    }

    /// The nodes that have yet to answer.
    fn waiting(&self) -> impl Iterator<Item = (usize, &Node)> {
        let nodes = self.configuration.nodes().enumerate();
        nodes.filter(|(index, _)| self.waits[*index])
    }

    /// The bytes of a reply that has just arrived.
    #[inline]
    pub(super) fn payload<'a>(&'a self, reply: &'a Reply) -> Payload<'a> {
        self.mail.payload(reply)
    }

    /// Makes room for further replies of a node that may send several.
    #[cold]
    fn note_read(&self, index: usize, reply: &Reply) {
        if let Source::NodeStreams(inbox) = &self.source {
            inbox.note_read(index, reply.len());
        }
    }

    /// Notes that a node sends nothing any more.
    #[inline]
    fn close(&mut self, index: usize) {
        self.waits[index] = false;
        self.open -= 1;
    }

    /// Fails the call on a node that may still reply, and withdraws it there. Later messages of the node are ignored.
    pub(super) fn give_up_waiting(&mut self, node: NodeId, status: Status) -> Option<NodeError> {
        let (index, _) = self.waiting().find(|(_, waiting)| waiting.id() == node)?;
        Some(self.give_up(index, status))
    }

    /// The same for any node. If it has replied, only the call fails on it.
    #[cold]
    pub(super) fn give_up(&mut self, index: usize, status: Status) -> NodeError {
        if self.waits[index] {
            self.close(index);
            self.cancel(index);
        }
        self.node(index).fail(self.sent, status)
    }

    /// Withdraws the request from a node. Returns whether the node had yet to answer it.
    fn cancel(&mut self, index: usize) -> bool {
        let Source::Grpc(rpcs) = &mut self.source else {
            return self.node(index).stream().cancel(self.number);
        };
        let rpc = rpcs.iter_mut().find(|rpc| rpc.index == index);
        rpc.is_some_and(|rpc| rpc.replies.take().is_some())
    }

    /// The status of a node that has not answered by the deadline.
    fn late(&self, index: usize) -> Status {
        let node = self.node(index);
        match self.source {
            Source::Grpc(_) => node.link().late(),
            _ => node.stream().late(self.number, self.sent),
        }
    }

    /// Withdraws the call, and returns the errors of the nodes that have not replied: they have failed with `status`, or are
    /// late if there is none.
    pub(super) fn withdraw(&mut self, status: Option<&Status>) -> Vec<NodeError> {
        let mut errors = Vec::new();
        for index in 0..self.waits.len() {
            if std::mem::take(&mut self.waits[index]) {
                let status = status.cloned().unwrap_or_else(|| self.late(index));
                if self.cancel(index) {
                    errors.push(self.node(index).fail(self.sent, status));
                }
            }
        }
        self.open = 0;
        // Dropped last: nodes let go of an inbox with their streams locked.
        self.source = Source::None;
        errors
    }

    /// Lets the call go on at the nodes that have not answered, within their limits. Late replies are ignored, but their
    /// latency counts.
    pub(super) fn let_go(&mut self) {
        let inbox = match std::mem::replace(&mut self.source, Source::None) {
            Source::NodeStreams(inbox) => inbox,
            Source::Grpc(rpcs) => return self.let_rpcs_go(*rpcs),
            Source::None => return,
        };
        for (_, node) in self.waiting() {
            node.stream().let_go(self.number, self.deadline);
        }
        // From here on, nothing arrives.
        loop {
            while let Some((index, event)) = self.mail.next() {
                let node = self.configuration.node_at(index);
                match event {
                    _ if !self.waits[index] => {}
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
            inbox.take(&mut self.mail);
            if self.mail.is_empty() {
                break;
            }
        }
        self.waits.fill(false);
        inbox.recycle(std::mem::take(&mut self.mail));
    }

    fn let_rpcs_go(&self, rpcs: Rpcs) {
        for Rpc { index, replies } in rpcs {
            if let Some(replies) = replies {
                let node = self.node(index).unkept();
                let call = finish(replies, node.clone(), self.sent, self.deadline);
                node.stragglers().push(call);
            }
        }
    }
}

impl Drop for Requests {
    fn drop(&mut self) {
        if let Source::NodeStreams(_) = self.source {
            for (_, node) in self.waiting() {
                node.stream().cancel(self.number);
            }
        }
    }
}

/// What arrives from a node: a reply, an error, or `None` once it sends no more replies although it has not failed.
pub(crate) type Arrived<R> = Result<Option<R>, NodeError>;

/// The nodes of a configuration that a call contacts next.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Contacted<'a> {
    All,
    /// Those at these indices.
    At(&'a [usize]),
}

impl Contacted<'_> {
    /// The indices of the nodes, of `size` nodes.
    #[inline]
    fn indices(self, size: usize) -> impl Iterator<Item = usize> + Clone {
        let (all, some) = match self {
            Self::All => (0..size, &[][..]),
            Self::At(some) => (0..0, some),
        };
        all.chain(some.iter().copied())
    }
}

/// Up to this number of nodes, a call keeps its per-node state in place, without allocating.
pub(crate) const USUAL_NODES: usize = 9;

/// Makes each node's own request, or `None` to skip the node.
pub(crate) type PerNode<Request> = Box<dyn FnMut(&Request, NodeId) -> Option<Request> + Send>;
