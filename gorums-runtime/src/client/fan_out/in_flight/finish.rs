//! Cancels or detaches the requests that a call no longer waits for.

use std::time::Duration;

use futures::StreamExt;
use tokio::time::Instant;
use tonic::Status;

use super::{CancelReason, Fate, InFlight, Source};
use crate::client::fan_out::grpc::{self, EncodedReplies, Rpc};
use crate::client::fan_out::state::RequestState;
use crate::client::node_state::NodeError;

/// The time for which a probe outlives a call that cancels its stragglers.
const MAX_PROBE_WAIT: Duration = Duration::from_secs(2);

impl InFlight {
    /// Cancels the request to a node. Returns whether it was still unanswered.
    pub(super) fn cancel(&mut self, index: usize) -> bool {
        let Source::Grpc(rpcs) = &mut self.source else {
            return self.node(index).stream().cancel(self.call_id(index));
        };
        let rpc = rpcs.iter_mut().find(|rpc| rpc.index == index);
        rpc.is_some_and(|rpc| rpc.replies.take().is_some())
    }

    /// Cancels the nodes whose state is `selected`, and returns an error for each.
    #[cold]
    pub(crate) fn cancel_if(
        &mut self,
        selected: fn(RequestState) -> bool,
        reason: CancelReason<'_>,
    ) -> Vec<NodeError> {
        let mut errors = Vec::new();
        for index in 0..self.state.nodes().len() {
            let state = self.state.nodes()[index];
            if !selected(state) {
                continue;
            }

            let mut status = match reason {
                CancelReason::Deadline => self.timeout(index),
                CancelReason::Default(limit) => {
                    let timeout = self.timeout(index);
                    Status::deadline_exceeded(format!("{}; {limit}", timeout.message()))
                }
                CancelReason::Status(status) => status.clone(),
            };

            // A node that has answered is not at fault, but the caller still needs an outcome.
            let is_at_fault = if state.is_in_flight() {
                self.cancel(index)
            } else {
                state != RequestState::UserFuture
            };
            if is_at_fault {
                let info = self.node(index).info();
                status = info.fail_attempt(self.attempt(index), status);
            }

            errors.push(self.fail(index, status));
        }
        errors
    }

    /// Returns the status for a node that has not answered by the deadline.
    fn timeout(&self, index: usize) -> Status {
        if self.state.nodes()[index] == RequestState::UserFuture {
            return Status::deadline_exceeded(
                "the future of `each` or `verify` did not finish before the deadline",
            );
        }

        let node = self.node(index);
        let sent_at = self.state.sent_at(index);
        let timeout = match self.source {
            Source::Grpc(_) => node.channels().deadline_status(),
            _ => node.stream().deadline_status(self.call_id(index), sent_at),
        };

        let Some(stragglers) = node.backlog() else {
            return timeout;
        };
        Status::deadline_exceeded(format!(
            "{}; the node has a backlog of {stragglers} stragglers from earlier calls; limit that \
             with `max_lag`",
            timeout.message()
        ))
    }

    /// Records the decision of the call, and detaches its probes.
    #[inline]
    pub(crate) fn decide(&mut self, fate: Fate) {
        if self.attempts.is_none() {
            return;
        }

        for (index, state) in self.state.decide() {
            if state.is_in_flight() {
                self.detach_probe(index, fate);
            }
        }

        for index in 0..self.state.nodes().len() {
            if !self.state.nodes()[index].is_pending() {
                self.release(index);
            }
        }
    }

    /// Lets a probe continue for a while, even with `cancel_rest`: a slower node would otherwise
    /// stay demoted for good. A shutdown does not wait for it.
    #[cold]
    fn detach_probe(&mut self, index: usize, fate: Fate) {
        let node = &self.target.nodes()[index];
        let attempt = self.attempt(index);
        let mut deadline = self.envelope.deadline;
        if fate == Fate::Cancel {
            deadline = deadline.within(MAX_PROBE_WAIT);
        }

        if let Some(attempts) = &self.attempts {
            attempts.stop_awaiting(index);
        }

        if let Source::Grpc(rpcs) = &mut self.source {
            let rpc = rpcs.iter_mut().find(|rpc| rpc.index == index);
            if let Some(replies) = rpc.and_then(|rpc| rpc.replies.take()) {
                grpc::detach(awaited(replies, fate), node, attempt, deadline, None);
            }
        } else {
            node.stream().detach_probe(self.call_id(index), deadline);
            if fate == Fate::DetachUntilReply {
                node.stream().cancel_after_reply(self.call_id(index));
            }
        }
    }

    /// Ends the call. `decided_at` defaults to the current time.
    #[inline]
    pub(crate) fn finish(&mut self, fate: Fate, decided_at: Option<Instant>) {
        let deadline = self.envelope.deadline;
        // A reply stream that has begun was not lagging so far.
        let lagging_since = |state: RequestState| decided_at.filter(|_| state.is_unanswered());

        match std::mem::replace(&mut self.source, Source::None) {
            Source::NodeStreams(channel) => {
                for (index, &state) in self.state.nodes().iter().enumerate() {
                    if state.is_in_flight() {
                        let stream = self.node(index).stream();
                        let call_id = self.call_id(index);
                        if fate.cancels(state) {
                            stream.cancel(call_id);
                            continue;
                        }

                        stream.detach(call_id, deadline, lagging_since(state));
                        if fate == Fate::DetachUntilReply {
                            stream.cancel_after_reply(call_id);
                        }
                    }
                }

                let events = std::mem::take(&mut self.events);
                channel.close(events, |index, event| {
                    self.record_unread_event(index, event)
                });
            }
            Source::Grpc(rpcs) => {
                // Dropping an RPC cancels it.
                for Rpc { index, replies, .. } in *rpcs {
                    let state = self.state.nodes()[index];
                    if !fate.cancels(state)
                        && let Some(replies) = replies
                    {
                        let replies = awaited(replies, fate);
                        let node = self.node(index);
                        let attempt = self.attempt(index);
                        grpc::detach(replies, node, attempt, deadline, lagging_since(state));
                    }
                }
            }
            Source::None => {}
        }

        self.attempts = None;
    }
}

impl Fate {
    /// Returns whether a request in `state` is cancelled at once.
    #[inline]
    fn cancels(self, state: RequestState) -> bool {
        match self {
            Self::Detach => false,
            Self::DetachUntilReply => state == RequestState::Streaming,
            Self::Cancel => true,
        }
    }
}

/// Returns the part of `replies` that a straggler with this `fate` waits for.
fn awaited(replies: EncodedReplies, fate: Fate) -> EncodedReplies {
    match fate {
        Fate::DetachUntilReply => replies.take(1).boxed(),
        Fate::Detach | Fate::Cancel => replies,
    }
}

impl Drop for InFlight {
    #[inline]
    fn drop(&mut self) {
        if !matches!(self.source, Source::None) {
            self.finish(Fate::Cancel, None);
        }
    }
}
