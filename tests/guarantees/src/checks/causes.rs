//! The legitimate reasons for a failed call or a missing request. Anything else is a violation.

use std::time::Duration;

use gorums_runtime::NodeId;
use gorums_runtime::errors::NodeError;
use gorums_runtime::tonic::Code;

use super::{Checker, TIMER_SLACK};
use crate::history::{Call, Cause, Exit, Run, RunEnd};
use crate::network::{ALIAS, Host, MAX_TRANSIT};
use crate::plan::Kind;
use crate::process::{MAX_BACKOFF, SMALL_MESSAGE_BYTES};
use crate::replica::PLANNED_FAILURE;
use crate::scenario::{Feature, Mode};

impl Checker<'_> {
    pub(super) fn explains_error(&self, id: usize, call: &Call, error: &NodeError) -> bool {
        let node = error.node_id();
        let run = self.run(id, node);
        let has_small_limits = self.scenario.has(Feature::SmallLimits);
        let is_planned = match error.code() {
            PLANNED_FAILURE => return run.is_some_and(|run| run.has(RunEnd::Failed)),
            Code::Internal => return run.is_some_and(|run| run.has(RunEnd::Panicked)),
            Code::OutOfRange => return has_small_limits && self.exceeds_size_limit(call),
            Code::ResourceExhausted => has_small_limits || self.is_shed(id, call),
            Code::Unavailable => self.may_miss_handover(call, run.is_some()),
            Code::DeadlineExceeded | Code::Cancelled => self.explains_early_end(call),
            _ => false,
        };
        // A server that shuts down may refuse a request, but has to answer one that it has started in time.
        let is_owed_reply = !call.is_reverse
            && !call.plan.may_retry()
            && run.is_some_and(|run| self.ends_within_grace(run));
        is_planned
            || self.is_duplicate(call, node)
            || self
                .exit(call.process)
                .is_some_and(|exit| exit.started <= call.ended())
            || self
                .causes(call, node, call.ended())
                .any(|cause| !(cause == Cause::GracefulRestart && is_owed_reply))
    }

    /// Returns whether `call` may end without hearing from its nodes.
    pub(super) fn explains_early_end(&self, call: &Call) -> bool {
        call.plan.timeout.is_some_and(|timeout| {
            call.started + timeout - TIMER_SLACK.min(timeout) <= call.ended()
        }) || call
            .parent
            .is_some_and(|run| self.history.runs[run].is_cancelled)
            || call.nodes.len() < call.plan.quorum
            || self
                .exit(call.process)
                .is_some_and(|exit| exit.started <= call.ended())
    }

    pub(super) fn explains_missing_request(&self, call: &Call, node: NodeId) -> bool {
        let plan = call.plan;
        let may_be_cancelled = plan.timeout.is_some()
            || plan.cancel_rest
            || plan.kind.streams_replies()
            || call.parent.is_some();
        may_be_cancelled
            || plan.hedge_after.is_some()
            || self.scenario.has(Feature::SmallLimits)
            || (self.scenario.has(Feature::MaxLag) && !plan.kind.is_one_way())
            || self.is_duplicate(call, node)
            || self.exit(call.process).is_some_and(|exit| {
                !self.is_orderly(exit) || exit.started <= call.ended() || call.is_reverse
            })
            || self.causes(call, node, Duration::MAX).next().is_some()
    }

    /// Returns whether `process` lived to report its lost messages. Only a client's shutdown returns a count.
    pub(super) fn can_report_losses(&self, process: usize) -> bool {
        let is_client = matches!(self.history.processes[process].host, Host::Client(_));
        self.exit(process)
            .is_some_and(|exit| self.is_orderly(exit) || (exit.is_graceful && is_client))
    }

    /// Returns whether the caller was still connected when the handler of its one-way message panicked.
    pub(super) fn can_report_panic(&self, call: &Call, run: &Run) -> bool {
        let arrival = run.ended() + MAX_TRANSIT;
        self.exit(call.process)
            .is_none_or(|exit| exit.started >= arrival)
            && !self.is_duplicate(call, run.node)
            && self.causes(call, run.node, arrival).next().is_none()
    }

    /// Returns whether a process shut down before its grace period ran out.
    pub(super) fn is_orderly(&self, exit: Exit) -> bool {
        exit.is_graceful && exit.ended < exit.started + self.scenario.grace()
    }

    /// Returns the disruptions of `node`, and of the link to it, between the start of `call` and `until`.
    pub(super) fn causes(
        &self,
        call: &Call,
        node: NodeId,
        until: Duration,
    ) -> impl Iterator<Item = Cause> {
        let caller = self.history.processes[call.process].host;
        let may_be_node = move |host| match host {
            Host::Client(_) => call.is_reverse,
            Host::Server(id) => {
                !call.is_reverse && (id == node.get() || self.scenario.may_misroute())
            }
        };
        // A connection to the wrong server lasts until a call reveals it, and real time has no upper bounds.
        let recovery = |cause| {
            if cause == Cause::StaleDns || self.scenario.mode == Mode::Real {
                Duration::MAX
            } else {
                2 * MAX_BACKOFF
            }
        };
        let disruptions = self.history.disruptions.iter();
        disruptions
            .filter(move |it| {
                it.started <= until && call.started <= it.ended.saturating_add(recovery(it.cause))
            })
            .filter(move |it| match it.peer {
                Some(peer) => {
                    (it.host == caller && may_be_node(peer))
                        || (peer == caller && may_be_node(it.host))
                }
                // The clients of a server that has moved reconnect to it.
                None => {
                    may_be_node(it.host)
                        || (call.is_reverse
                            && matches!(it.cause, Cause::AddressChange | Cause::StaleDns))
                }
            })
            .map(|it| it.cause)
    }

    /// Returns whether `call` is oversized, or shares a gRPC message stream with an oversized call, which ends that stream.
    fn exceeds_size_limit(&self, call: &Call) -> bool {
        let is_oversized =
            |call: &Call| call.plan.request_len.max(call.plan.reply_len) > SMALL_MESSAGE_BYTES;
        let stream = |call: &Call| (call.process, call.plan.kind, call.plan.group);
        let shares_stream =
            self.scenario.has(Feature::PlainGrpc) && call.plan.kind == Kind::MulticastStream;
        let mut calls = self.history.calls.iter();
        is_oversized(call)
            || (shares_stream
                && calls.any(|other| stream(other) == stream(call) && is_oversized(other)))
    }

    /// Returns whether backpressure can keep `call` on an aged connection for longer than that stays open.
    fn may_miss_handover(&self, call: &Call, has_started: bool) -> bool {
        let has = |feature| self.scenario.has(feature);
        // After the grace period, a server waits for its own handlers but not for those of its client.
        let server_closes = (call.is_reverse || !has_started)
            && has(Feature::SmallLimits)
            && has(Feature::ShortGrace);
        has(Feature::ConnectionAgeing) && server_closes
    }

    /// Returns whether admission control may have rejected `call`, which it does for all nodes or none.
    fn is_shed(&self, id: usize, call: &Call) -> bool {
        let is_rejected = |&node: &NodeId| call.failed_on(node) && self.run(id, node).is_none();
        self.scenario.has(Feature::AdmissionControl) && call.nodes.iter().all(is_rejected)
    }

    fn exit(&self, process: usize) -> Option<Exit> {
        self.history.processes[process].exit
    }

    fn ends_within_grace(&self, run: &Run) -> bool {
        self.exit(run.process).is_none_or(|exit| {
            self.is_orderly(exit)
                || run.ended().saturating_add(MAX_TRANSIT) < exit.started + self.scenario.grace()
        })
    }

    /// Returns whether `node` may lead to the same server as another node, so that the manager refuses one of them.
    fn is_duplicate(&self, call: &Call, node: NodeId) -> bool {
        self.scenario.has(Feature::Aliases) && (node == ALIAS || node.get() == 1 || call.is_reverse)
    }
}
