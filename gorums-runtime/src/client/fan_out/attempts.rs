//! The resources of a call that sends requests after its start: retries, replacements, hedges, and
//! calls that waited.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, BufMut, Bytes};
use futures::FutureExt;
use prost::encoding::{DecodeContext, WireType, skip_field};
use prost::{DecodeError, Message};
use tokio::time::Instant;
use tokio_util::sync::WaitForCancellationFutureOwned;
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::encoded::Encoded;
use super::waiting::Waiting;
use crate::client::node::Node;
use crate::client::node_state::DrainToken;
use crate::client::options::Retry;
use crate::rpc::{Deadline, DeadlineTimer, Encode, Envelope};
use crate::wire::CallId;

/// The call ids, retained requests, shutdown tokens and timer of a call's attempts.
pub(super) struct Attempts {
    /// Indexed like the nodes of the call.
    nodes: Box<[NodeAttempt]>,
    retry: Option<Retry>,
    /// Until the first back-off, [`poll_closed`](Self::poll_closed) need not visit the nodes.
    has_backed_off: bool,
    timer: Option<(Instant, DeadlineTimer)>,
    /// Set until a call that waited for admission has sent its first requests.
    pub(super) waited: Option<Box<Waiting>>,
}

struct NodeAttempt {
    /// The call id of the latest attempt.
    call_id: CallId,
    request: Serialized,
    hold: Hold,
    /// The signal that the node has closed. Set during a back-off.
    closed: Option<Pin<Box<WaitForCancellationFutureOwned>>>,
}

/// A call's claim on the shutdown of one node, which lasts until its last attempt there has ended.
enum Hold {
    None,
    Standby(#[expect(dead_code, reason = "it is held to be dropped")] TaskTrackerToken),
    Contacted(DrainToken),
}

impl Attempts {
    #[cold]
    pub(super) fn new(
        nodes: &[Node],
        call_id: CallId,
        envelope: &Envelope,
        retry: Option<Retry>,
        waited: Option<Box<Waiting>>,
    ) -> Box<Self> {
        // A reply stream may never end, so a shutdown does not wait for it.
        let is_awaited = !envelope.method.streams_replies();
        let attempts = nodes.iter().enumerate().map(|(index, node)| {
            let token = match &waited {
                Some(waited) => waited.standby(index),
                None => node.info().drain.track_standby().filter(|_| is_awaited),
            };
            NodeAttempt {
                call_id,
                request: Serialized::default(),
                hold: token.map_or(Hold::None, Hold::Standby),
                closed: None,
            }
        });

        Box::new(Self {
            nodes: attempts.collect(),
            retry,
            has_backed_off: false,
            timer: None,
            waited,
        })
    }

    /// Returns the call id of the latest attempt for the node at `index`.
    pub(super) fn call_id(&self, index: usize) -> CallId {
        self.nodes[index].call_id
    }

    /// Keeps one copy of `request` for the retries of the nodes at `indices`.
    #[cold]
    pub(super) fn retain(
        &mut self,
        request: &dyn Encode,
        indices: impl IntoIterator<Item = usize>,
    ) {
        if self.retry.is_some() {
            let request = Serialized(request.to_vec().into());
            for index in indices {
                self.nodes[index].request = request.clone();
            }
        }
    }

    /// Returns the shutdown token for an attempt at `node`, unless the call started too late.
    pub(super) fn drain_token(&mut self, index: usize, node: &Node) -> Option<DrainToken> {
        let hold = &mut self.nodes[index].hold;
        let token = match hold {
            Hold::None => return None,
            Hold::Standby(_) => node.info().drain.track_call().with_retry(self.retry),
            Hold::Contacted(token) => DrainToken::clone(token),
        };
        *hold = Hold::Contacted(DrainToken::clone(&token));
        Some(token)
    }

    /// Lets a shutdown proceed although the request to the node at `index` is still in flight.
    pub(super) fn stop_awaiting(&self, index: usize) {
        if let Hold::Contacted(token) = &self.nodes[index].hold {
            token.release();
        }
    }

    /// Frees the resources of a node that gets no further attempt.
    pub(super) fn release(&mut self, index: usize) {
        let attempt = &mut self.nodes[index];
        attempt.request.clear();
        attempt.hold = Hold::None;
        attempt.closed = None;
    }

    /// Starts to watch `node`, whose back-off must end if it closes.
    pub(super) fn back_off(&mut self, index: usize, node: &Node) {
        let closed = node.tasks().closed().clone().cancelled_owned();
        self.nodes[index].closed = Some(Box::pin(closed));
        self.has_backed_off = true;
    }

    /// Polls for a node that has closed during its back-off.
    pub(super) fn poll_closed(&mut self, cx: &mut Context<'_>) -> Poll<usize> {
        if !self.has_backed_off {
            return Poll::Pending;
        }

        for (index, attempt) in self.nodes.iter_mut().enumerate() {
            let Some(closed) = &mut attempt.closed else {
                continue;
            };
            if closed.poll_unpin(cx).is_ready() {
                attempt.closed = None;
                return Poll::Ready(index);
            }
        }
        Poll::Pending
    }

    /// Encodes another attempt for the `node` at `index`.
    pub(super) fn retry(&mut self, index: usize, node: &Node, envelope: &Envelope) -> Encoded {
        let attempt = &mut self.nodes[index];

        // A node stream must never see the same id twice.
        let call_id = node.stream().call_ids().call();
        // Copy the mark of a nested call from the previous id, because a spawned call is no longer
        // polled by the handler that made it.
        let is_nested = CallId::is_nested(attempt.call_id.get());
        attempt.call_id = if is_nested { call_id.nested() } else { call_id };

        attempt.closed = None;
        Encoded::new(node, attempt.call_id, &attempt.request, envelope)
    }

    /// Completes at `at`, which replaces the time of the previous poll.
    pub(super) fn poll_timer(&mut self, at: Option<Instant>, cx: &mut Context<'_>) -> Poll<()> {
        if self.timer.as_ref().map(|(at, _)| *at) != at {
            self.timer = at.map(|at| (at, Deadline::at(at).timer()));
        }

        let Some((_, timer)) = &mut self.timer else {
            return Poll::Pending;
        };
        ready!(timer.poll_unpin(cx));
        self.timer = None;
        Poll::Ready(())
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
        self.0 = Bytes::new();
    }
}
