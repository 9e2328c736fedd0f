//! The fan-out of one request to the nodes of a configuration.

mod grpc;
mod in_flight;
mod observer;

pub(crate) use in_flight::{Arrived, Contacted, PerNode, USUAL_NODES};
pub(crate) use observer::{Called, Watched, watch};

use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures::Stream;
use prost::Message;
use tokio::time::Instant;
use tonic::Status;

use self::in_flight::Requests;
use crate::client::configuration::Configuration;
use crate::client::node_state::NodeError;
use crate::client::options::{CallOptions, ReplyLimit};
use crate::rpc::{CallOutcome, Deadline, Envelope, Method, NodeId, decode};

/// The requests of one call that are in flight. A stream of what arrives from the nodes, in order of arrival.
///
/// A slow node does not delay the others. Dropping the stream withdraws the requests.
pub(crate) struct FanOut<R> {
    requests: Requests,
    envelope: Envelope,
    watched: Watched,
    reply: PhantomData<fn() -> R>,
}

impl<R: Message + Default + 'static> FanOut<R> {
    /// A call of `request` on nodes of `configuration`, which starts `now`. It is sent to those that are
    /// [contacted](Self::contact).
    pub(crate) fn new<M: Method<Reply = R>>(
        configuration: Configuration,
        request: &mut M::Request,
        mut options: CallOptions,
        deadline: Deadline,
        now: Instant,
    ) -> Self {
        let watched = watch::<M>(&configuration, request, &mut options, deadline, now);
        let mut requests = Requests::new(configuration, &M::DESCRIPTOR, deadline, now);
        Self {
            watched: watched.unwrap_or_else(|refusal| {
                requests.refuse(&refusal);
                Watched::default()
            }),
            requests,
            envelope: Envelope::new::<M>(options.metadata, deadline, now),
            reply: PhantomData,
        }
    }

    /// Sends `request` to `nodes`, in their order, or what `per_node` makes of it for each, if it makes one. Returns the nodes
    /// for which it makes none.
    pub(crate) fn contact<M: Method<Reply = R>>(
        &mut self,
        request: &M::Request,
        per_node: Option<&mut PerNode<M::Request>>,
        nodes: Contacted<'_>,
    ) -> Vec<NodeId> {
        self.requests
            .contact(request, per_node, nodes, &self.envelope)
    }
}

impl<R: Send + 'static> FanOut<R> {
    /// The nodes that the requests go to.
    pub(crate) fn configuration(&self) -> &Configuration {
        self.requests.configuration()
    }

    /// How many of the contacted nodes may still reply.
    pub(crate) fn len(&self) -> usize {
        self.requests.len()
    }

    /// Returns the number of nodes contacted so far.
    pub(crate) fn contacted(&self) -> usize {
        self.requests.contacted()
    }

    /// What a call holds of one node's replies.
    pub(crate) fn reply_limit(&self) -> ReplyLimit {
        let node = self.configuration().any_node();
        node.map_or_else(ReplyLimit::default, |node| {
            node.message_options().reply_limit
        })
    }

    /// Fails the call on a node that may still reply, and withdraws it there. Later messages of the node are ignored.
    pub(crate) fn give_up(&mut self, node: NodeId, status: Status) -> Option<NodeError> {
        let error = self.requests.give_up_waiting(node, status);
        error.inspect(|error| self.show_error(error))
    }

    /// Withdraws the requests, and returns the errors of the nodes that have not replied: they have failed with `status`, or
    /// are late if there is none.
    pub(crate) fn withdraw(&mut self, status: Option<&Status>) -> Vec<NodeError> {
        let errors = self.requests.withdraw(status);
        for error in &errors {
            self.show_error(error);
        }
        errors
    }

    /// Lets the requests go on as stragglers.
    pub(crate) fn let_go(&mut self) {
        self.requests.let_go();
    }

    /// Shows the call's interceptors how it ended.
    pub(crate) fn end(&mut self, outcome: CallOutcome) {
        self.watched.end(outcome);
    }

    fn show_error(&mut self, error: &NodeError) {
        // An error cannot be rejected.
        let _ = self.watched.node::<R>(error.node_id(), Err(error.status()));
    }

    /// Shows a node's outcome to the call's interceptors. Returns what they make of it.
    #[cold]
    fn show(&mut self, node: NodeId, mut outcome: Arrived<R>) -> Arrived<R> {
        let shown = match &mut outcome {
            Ok(Some(reply)) => Ok(reply),
            Ok(None) => return outcome,
            Err(error) => Err(error.status()),
        };
        match self.watched.node(node, shown) {
            Ok(()) => outcome,
            Err(rejection) => self.reject(node, rejection).map_or(outcome, Err),
        }
    }

    /// Fails the call on a node whose reply is rejected. It may still be sending others.
    fn reject(&mut self, node: NodeId, rejection: Status) -> Option<NodeError> {
        let withdrawn = self.requests.give_up_waiting(node, rejection.clone());
        withdrawn.or_else(|| {
            let node = self.configuration().node(node).ok()?;
            Some(node.info().error(rejection))
        })
    }
}

impl<R: Message + Default + 'static> Stream for FanOut<R> {
    type Item = (NodeId, Arrived<R>);

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let Some((index, arrived)) = ready!(self.requests.poll_next(cx)) else {
            return Poll::Ready(None);
        };
        let node = self.configuration().node_at(index).id();
        let arrived = match arrived {
            Ok(Some(reply)) => match decode(self.requests.payload(&reply)) {
                Ok(reply) => Ok(Some(reply)),
                Err(status) => Err(self.requests.give_up(index, status)),
            },
            Ok(None) => Ok(None),
            Err(error) => Err(error),
        };
        let arrived = match self.watched.is_watched() {
            true => self.show(node, arrived),
            false => arrived,
        };
        Poll::Ready(Some((node, arrived)))
    }
}
