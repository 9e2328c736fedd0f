//! A one-way call to one node, in flight.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::time::Instant;

use super::multicast::Multicast;
use super::sending::{Sealed, Sending};
use crate::call::{CallOutcome, Called, Envelope, Method, Watched};
use crate::caller::NodeCaller;
use crate::node_info::NodeError;
use crate::support::debug_fields;
use crate::telemetry::CallSpan;

/// A one-way call to one node, in flight.
///
/// The future is ready once the transport has taken the request or failed; see [`Multicast`](crate::Multicast).
#[must_use = "dropping a unicast withdraws it if it is not sent yet; `detach` lets it go on"]
pub struct Unicast(Multicast);

impl Unicast {
    /// Sends `request` to the node of `caller`. For generated code.
    pub fn start<M: Method>(caller: &NodeCaller, mut request: M::Request) -> Self {
        let mut options = caller.options().clone();
        let now = Instant::now();
        let deadline = options.deadline(now);
        let withdrawal = options.withdrawal();
        let node = caller.as_node().clone();
        let span = CallSpan::unicast(M::DESCRIPTOR, &node.info().address(), options.timeout);
        let called = Called {
            configuration: None,
            messages: node.message_options(),
            started: now,
        };
        let nodes = std::iter::once(node.id());
        let watched = span
            .in_scope(|| Watched::start::<M>(called, nodes, &mut request, &mut options, deadline));
        let envelope = Envelope::new::<M>(options.metadata, deadline, now);
        let (sending, watched) = match watched {
            Ok(watched) => {
                let sending = span.in_scope(|| {
                    let request = Sealed::new(&node, &request, &envelope);
                    Sending::start(node, request, deadline)
                });
                (sending, watched)
            }
            Err(refusal) => (Sending::refused(node, refusal), Watched::default()),
        };
        Self(Multicast {
            method: M::DESCRIPTOR.full_name(),
            nodes: 1,
            sending: vec![sending],
            failed: Vec::new(),
            panicked: None,
            span,
            watched,
            withdrawal,
        })
    }

    /// Lets the call go on in the background. If the node is at its limit of one-way calls, the request is dropped. The
    /// call does not keep the node connected: it has two seconds to reach a node whose last handle is dropped.
    pub fn detach(self) {
        self.0.detach();
    }
}

impl Future for Unicast {
    type Output = Result<(), NodeError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let error = ready!(self.0.poll_sent(cx)).pop();
        let outcome = error.as_ref().map_or(CallOutcome::Sent, Into::into);
        self.0.end(outcome);
        Poll::Ready(error.map_or(Ok(()), Err))
    }
}

debug_fields!(Unicast, |it| (it.0.sending));
