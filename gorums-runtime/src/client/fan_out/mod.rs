//! Sends one request to the nodes of a configuration and collects their responses.

mod encoded;
mod grpc;
mod in_flight;
mod observer;
mod retries;
mod scope;

pub(crate) use encoded::Encoded;
pub(crate) use in_flight::{INLINE_NODES, NodeResponse, PerNode, Recipients};
pub(crate) use retries::{Attempts, retry_id};
pub(crate) use scope::{CallKind, CallScope, Rejection};

use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures::Stream;
use prost::Message;
use tonic::{Code, Status};

use self::in_flight::InFlight;
use crate::client::configuration::Configuration;
use crate::client::node_state::NodeError;
use crate::client::options::{CallOptions, DEFAULT_REPLY_LIMIT};
use crate::rpc::{Envelope, Method, NodeId, decode};
use crate::wire::Capacity;

/// The in-flight requests of one call, as a stream of responses in arrival order.
///
/// A slow node does not delay the others. Dropping the stream cancels the requests.
pub(crate) struct FanOut<R> {
    requests: InFlight,
    envelope: Envelope,
    pub(crate) scope: CallScope,
    /// The number of nodes that have failed with `Unavailable`.
    unavailable: usize,
    reply: PhantomData<fn() -> R>,
}

impl<R: Message + Default + 'static> FanOut<R> {
    /// Creates the fan-out. Nothing is sent until [`contact`](Self::contact) is called.
    pub(crate) fn new<M: Method<Reply = R>>(
        configuration: Configuration,
        options: CallOptions,
        scope: CallScope,
    ) -> Self {
        let (deadline, now) = (scope.deadline, scope.started_at);
        let retry = options.retry_for(&M::DESCRIPTOR);
        let envelope = Envelope::new::<M>(options.metadata, deadline, now);
        Self {
            requests: InFlight::new(configuration, &envelope, retry, now),
            scope,
            envelope,
            unavailable: 0,
            reply: PhantomData,
        }
    }

    /// Sends `request` to `nodes` in order, mapped by `per_node` if given. Returns the nodes that
    /// `per_node` skipped.
    pub(crate) fn contact<M: Method<Reply = R>>(
        &mut self,
        request: &M::Request,
        per_node: Option<&mut PerNode<M::Request>>,
        nodes: Recipients<'_>,
    ) -> Vec<NodeId> {
        if self.contacted() > 0 {
            self.envelope.refresh_timeout();
        }
        self.requests
            .contact(request, per_node, nodes, &self.envelope)
    }
}

impl<R: Send + 'static> FanOut<R> {
    pub(crate) fn configuration(&self) -> &Configuration {
        self.requests.configuration()
    }

    /// Returns the number of contacted nodes that may still reply.
    pub(crate) fn len(&self) -> usize {
        self.requests.len()
    }

    /// Returns the number of nodes contacted so far.
    pub(crate) fn contacted(&self) -> usize {
        self.requests.contacted()
    }

    /// Returns the limit on buffered replies per node.
    pub(crate) fn reply_limit(&self) -> Capacity {
        let node = self.configuration().any_node();
        node.map_or(DEFAULT_REPLY_LIMIT, |node| {
            node.message_options().reply_limit
        })
    }

    /// Cancels the pending request to `node` and fails it with `status`. Later messages from the
    /// node are ignored.
    pub(crate) fn fail_node(&mut self, node: NodeId, status: Status) -> Option<NodeError> {
        let error = self.requests.fail_pending(node, status);
        error.inspect(|error| self.scope.observer.failed(error))
    }

    /// Cancels all pending requests and returns an error for each: `status`, or a timeout if
    /// `status` is `None`.
    pub(crate) fn cancel_all(&mut self, status: Option<&Status>) -> Vec<NodeError> {
        let errors = self.requests.cancel_all(status);
        for error in &errors {
            self.scope.observer.failed(error);
        }
        errors
    }

    /// Lets the pending requests continue in the background as stragglers.
    pub(crate) fn detach(&mut self) {
        self.requests.detach();
    }

    /// Expedites reconnection once no more than a bare majority is left.
    ///
    /// Waiting until the quorum is lost would fail the calls in flight at that moment. They cannot be sent again,
    /// because later calls may have overtaken them.
    #[cold]
    fn record_unavailable(&mut self, index: usize) {
        self.unavailable += 1;
        let tolerated = (self.configuration().size() - 1) / 2;
        if self.unavailable == tolerated {
            self.expedite_reconnects();
        } else if self.unavailable > tolerated {
            self.configuration().node_at(index).channels().expedite();
        }
    }

    /// Shortens the back-off of all nodes that cannot be reached.
    #[cold]
    pub(crate) fn expedite_reconnects(&self) {
        if self.unavailable > 0 {
            for node in self.configuration().nodes() {
                node.channels().expedite();
            }
        }
    }

    /// Passes a node's response through the interceptors, which may modify or reject it.
    #[cold]
    fn intercept(&mut self, node: NodeId, mut outcome: NodeResponse<R>) -> NodeResponse<R> {
        let result = match &mut outcome {
            Ok(Some(reply)) => Ok(reply),
            Ok(None) => return outcome,
            Err(error) => Err(error.status()),
        };
        match self.scope.observer.node(node, result) {
            Ok(()) => outcome,
            Err(rejection) => self.reject(node, rejection).map_or(outcome, Err),
        }
    }

    /// Fails a node whose reply an interceptor rejected, and cancels its reply stream if it has
    /// one.
    fn reject(&mut self, node: NodeId, rejection: Status) -> Option<NodeError> {
        let cancelled = self.requests.fail_pending(node, rejection.clone());
        cancelled.or_else(|| {
            let node = self.configuration().node(node).ok()?;
            Some(node.info().error(rejection))
        })
    }
}

impl<R: Message + Default + 'static> Stream for FanOut<R> {
    type Item = (NodeId, NodeResponse<R>);

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let Some((index, response)) = ready!(self.requests.poll_next(cx)) else {
            return Poll::Ready(None);
        };
        let node = self.configuration().node_at(index).id();
        let response = match response {
            Ok(Some(reply)) => match decode(self.requests.payload(&reply)) {
                Ok(reply) => {
                    self.scope.record_reply(node);
                    Ok(Some(reply))
                }
                Err(status) => Err(self.requests.fail_node(index, status)),
            },
            Ok(None) => Ok(None),
            Err(error) => {
                if error.code() == Code::Unavailable {
                    self.record_unavailable(index);
                }
                Err(error)
            }
        };
        let response = if self.scope.observer.has_watches() {
            self.intercept(node, response)
        } else {
            response
        };
        Poll::Ready(Some((node, response)))
    }
}
