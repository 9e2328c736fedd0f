//! The state machine of a call: one state for each of its nodes.
//!
//! ```text
//!                      ┌──► Probing ──┐
//! NotContacted ────────┼──► InFlight ─┼──► Streaming ──► Answered
//!      │               │       ▼      │        │
//!      ▼               │      Late ───┼────────┴───────► Failed
//!   Skipped            │              ▼                    ▲
//!                      └───────── BackingOff ──────────────┘
//! ```
//!
//! A unary reply leads straight to `Answered`, or to `UserFuture` while it is verified. The nodes
//! of `each` start in `UserFuture`, which ends in `Answered` or `Failed`. At the decision, an
//! unanswered probe becomes `Abandoned`.

use std::iter;

use smallvec::SmallVec;
use tokio::time::Instant;
use tonic::Status;

use super::selection::Selection;
use crate::client::node::Node;
use crate::client::options::Retry;
use crate::rpc::Deadline;
use crate::rpc::status::{may_be_handled, maybe_sent};
use crate::util::emit;

/// The number of nodes for which a call stores its per-node state without allocating.
pub(crate) const INLINE_NODES: usize = 9;

/// The state of a call's request to one node, over all its attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
// An explicit tag makes the tests for a set of states cheap.
#[repr(u8)]
pub(crate) enum RequestState {
    NotContacted,
    /// The per-node function returned no request.
    Skipped,
    InFlight,
    /// In flight for longer than the hedging delay.
    Late,
    /// In flight in addition to a quorum, to find out how the node is doing.
    Probing,
    /// In flight, with at least one streamed reply.
    Streaming,
    /// A user's future runs for the node: the steps of `each`, or the verification of its reply.
    UserFuture,
    /// An attempt has failed, and another is scheduled.
    BackingOff {
        /// Whether a thrifty call contacts a replacement in the meantime.
        is_replaced: bool,
    },
    Answered,
    Failed,
    /// The node was only probed, and the decided call no longer follows it.
    Abandoned,
}

impl RequestState {
    /// Returns whether the transport holds a request.
    #[inline]
    pub(crate) fn is_in_flight(self) -> bool {
        matches!(
            self,
            Self::InFlight | Self::Late | Self::Probing | Self::Streaming
        )
    }

    /// Returns whether the node was contacted and may still reply.
    #[inline]
    pub(crate) fn is_pending(self) -> bool {
        self.is_in_flight() || matches!(self, Self::BackingOff { .. } | Self::UserFuture)
    }

    /// Returns whether the node was contacted, and has neither replied nor failed.
    pub(crate) fn is_unanswered(self) -> bool {
        self.is_pending() && self != Self::Streaming
    }
}

/// The state machine of one call. It does no I/O and sets no timers.
///
/// Its owner reports events, performs each [`next_action`](Self::next_action), and asks again at
/// [`wake_at`](Self::wake_at). Each contacted node ends exactly once, as `Answered`, `Failed` or
/// `Abandoned`.
#[derive(Debug)]
pub(super) struct CallState {
    nodes: SmallVec<RequestState, INLINE_NODES>,
    /// The number of pending nodes, so that a poll need not count them.
    pending: usize,
    uncontacted: usize,
    has_reply: bool,
    started_at: Instant,
    /// `None` for an ordinary call, which sends all its requests once, at the start.
    policy: Option<Box<Policy>>,
}

/// The state of a call that retries or is thrifty.
#[derive(Debug)]
struct Policy {
    deadline: Deadline,
    retry: Option<Retry>,
    /// `None` unless the call is thrifty and undecided.
    selection: Option<Selection>,
    histories: Box<[History]>,
    /// No node is due before this time, so a poll need not visit the nodes.
    first_due_at: Option<Instant>,
    /// `false` if no request is `Late`, so a reply need not visit the nodes either.
    may_have_late: bool,
}

/// The attempts at one node.
#[derive(Clone, Debug)]
struct History {
    /// The start of the latest attempt.
    sent_at: Instant,
    /// The time at which the node leaves `InFlight` for `Late`, or ends its back-off.
    due_at: Option<Instant>,
    failures: u32,
    /// Whether the node may have handled a failed attempt.
    may_be_handled: bool,
}

/// The requests that a call must send.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// The first attempt for each of these nodes.
    Contact(Vec<usize>),
    /// Another attempt for this node.
    Retry(usize),
}

impl CallState {
    /// Creates the state of a call to `nodes` nodes.
    #[inline(always)]
    pub(super) fn new(
        nodes: usize,
        started_at: Instant,
        deadline: Deadline,
        retry: Option<Retry>,
        selection: Option<Selection>,
    ) -> Self {
        let policy = (retry.is_some() || selection.is_some()).then(|| {
            let history = History {
                sent_at: started_at,
                due_at: None,
                failures: 0,
                may_be_handled: false,
            };
            Box::new(Policy {
                deadline,
                retry,
                selection,
                histories: vec![history; nodes].into(),
                first_due_at: None,
                may_have_late: false,
            })
        });

        Self {
            nodes: iter::repeat_n(RequestState::NotContacted, nodes).collect(),
            pending: 0,
            uncontacted: nodes,
            has_reply: false,
            started_at,
            policy,
        }
    }

    /// Returns the state of each node, in the order of the configuration.
    #[inline]
    pub(super) fn nodes(&self) -> &[RequestState] {
        &self.nodes
    }

    /// Returns the number of contacted nodes that may still reply.
    #[inline]
    pub(super) fn pending(&self) -> usize {
        self.pending
    }

    /// Returns the number of nodes that are `NotContacted`.
    #[inline]
    pub(super) fn uncontacted(&self) -> usize {
        self.uncontacted
    }

    /// Returns whether any node has replied.
    #[inline]
    pub(super) fn has_reply(&self) -> bool {
        self.has_reply
    }

    /// Returns the start of the latest attempt at the node at `index`.
    #[inline]
    pub(super) fn sent_at(&self, index: usize) -> Instant {
        match &self.policy {
            None => self.started_at,
            Some(policy) => policy.histories[index].sent_at,
        }
    }

    /// Starts an attempt. An ordinary call ignores `now`.
    #[inline]
    pub(super) fn send(&mut self, index: usize, nodes: &[Node], now: Instant) {
        let state = match &mut self.policy {
            None => RequestState::InFlight,
            Some(policy) => policy.send(index, &nodes[index], now),
        };
        self.set(index, state);
    }

    /// Records that the per-node function has no request for the node.
    pub(super) fn skip(&mut self, index: usize) {
        self.set(index, RequestState::Skipped);
        if let Some(selection) = self.selection() {
            selection.replace();
        }
    }

    /// Records that a user's future runs for the node, after its reply if it has a request in
    /// flight.
    pub(super) fn run_user_future(&mut self, index: usize, nodes: &[Node]) {
        if let Some(policy) = &self.policy {
            policy.first_reply(index, &self.nodes, nodes);
        }
        self.set(index, RequestState::UserFuture);
    }

    /// Records an accepted reply. More may follow if it `is_streamed`.
    #[inline(always)]
    pub(super) fn reply(&mut self, index: usize, nodes: &[Node], is_streamed: bool) {
        if let Some(policy) = &self.policy
            && !matches!(
                self.nodes[index],
                RequestState::Streaming | RequestState::UserFuture
            )
        {
            policy.first_reply(index, &self.nodes, nodes);
        }

        self.has_reply = true;
        let state = if is_streamed {
            RequestState::Streaming
        } else {
            RequestState::Answered
        };
        self.set(index, state);
    }

    /// Records the end of a reply stream. A stream without replies does not count for a quorum.
    pub(super) fn end_stream(&mut self, index: usize) {
        if self.nodes[index] == RequestState::Streaming {
            self.set(index, RequestState::Answered);
            return;
        }

        self.set(index, RequestState::Failed);
        if let Some(selection) = self.selection() {
            selection.replace();
        }
    }

    /// Schedules another attempt after a failure with `status`, if the policy allows one. Otherwise
    /// returns `false`, and the caller must [`fail`](Self::fail) the node.
    pub(super) fn back_off(
        &mut self,
        index: usize,
        node: &Node,
        status: &Status,
        now: Instant,
    ) -> bool {
        let Some(policy) = &mut self.policy else {
            return false;
        };
        if !policy.schedule_retry(index, node, status, now) {
            return false;
        }

        let is_replaced = match &mut policy.selection {
            Some(selection) => selection.replace_failed(status.code()),
            None => false,
        };
        emit!(trace, node = %node.id(), "backing off before a retry");
        self.set(index, RequestState::BackingOff { is_replaced });
        true
    }

    /// Makes the next attempt of a node that is backing off due at `now`.
    pub(super) fn skip_back_off(&mut self, index: usize, now: Instant) {
        if let Some(policy) = &mut self.policy
            && matches!(self.nodes[index], RequestState::BackingOff { .. })
        {
            policy.set_due(index, Some(now));
        }
    }

    /// Fails a pending node for good. Returns `status`, without its "never sent" mark if an earlier
    /// attempt may have arrived.
    pub(super) fn fail(&mut self, index: usize, status: Status) -> Status {
        self.set(index, RequestState::Failed);
        let Some(policy) = &mut self.policy else {
            return status;
        };

        if let Some(selection) = &mut policy.selection {
            selection.replace_failed(status.code());
        }

        if policy.histories[index].may_be_handled {
            return maybe_sent(status);
        }
        status
    }

    /// Records the decision. Pending nodes become stragglers, and no other node is contacted.
    /// Returns the pending probes with their last states, which the caller must detach.
    #[inline]
    pub(super) fn decide(&mut self) -> Vec<(usize, RequestState)> {
        let Some(policy) = &mut self.policy else {
            return Vec::new();
        };
        let Some(selection) = policy.selection.take() else {
            return Vec::new();
        };

        let probes: Vec<_> = self
            .nodes
            .iter()
            .copied()
            .enumerate()
            .filter(|(index, state)| selection.is_probe(*index) && state.is_unanswered())
            .collect();
        for (index, _) in &probes {
            self.set(*index, RequestState::Abandoned);
        }
        probes
    }

    /// Returns the requests that are due at `now`. The caller must [`send`](Self::send) or
    /// [`skip`](Self::skip) each of them.
    pub(super) fn next_action(&mut self, nodes: &[Node], now: Instant) -> Option<Action> {
        let retry = self.advance_to(now).map(Action::Retry);

        if let Some(selection) = &mut self.policy.as_mut()?.selection {
            let contacts = selection.next(&self.nodes, nodes, now);
            if !contacts.is_empty() {
                return Some(Action::Contact(contacts));
            }
        }
        retry
    }

    /// Returns the time at which an action may become due without an event.
    pub(super) fn wake_at(&self) -> Option<Instant> {
        let policy = self.policy.as_ref()?;
        let next_choice_at = policy.selection.as_ref().and_then(Selection::wake_at);
        policy.first_due_at.into_iter().chain(next_choice_at).min()
    }

    /// Marks the requests that are late at `now`. Returns the first node whose back-off has ended.
    fn advance_to(&mut self, now: Instant) -> Option<usize> {
        if now < self.policy.as_ref()?.first_due_at? {
            return None;
        }

        let mut retry = None;
        for index in 0..self.nodes.len() {
            if self.due_at(index).is_some_and(|at| at <= now) {
                match self.nodes[index] {
                    RequestState::InFlight => self.set(index, RequestState::Late),
                    _ => retry = retry.or(Some(index)),
                }
            }
        }

        let first_due_at = (0..self.nodes.len())
            .filter_map(|index| self.due_at(index))
            .min();
        let policy = self.policy.as_mut()?;
        policy.first_due_at = first_due_at;
        policy.may_have_late = self.nodes.contains(&RequestState::Late);
        retry
    }

    fn due_at(&self, index: usize) -> Option<Instant> {
        let policy = self.policy.as_ref()?;
        match self.nodes[index] {
            RequestState::InFlight | RequestState::BackingOff { .. } => {
                policy.histories[index].due_at
            }
            _ => None,
        }
    }

    #[inline]
    fn selection(&mut self) -> Option<&mut Selection> {
        self.policy.as_mut()?.selection.as_mut()
    }

    #[inline]
    fn set(&mut self, index: usize, state: RequestState) {
        let before = std::mem::replace(&mut self.nodes[index], state);
        // A node ends only once.
        debug_assert!(before.is_pending() || before == RequestState::NotContacted);

        self.pending += usize::from(state.is_pending());
        self.pending -= usize::from(before.is_pending());
        self.uncontacted -= usize::from(before == RequestState::NotContacted);
        debug_assert!(self.pending > 0 || !self.nodes.iter().any(|node| node.is_pending()));

        if before != state
            && let Some(selection) = self.selection()
        {
            selection.invalidate();
        }
    }
}

impl Policy {
    /// Starts an attempt, and returns the node's new state.
    #[cold]
    fn send(&mut self, index: usize, node: &Node, now: Instant) -> RequestState {
        let history = &mut self.histories[index];
        let is_first = history.failures == 0;
        if is_first
            && self.retry.is_some()
            && let Some(budget) = &node.health().retry_budget
        {
            budget.refill();
        }

        let selection = self.selection.as_ref();
        let is_probe = selection.is_some_and(|selection| selection.is_probe(index));
        let late_at = selection.and_then(|selection| selection.late_at(node, now));
        history.sent_at = now;
        self.set_due(index, late_at);

        if is_first && is_probe {
            RequestState::Probing
        } else {
            RequestState::InFlight
        }
    }

    fn set_due(&mut self, index: usize, at: Option<Instant>) {
        self.histories[index].due_at = at;
        self.first_due_at = self.first_due_at.into_iter().chain(at).min();
    }

    /// Reports a node's first reply to the selection, with the late requests that it overtook.
    #[cold]
    fn first_reply(&self, index: usize, states: &[RequestState], nodes: &[Node]) {
        let Some(selection) = &self.selection else {
            return;
        };

        let sent_at = self.histories[index].sent_at;
        selection.record_reply(&nodes[index], states[index], sent_at);
        if !self.may_have_late {
            return;
        }

        for ((state, history), node) in states.iter().zip(&self.histories).zip(nodes) {
            if *state == RequestState::Late && history.sent_at < sent_at {
                selection.record_overtaken(node, history.sent_at);
            }
        }
    }

    /// Records a failed attempt, and schedules another if possible. Returns whether it did.
    fn schedule_retry(&mut self, index: usize, node: &Node, status: &Status, now: Instant) -> bool {
        let Some(retry) = self.retry else {
            return false;
        };

        let history = &mut self.histories[index];
        history.failures += 1;
        history.may_be_handled |= may_be_handled(status);

        let due_at = now + retry.backoff.delay(history.failures);
        let may_retry = history.failures < retry.max_attempts
            && retry.codes.contains(status.code())
            && !self.deadline.had_passed(due_at)
            && !node.info().is_closed();
        if !may_retry {
            return false;
        }

        self.set_due(index, Some(due_at));
        match &node.health().retry_budget {
            Some(budget) => budget.take(1) == 1,
            None => true,
        }
    }
}

#[cfg(test)]
mod tests;
