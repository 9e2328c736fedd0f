//! The pause of a call that has failed early, which keeps a retry loop at the pace of its nodes.
//!
//! Such a call can fail at once, and still leaves a request at each healthy node. A loop without a
//! back-off would thus send requests faster than the nodes handle them. After an outage, its first
//! successful call would wait for that whole backlog.

use std::task::{Context, Poll};
use std::time::Duration;

use tokio::time::Instant;
use tonic::Code;

use super::error::QuorumCallError;
use crate::client::fan_out::{AnySlot, CallTimer, FanOut, RequestState};
use crate::client::node::Node;

const MAX_PAUSE: Duration = Duration::from_secs(1);

/// A failed call's wait for the nodes that have a backlog of failed calls.
pub(super) struct Pause {
    pub(super) error: QuorumCallError,
    awaited: Vec<Awaited>,
    ends_at: Instant,
    timer: CallTimer,
}

/// A node that has not answered the call.
struct Awaited {
    node: Node,
    /// The number of stragglers that the node had answered at the start of the pause.
    answered: u64,
}

impl Pause {
    /// Returns the pause that must precede `error`, or else returns that error.
    pub(super) fn before(
        error: QuorumCallError,
        fan_out: &FanOut,
    ) -> Result<Box<Self>, QuorumCallError> {
        // Any other code is an answer, such as a refusal, and no sign of an outage.
        let mut errors = error.errors().iter();
        if !errors.any(|error| error.code() == Code::Unavailable) {
            return Err(error);
        }

        let mut awaited = Vec::new();
        for node in fan_out.nodes_in(RequestState::is_in_flight) {
            let has_backlog = node.record_early_failure();
            if has_backlog {
                awaited.push(Awaited {
                    node: node.without_guard(),
                    answered: node.answered_stragglers(),
                });
            }
        }
        if awaited.is_empty() {
            return Err(error);
        }

        Ok(Box::new(Self {
            error,
            awaited,
            ends_at: Instant::now() + MAX_PAUSE,
            timer: CallTimer::for_limit(),
        }))
    }

    /// Polls for the end of the pause, and discards the responses.
    pub(super) fn poll_end(
        &mut self,
        fan_out: &mut FanOut,
        slot: &mut dyn AnySlot,
        cx: &mut Context<'_>,
    ) -> Poll<()> {
        while let Poll::Ready(Some((id, _))) = fan_out.poll_response(slot, cx) {
            // A server also fails a hung handler at the deadline, which is no answer.
            if fan_out.scope.deadline.has_passed() {
                return Poll::Ready(());
            }
            self.awaited.retain(|awaited| awaited.node.id() != id);
        }

        let Some(Awaited { node, .. }) = self.awaited.first() else {
            return Poll::Ready(());
        };
        if fan_out.tasks().is_closed()
            || fan_out.poll_deadline(cx).is_ready()
            || fan_out.scope.poll_parent_cancelled(cx).is_ready()
        {
            return Poll::Ready(());
        }
        self.timer.poll_limit(self.ends_at, node, cx)
    }
}

/// Keeps a hung node from delaying each further call, even if the caller leaves during the pause.
impl Drop for Pause {
    fn drop(&mut self) {
        for Awaited { node, answered } in &self.awaited {
            node.record_unanswered_pause(*answered);
        }
    }
}
