//! The conditions under which a replica may skip a request, and admission control may shed a call.

use std::time::Duration;

use gorums_runtime::NodeId;
use gorums_runtime::errors::NodeError;
use gorums_runtime::tonic::Code;

use super::Guarantee::{Delivery, Termination};
use super::{Checker, Exception, TIMER_SLACK};
use crate::history::{Call, History, RunEnd};
use crate::plan::Kind;
use crate::scenario::Feature;

/// The number of timeouts that admission control must see before it sheds a call.
const MIN_TIMED_OUT_CALLS: usize = 2;

pub(super) fn is_skip(error: &NodeError) -> bool {
    error
        .status()
        .message()
        .starts_with("the replica is overloaded")
}

/// An event that needs a lasting overload. If no seed reaches it, its checks are idle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rare {
    BacklogSkip,
    SemaphoreSkip,
    Shed,
    DefaultLimit,
}

impl Rare {
    pub(crate) const ALL: [Self; 4] = [
        Self::BacklogSkip,
        Self::SemaphoreSkip,
        Self::Shed,
        Self::DefaultLimit,
    ];

    /// Returns the number of seeds that must reach the event.
    pub(crate) fn min_seeds(self) -> u64 {
        match self {
            Self::BacklogSkip => 300,
            Self::SemaphoreSkip => 500,
            Self::Shed => 750,
            Self::DefaultLimit => 300,
        }
    }

    pub(crate) fn is_in(self, history: &History) -> bool {
        let has_run = |id, node| {
            history
                .runs
                .iter()
                .any(|run| (run.call, run.node) == (id, node))
        };
        let calls = history.calls.iter().enumerate();
        let mut errors = calls.flat_map(|(id, call)| call.errors.iter().map(move |it| (id, it)));
        match self {
            Self::BacklogSkip => errors.any(|(id, it)| is_skip(it) && !has_run(id, it.node_id())),
            Self::SemaphoreSkip => history.runs.iter().any(|run| run.has(RunEnd::Skipped)),
            Self::Shed => errors.any(|(_, it)| it.status().message().starts_with("shed by")),
            Self::DefaultLimit => {
                errors.any(|(_, it)| it.status().message().contains("default of 30 s"))
            }
        }
    }
}

impl Checker<'_> {
    /// Returns whether `node` was entitled to answer `call` with a skip, and did none of its work.
    pub(super) fn is_skipped(&self, id: usize, call: &Call, node: NodeId) -> bool {
        let is_undone = call.plan.may_retry()
            || self
                .run(id, node)
                .is_none_or(|run| run.has(RunEnd::Skipped));
        Exception::Skipping.waives(
            Termination,
            is_undone && self.may_skip(id, call, node, call.ended()),
        )
    }

    /// Returns whether `node` may have skipped a straggler of `call` by the time `until`, and the
    /// caller was told.
    pub(super) fn is_skipped_straggler(
        &self,
        id: usize,
        call: &Call,
        node: NodeId,
        until: Duration,
    ) -> bool {
        let is_reported = || {
            self.history.processes[call.process].missed_reports > 0
                || self.history.reports.iter().any(|report| {
                    (report.process, report.error.node_id()) == (call.process, node)
                        && is_skip(&report.error)
                        && self.has_used(call, 0.5, report.time)
                })
        };
        // If the report takes too long, the straggler's deadline explains the loss instead.
        let is_expired = || {
            let deadline = self.deadline(call).unwrap_or_default();
            self.is_reported(
                call,
                node,
                Code::DeadlineExceeded,
                deadline.saturating_sub(TIMER_SLACK),
            )
        };
        Exception::Skipping.waives(
            Delivery,
            self.may_skip(id, call, node, until) && (is_reported() || is_expired()),
        )
    }

    /// Returns whether `call` had used half of its timeout at `time`, and another request may have
    /// expired from waiting.
    fn may_skip(&self, id: usize, call: &Call, node: NodeId, time: Duration) -> bool {
        // The ids of clients, and of misrouted nodes, do not identify a process.
        let is_node_known = !call.is_reverse && !self.scenario.may_misroute();
        let may_have_expired = |(index, other): (usize, &Call)| {
            let is_slow = || {
                let run = self.run(index, node).filter(|_| !other.plan.may_retry());
                run.is_none_or(|run| self.has_used(other, 0.5, run.ended()))
            };
            index != id
                && self.has_used(other, 0.95, time)
                && (!is_node_known || (other.nodes.contains(&node) && is_slow()))
        };
        self.has_used(call, 0.5, time)
            && self.history.calls.iter().enumerate().any(may_have_expired)
    }

    /// Returns whether `call` expects a reply, and may have used this `share` of its timeout at
    /// `time`.
    fn has_used(&self, call: &Call, share: f64, time: Duration) -> bool {
        let timeout = self
            .deadline(call)
            .map(|it| it.saturating_sub(call.started));
        !call.plan.kind.is_one_way()
            && timeout.is_some_and(|it| {
                (call.started + it.mul_f64(share)).saturating_sub(TIMER_SLACK) <= time
            })
    }

    /// Returns whether admission control may have rejected `call`. It does so for all nodes or
    /// none, and only while a similar call is in flight, after such calls were answered late and
    /// others timed out.
    pub(super) fn is_shed(&self, id: usize, call: &Call) -> bool {
        let kind = call.plan.kind;
        let is_rejected = |&node: &NodeId| call.failed_on(node) && self.run(id, node).is_none();
        let may_be_shed = self.scenario.has(Feature::AdmissionControl)
            && !(kind.is_one_way() || kind.streams_replies() || kind == Kind::Upload)
            && self.deadline(call).is_some()
            && call.nodes.iter().all(is_rejected);
        let similar = || {
            let calls = self.history.calls.iter().enumerate();
            calls.filter_map(|(index, other)| {
                let is_similar = index != id
                    && other.started <= call.ended()
                    && (other.process, other.plan.kind) == (call.process, kind)
                    && other.plan.group == call.plan.group
                    && (other.plan.lane == call.plan.lane || call.is_reverse)
                    && other.nodes == call.nodes;
                is_similar.then_some(other)
            })
        };
        let count_slower = |share| {
            let is_slower =
                |other: &&Call| self.has_used(other, share, other.ended().min(call.ended()));
            similar().filter(is_slower).count()
        };
        Exception::Shedding.waives(
            Termination,
            may_be_shed
                && similar().any(|other| other.ended() >= call.started)
                && count_slower(1.0) >= MIN_TIMED_OUT_CALLS
                && count_slower(0.5) > MIN_TIMED_OUT_CALLS,
        )
    }
}
