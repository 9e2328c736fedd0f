//! The state of per-node retries within one call.

use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::{Buf, BufMut, Bytes};
use futures::FutureExt;
use prost::encoding::{DecodeContext, WireType, skip_field};
use prost::{DecodeError, Message};
use tokio_util::sync::WaitForCancellationFutureOwned;
use tonic::Status;

use super::encoded::Encoded;
use crate::client::node::Node;
use crate::client::options::Retry;
use crate::rpc::status::may_be_handled;
use crate::rpc::{Deadline, DeadlineTimer, Envelope};
use crate::wire::CallNumber;

/// The attempts to send one request to one node.
pub(crate) struct Attempts {
    policy: Retry,
    failures: u32,
    /// Whether the node may have handled an earlier attempt.
    may_be_handled: bool,
    /// The timer for the next attempt, and the signal that the node has closed.
    backoff: Option<(DeadlineTimer, Pin<Box<WaitForCancellationFutureOwned>>)>,
}

impl Attempts {
    pub(crate) fn new(policy: Retry) -> Self {
        Self {
            policy,
            failures: 0,
            may_be_handled: false,
            backoff: None,
        }
    }

    /// Records a failed attempt, and schedules another if possible. Returns whether it did.
    pub(crate) fn schedule(&mut self, node: &Node, status: &Status, deadline: Deadline) -> bool {
        self.failures += 1;
        self.may_be_handled |= may_be_handled(status);
        let delay = self.policy.backoff.delay(self.failures);
        let will_retry = self.failures < self.policy.max_attempts
            && self.policy.applies_to(status.code())
            && deadline.remaining().is_none_or(|left| delay < left)
            && !node.info().is_closed()
            && !node.info().drain.has_begun();
        if will_retry {
            // The retry would otherwise meet the same remembered connection error.
            node.channels().expedite();
            let closed = node.tasks().closed().clone().cancelled_owned();
            self.backoff = Some((Deadline::after(Some(delay)).timer(), Box::pin(closed)));
        }
        will_retry
    }

    /// Completes once for each scheduled attempt, when it is due. If the node closes, the attempt
    /// is due at once, so that its failure ends the wait.
    pub(crate) fn poll_due(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.backoff
            .take_if(|(timer, closed)| {
                timer.poll_unpin(cx).is_ready() || closed.poll_unpin(cx).is_ready()
            })
            .map_or(Poll::Pending, |_| Poll::Ready(()))
    }

    /// Removes the "never sent" mark from the last status if an earlier attempt may have arrived.
    pub(crate) fn final_status(&self, status: Status) -> Status {
        if self.may_be_handled && !may_be_handled(&status) {
            return Status::new(status.code(), status.message());
        }
        status
    }
}

/// Allocates the id for a retry. A node stream must never see the same id twice.
pub(crate) fn retry_id(node: &Node, previous: CallNumber) -> CallNumber {
    let id = node.stream().call_ids().call();
    // A spawned call is no longer polled by the handler that made it.
    if CallNumber::is_nested(previous.get()) {
        id.nested()
    } else {
        id
    }
}

/// The retries of a call to several nodes.
pub(super) struct Retries {
    envelope: Envelope,
    /// Indexed like the nodes of the configuration.
    pub(super) nodes: Vec<NodeRetries>,
}

pub(super) struct NodeRetries {
    pub(super) attempts: Attempts,
    /// The call id of the latest attempt.
    pub(super) id: CallNumber,
    request: Serialized,
}

impl Retries {
    pub(super) fn new(policy: Retry, envelope: Envelope, id: CallNumber, nodes: usize) -> Self {
        let node = |_| NodeRetries {
            attempts: Attempts::new(policy),
            id,
            request: Serialized::default(),
        };
        Self {
            envelope,
            nodes: (0..nodes).map(node).collect(),
        }
    }

    /// Keeps one copy of `request` for the nodes at `indices`.
    #[cold]
    pub(super) fn retain(
        &mut self,
        request: &impl Message,
        indices: impl IntoIterator<Item = usize>,
    ) {
        let request = Serialized(request.encode_to_vec().into());
        for index in indices {
            self.nodes[index].request = request.clone();
        }
    }

    /// Returns the next attempt for the `node` at `index` when it is due.
    pub(super) fn poll_due(
        &mut self,
        index: usize,
        node: &Node,
        cx: &mut Context<'_>,
    ) -> Poll<Encoded> {
        let state = &mut self.nodes[index];
        state.attempts.poll_due(cx).map(|()| {
            state.id = retry_id(node, state.id);
            self.envelope.refresh_timeout();
            Encoded::new(node, state.id, &state.request, &self.envelope)
        })
    }
}

/// A serialized request, which can be framed again with a new id and timeout.
#[derive(Clone, Default)]
struct Serialized(Bytes);

impl Message for Serialized {
    fn encode_raw(&self, buffer: &mut impl BufMut) {
        buffer.put_slice(&self.0);
    }

    fn encoded_len(&self) -> usize {
        self.0.len()
    }

    fn merge_field(
        &mut self,
        tag: u32,
        wire_type: WireType,
        buffer: &mut impl Buf,
        context: DecodeContext,
    ) -> Result<(), DecodeError> {
        skip_field(wire_type, tag, buffer, context)
    }

    fn clear(&mut self) {
        self.0.clear();
    }
}
