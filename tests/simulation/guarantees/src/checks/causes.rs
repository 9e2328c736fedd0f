//! The legitimate reasons for a failed call or a missing request: an injected fault, an outcome
//! that the plan asked for, or an [`Exception`]. Anything else is a violation.

use std::time::Duration;

use gorums_runtime::NodeId;
use gorums_runtime::errors::NodeError;
use gorums_runtime::tonic::Code;

use super::Guarantee::{Delivery, LossReporting, Order, Termination};
use super::overload::is_skip;
use super::{Checker, DEFAULT_LIMIT, Exception, TIMER_SLACK};
use crate::caller::REJECTED;
use crate::history::{Call, Cause, Disruption, Exit, Run, RunEnd};
use crate::network::{ALIAS, Host, MAX_TRANSIT};
use crate::plan::Kind;
use crate::process::{MAX_BACKOFF, SMALL_MESSAGE_BYTES};
use crate::replica::PLANNED_FAILURE;
use crate::scenario::{Feature, Mode};

impl Checker<'_> {
    pub(super) fn explains_error(&self, id: usize, call: &Call, error: &NodeError) -> bool {
        let node = error.node_id();
        let run = self.run(id, node);
        let has_ended = |end| self.runs(id, node).iter().any(|run| run.has(end));
        let is_limited = |applies| {
            Exception::Limits.waives(
                Termination,
                applies && self.scenario.has(Feature::SmallLimits),
            )
        };
        let never_ends =
            self.scenario.has(Feature::LegacyProtocol) && call.plan.kind.streams_replies();
        let outlasts_connection =
            never_ends && self.scenario.has(Feature::ConnectionAgeing) && run.is_some();
        let is_planned = match error.code() {
            PLANNED_FAILURE => return has_ended(RunEnd::Failed),
            REJECTED => {
                return call.plan.ending.forger == Some(node) && has_ended(RunEnd::Succeeded);
            }
            Code::Internal => return has_ended(RunEnd::Panicked),
            Code::OutOfRange => return is_limited(self.exceeds_size_limit(call)),
            Code::ResourceExhausted if is_skip(error) => return self.is_skipped(id, call, node),
            Code::ResourceExhausted => {
                let is_reply_dropped = self.scenario.has(Feature::SmallBudget)
                    && error.status().message().contains("too many unread replies");
                is_limited(true)
                    || self.is_shed(id, call)
                    || Exception::Limits.waives(Termination, is_reply_dropped)
            }
            Code::Unavailable => {
                self.may_miss_handover(call, run.is_some())
                    || Exception::Legacy.waives(Termination, outlasts_connection)
            }
            Code::DeadlineExceeded => {
                self.has_expired(call, call.ended())
                    || self.has_reached_default_limit(call)
                    || self.may_lag(call)
            }
            Code::Cancelled => self.has_expired(call, call.ended()) || self.is_abandoned(call),
            _ => false,
        };
        // A server that shuts down may refuse a request, but has to answer one that it has started
        // in time.
        let is_owed_reply = !Exception::ReverseCall.waives(Delivery, call.is_reverse)
            && !Exception::Legacy.waives(Termination, never_ends)
            // The error may be that of a later attempt.
            && !call.plan.may_retry()
            && run.is_some_and(|run| self.ends_within_grace(run) && !self.has_expired(call, run.ended()));
        is_planned
            || self.is_duplicate(call, node)
            || self.is_cut_off(call, node, call.ended())
            || self
                .causes(call, node, call.ended())
                .any(|cause| !(cause == Cause::GracefulRestart && is_owed_reply))
    }

    /// Returns whether `call` may end without hearing from its nodes.
    pub(super) fn explains_early_end(&self, call: &Call) -> bool {
        let is_cut_off = |&node: &NodeId| self.is_cut_off(call, node, call.ended());
        self.has_expired(call, call.ended())
            || self.has_reached_default_limit(call)
            || self.is_abandoned(call)
            || call.nodes.iter().any(is_cut_off)
            || Exception::NodeRemoved.waives(Delivery, self.is_closed_during_removal(call))
    }

    /// Returns whether the caller's shutdown may have ended `call` before the removal of a node
    /// could fail it. A stalled task can hold up that failure.
    fn is_closed_during_removal(&self, call: &Call) -> bool {
        let process = &self.history.processes[call.process];
        let is_node = |host| {
            call.nodes
                .iter()
                .any(|node| host == Host::Server(node.get()))
        };
        let is_under_way = |it: &Disruption| {
            (it.cause, it.host) == (Cause::NodeRemoval, process.host)
                && it.peer.is_some_and(is_node)
                && (it.started..=self.after(it.started.max(call.started), TIMER_SLACK))
                    .contains(&call.ended())
                && call.started <= it.ended
        };
        process
            .exit
            .is_some_and(|exit| exit.started <= call.ended())
            && self.history.disruptions.iter().any(is_under_way)
    }

    /// Returns whether `node` may miss the request of a completed call.
    pub(super) fn explains_missing_request(&self, id: usize, call: &Call, node: NodeId) -> bool {
        let plan = call.plan;
        let limits = self.history.processes[call.process].limits;
        let is_straggler = !plan.kind.is_one_way();
        let lag_expiry = limits.max_lag.map(|lag| call.started + lag);
        let has_many_stragglers = || {
            let rivals = self.history.calls.iter().filter(|other| {
                (other.process, other.is_reverse) == (call.process, call.is_reverse)
                    && !other.plan.kind.is_one_way()
                    && other.nodes.contains(&node)
            });
            limits.stragglers.is_some_and(|max| rivals.count() > max)
        };
        let expires = |expiry| self.expires_unhandled(id, call, node, expiry);

        // Once a later call has reached the node, no later event can explain the loss.
        let overtaken_at = self.overtaken_at(id, call, node).unwrap_or(Duration::MAX);
        // A rejection that is on its way back when the stream ends is reported as the loss of that
        // stream.
        let is_rejection_lost = || {
            let arrival = self.after(overtaken_at, MAX_TRANSIT);
            (self.causes(call, node, arrival).next().is_some()
                || self.is_cut_off(call, node, arrival))
                && self.is_reported(call, node, Code::Unavailable, overtaken_at)
        };
        let is_rejected = || {
            self.exceeds_size_limit(call)
                || self.is_reported(call, node, Code::ResourceExhausted, call.started)
                || is_rejection_lost()
        };

        self.causes(call, node, overtaken_at).next().is_some()
            || self.is_cut_off(call, node, overtaken_at)
            || self.is_duplicate(call, node)
            || self.may_miss_handover(call, false)
            || self.is_skipped_straggler(id, call, node, overtaken_at)
            || Exception::Thrifty.waives(Delivery, plan.is_thrifty)
            || Exception::CancelledStraggler.waives(
                Delivery,
                (is_straggler && (plan.cancel_rest || self.is_abandoned(call)))
                    || expires(self.deadline(call)),
            )
            || Exception::StragglerLimits.waives(
                Delivery,
                is_straggler && (expires(lag_expiry) || has_many_stragglers()),
            )
            || Exception::Limits.waives(
                Delivery,
                self.scenario.has(Feature::SmallLimits) && is_rejected(),
            )
    }

    /// Returns whether an attempt of `call` may have failed before it reached a handler on `node`.
    pub(super) fn may_lose_attempt(&self, call: &Call, node: NodeId) -> bool {
        self.causes(call, node, call.ended()).next().is_some()
            || self.is_cut_off(call, node, call.ended())
            || self.is_duplicate(call, node)
            || self.may_miss_handover(call, false)
            // The node of an aged connection closes, which ends its retries.
            || Exception::ReverseCall.waives(Delivery, call.is_reverse && self.scenario.has(Feature::ConnectionAgeing))
    }

    /// Returns whether the request to `node` may have been waiting at its `expiry`, and the caller
    /// was told.
    fn expires_unhandled(
        &self,
        id: usize,
        call: &Call,
        node: NodeId,
        expiry: Option<Duration>,
    ) -> bool {
        let Some(expiry) = expiry.map(|expiry| expiry.saturating_sub(TIMER_SLACK)) else {
            return false;
        };
        let is_overtaken = self
            .overtaken_at(id, call, node)
            .is_some_and(|at| at < expiry);
        // The check for silent losses counts the reports of one-way messages.
        !is_overtaken
            && (call.plan.kind.is_one_way()
                || self.is_reported(call, node, Code::DeadlineExceeded, expiry))
    }

    /// Returns when `node` first started a request that the runtime must order after `call`.
    fn overtaken_at(&self, id: usize, call: &Call, node: NodeId) -> Option<Duration> {
        let later_runs = self.history.runs.iter().filter(|run| {
            let later = &self.history.calls[run.call];
            (run.node, later.process, later.plan.lane) == (node, call.process, call.plan.lane)
                && run.call > id
                && self.is_ordered(later)
        });
        later_runs
            .map(|run| run.started)
            .min()
            .filter(|_| self.is_ordered(call))
    }

    /// Returns whether `node_errors()` may have reported `code` for `node`, no earlier than
    /// `since`.
    pub(super) fn is_reported(
        &self,
        call: &Call,
        node: NodeId,
        code: Code,
        since: Duration,
    ) -> bool {
        self.history.processes[call.process].missed_reports > 0
            || self.history.reports.iter().any(|report| {
                (report.process, report.error.node_id()) == (call.process, node)
                    && report.error.code() == code
                    && report.time >= since
            })
    }

    /// Returns whether the caller's exit may have ended the request to `node` by the time `until`.
    fn is_cut_off(&self, call: &Call, node: NodeId, until: Duration) -> bool {
        let process = &self.history.processes[call.process];
        let Some(exit) = process.exit.filter(|exit| exit.started <= until) else {
            return false;
        };
        let has_timed_out = !self.is_orderly(exit) && exit.started + self.scenario.grace() <= until;
        // A system only logs its unfinished requests.
        let is_reported =
            matches!(process.host, Host::Server(_)) || process.unfinished.contains(&node);
        let is_removed = || {
            let mut causes = self.causes(call, node, until);
            Exception::NodeRemoved.waives(Delivery, causes.any(|it| it == Cause::NodeRemoval))
        };
        (is_reported && (has_timed_out || is_removed()))
            || Exception::SenderGone.waives(Delivery, !exit.is_graceful)
            || Exception::ReverseCall.waives(Delivery, call.is_reverse)
            || Exception::NotAwaited
                .waives(Delivery, call.is_late || call.plan.kind.streams_replies())
    }

    /// Returns the earliest time at which `call` may expire.
    pub(super) fn deadline(&self, call: &Call) -> Option<Duration> {
        let parent = call
            .parent
            .map(|run| &self.history.calls[self.history.runs[run].call]);
        // A one-way message has no caller that waits for its handler, or for its delivery.
        let inherited = parent
            .filter(|parent| !parent.plan.kind.is_one_way() && !call.plan.kind.is_one_way())
            .and_then(|parent| self.deadline(parent));
        let own = self.timeout(call).map(|timeout| call.started + timeout);
        own.into_iter().chain(inherited).min()
    }

    /// Returns the timeout of `call`: its own, or else that of the one-way message whose handler
    /// makes it.
    fn timeout(&self, call: &Call) -> Option<Duration> {
        call.plan.timeout.or_else(|| {
            let parent = &self.history.calls[self.history.runs[call.parent?].call];
            let remaining = self.deadline(parent)?.saturating_sub(parent.started);
            parent.plan.kind.is_one_way().then_some(remaining)
        })
    }

    pub(super) fn has_expired(&self, call: &Call, time: Duration) -> bool {
        self.deadline(call)
            .is_some_and(|deadline| deadline.saturating_sub(TIMER_SLACK) <= time)
    }

    /// Returns whether the default limit applies to `call`. Unlike a deadline, it excuses no missing
    /// request of a decided call.
    pub(super) fn has_default_limit(&self, call: &Call) -> bool {
        (call.plan.kind.has_one_reply() || call.plan.counts_whole_streams)
            && self.deadline(call).is_none()
            && self.scenario.default_timeout.is_none()
    }

    fn has_reached_default_limit(&self, call: &Call) -> bool {
        self.has_default_limit(call) && call.ended() >= call.started + DEFAULT_LIMIT
    }

    /// Returns whether `max_lag` may have cancelled a request whose outcome the caller reads.
    fn may_lag(&self, call: &Call) -> bool {
        let max_lag = self.history.processes[call.process].limits.max_lag;
        let has_passed = |lag| call.started + lag <= call.ended() + TIMER_SLACK;
        Exception::StragglerLimits.waives(
            Delivery,
            call.plan.reads_rest && max_lag.is_some_and(has_passed),
        )
    }

    /// Returns whether the handler that makes `call` was cancelled.
    pub(super) fn is_abandoned(&self, call: &Call) -> bool {
        call.parent
            .is_some_and(|run| self.history.runs[run].is_cancelled)
    }

    /// Returns whether the handler of a one-way message may be cancelled. Its sender's orderly exit
    /// is no reason.
    pub(super) fn explains_cancellation(&self, call: &Call, run: &Run) -> bool {
        // A client has no grace period for its handlers.
        let has_ended = |exit: Exit| {
            exit.started <= run.ended()
                && (!self.is_orderly(exit)
                    || Exception::ReverseCall.waives(Delivery, call.is_reverse))
        };
        self.has_expired(call, run.ended())
            || self.exit(run.process).is_some_and(has_ended)
            || self.causes(call, run.node, run.ended()).next().is_some()
            || self.is_cut_off(call, run.node, run.ended())
            || self.is_duplicate(call, run.node)
            || self.may_miss_handover(call, true)
    }

    /// Returns whether the runtime must order `call` among the other calls of its lane.
    pub(super) fn is_ordered(&self, call: &Call) -> bool {
        let plan = call.plan;
        // On several threads, the history does not tell the order of calls from different tasks.
        let is_order_known = call.parent.is_none() || self.scenario.mode == Mode::Simulated;
        let is_plain = self.scenario.has(Feature::PlainGrpc) || plan.kind == Kind::Upload;
        let is_each =
            plan.ending.is_each && matches!(plan.kind, Kind::Aggregate | Kind::AggregateAsync);
        is_order_known
            && !Exception::Each.waives(Order, is_each)
            && !Exception::PlainGrpc.waives(Order, is_plain)
            && !Exception::Retry.waives(Order, plan.may_retry())
            && !Exception::Thrifty.waives(Order, plan.is_thrifty)
            && !Exception::ConcurrentMethod.waives(Order, plan.kind == Kind::Concurrent)
    }

    /// Returns whether `node` may handle `call` after the `later` one.
    pub(super) fn explains_overtaking(&self, call: &Call, later: &Call, node: NodeId) -> bool {
        let causes = || self.causes(call, node, later.started);
        let may_reconnect = causes().count() > 0;
        Exception::NodeRemoved.waives(Order, causes().any(|it| it == Cause::NodeRemoval))
            || Exception::Legacy.waives(
                Order,
                self.scenario.has(Feature::LegacyProtocol) && may_reconnect,
            )
    }

    /// Returns whether `process` lived to report its lost messages. Only a client's shutdown
    /// returns a count.
    pub(super) fn can_report_losses(&self, process: usize) -> bool {
        let is_client = matches!(self.history.processes[process].host, Host::Client(_));
        self.exit(process).is_some_and(|exit| {
            !Exception::SenderGone.waives(LossReporting, !exit.is_graceful)
                && (is_client || self.is_orderly(exit))
        })
    }

    /// Returns whether another thread may have removed `node` between the choice of the nodes of
    /// `call` and its start.
    pub(super) fn may_follow_removal(&self, call: &Call, node: NodeId) -> bool {
        let mut causes = self.causes(call, node, call.ended());
        let is_raced = self.scenario.mode == Mode::Real
            && call.plan.detach
            && causes.any(|it| it == Cause::NodeRemoval);
        Exception::NodeRemoved.waives(Delivery, is_raced)
    }

    /// Returns whether the caller was still connected when the handler of its one-way message
    /// panicked.
    pub(super) fn can_report_panic(&self, call: &Call, run: &Run) -> bool {
        let arrival = self.after(run.ended(), MAX_TRANSIT);
        self.exit(call.process)
            .is_none_or(|exit| exit.started >= arrival)
            && !self.is_duplicate(call, run.node)
            && self.causes(call, run.node, arrival).next().is_none()
    }

    /// Returns whether the connection or plain gRPC call of a one-way message may have ended before
    /// the confirmation of `run` arrived. A server's orderly shutdown is no reason.
    pub(super) fn may_stay_unconfirmed(&self, call: &Call, run: &Run) -> bool {
        let is_plain = self.scenario.has(Feature::PlainGrpc) && !call.is_reverse;
        let settled = if is_plain { run.ended() } else { run.started };
        let arrival = match self.scenario.mode {
            Mode::Simulated => self.after(settled, MAX_TRANSIT),
            Mode::Real => Duration::MAX,
        };
        let is_orderly =
            !call.is_reverse && self.exit(run.process).is_none_or(|it| self.is_orderly(it));
        let mut causes = self.causes(call, run.node, arrival);
        causes.any(|it| !(it == Cause::GracefulRestart && is_orderly))
            || self.is_cut_off(call, run.node, arrival)
            || self.is_duplicate(call, run.node)
            || self.may_miss_handover(call, true)
            || (is_plain && self.has_expired(call, arrival))
    }

    /// Returns whether a process shut down before its grace period ran out.
    pub(super) fn is_orderly(&self, exit: Exit) -> bool {
        exit.is_graceful && exit.ended < exit.started + self.scenario.grace()
    }

    /// Returns the time by which work of the given `length` ends, if every stall meanwhile holds it
    /// up.
    pub(super) fn after(&self, start: Duration, length: Duration) -> Duration {
        let mut end = start.saturating_add(length);
        for stall in &self.history.stalls {
            if stall.start > end {
                break;
            }
            if stall.end > start {
                end = end.saturating_add(stall.end - stall.start.max(start));
            }
        }
        end
    }

    /// Returns the disruptions of `node`, and of the connections to it, between the start of `call`
    /// and `until`.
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
        let disruptions = self.history.disruptions.iter();
        disruptions
            .filter(move |it| it.lane.is_none_or(|lane| lane == call.plan.lane))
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
            .filter(move |it| it.started <= until && !self.has_recovered(call, node, it))
            .map(|it| it.cause)
    }

    /// Returns whether the effects of `disruption` on `node` had ended when `call` started.
    fn has_recovered(&self, call: &Call, node: NodeId, disruption: &Disruption) -> bool {
        let settled = self.after(disruption.ended, 2 * MAX_BACKOFF);
        let route = |call: &Call| {
            let is_upload = call.plan.kind == Kind::Upload;
            (call.process, call.is_reverse, call.plan.lane, is_upload)
        };
        let shares_connection = |other: &Call| route(other) == route(call);
        let is_confirmed = |node| self.has_replied_since(settled, call, node, shares_connection);
        if call.started <= settled {
            false
        } else if disruption.cause == Cause::StaleDns {
            // A connection to the wrong server lasts until a call of the client reveals it, and
            // can fail the calls to that server too. Its reverse calls end with it.
            let forward = |other: &Call| !other.is_reverse;
            let is_found = |id: NodeId| match call.is_reverse {
                true => is_confirmed(node) && self.has_replied_since(settled, call, id, forward),
                false => is_confirmed(id),
            };
            let is_misrouted = !(1..=self.scenario.servers).all(|id| is_found(id.into()));
            !Exception::SharedServer.waives(Termination, is_misrouted)
        } else if self.scenario.mode == Mode::Real {
            // Real time has no upper bounds, so only a reply proves the recovery.
            is_confirmed(node)
        } else {
            true
        }
    }

    /// Returns whether the right process has answered a call to `node` that `counts`, between
    /// `since` and the start of `call`.
    fn has_replied_since(
        &self,
        since: Duration,
        call: &Call,
        node: NodeId,
        counts: impl Fn(&Call) -> bool,
    ) -> bool {
        self.history.calls.iter().any(|other| {
            let is_from_node = |&(from, run): &(NodeId, usize)| {
                let host = self.history.processes[self.history.runs[run].process].host;
                from == node && (other.is_reverse || host == Host::Server(node.get()))
            };
            counts(other)
                && other.started > since
                && other.ended() < call.started
                && other.replies.iter().any(is_from_node)
        })
    }

    /// Returns whether `call` is oversized, or shares a gRPC message stream with an oversized call,
    /// which ends that stream.
    fn exceeds_size_limit(&self, call: &Call) -> bool {
        let is_oversized =
            |call: &Call| call.plan.request_len.max(call.plan.reply_len) > SMALL_MESSAGE_BYTES;
        let stream = |call: &Call| (call.process, call.plan.kind, call.plan.group);
        let shares_stream =
            self.scenario.has(Feature::PlainGrpc) && call.plan.kind == Kind::MulticastStream;
        let mut calls = self.history.calls.iter();
        is_oversized(call)
            || Exception::MessageStream.waives(
                Delivery,
                shares_stream
                    && calls.any(|other| stream(other) == stream(call) && is_oversized(other)),
            )
    }

    /// Returns whether backpressure or a stall can keep `call` on an aged connection for longer
    /// than that stays open.
    fn may_miss_handover(&self, call: &Call, has_started: bool) -> bool {
        let has = |feature| self.scenario.has(feature);
        let is_held_up = has(Feature::SmallLimits) || !self.history.stalls.is_empty();
        let server_closes =
            has(Feature::ConnectionAgeing) && has(Feature::ShortGrace) && is_held_up;
        // After the grace period, a server waits for its own handlers but not for those of its
        // client. The calls behind a refused stream fail until its back-off ends.
        let since = call.started.saturating_sub(2 * MAX_BACKOFF);
        let length = call.ended().saturating_add(MAX_BACKOFF) - since;
        let stalled = self.after(since, length) - since - length;
        let min_age = Duration::from_millis(self.scenario.connection_age_millis().start);
        let is_refused_twice = has(Feature::ConnectionAgeing) && stalled >= min_age / 2;
        let follows_handover =
            call.is_reverse && has(Feature::ConnectionAgeing) && has(Feature::TaskDelays);
        Exception::AgedConnection.waives(
            Delivery,
            (server_closes || is_refused_twice || follows_handover) && !has_started,
        ) || Exception::ReverseCall.waives(Delivery, server_closes && call.is_reverse)
    }

    fn exit(&self, process: usize) -> Option<Exit> {
        self.history.processes[process].exit
    }

    fn ends_within_grace(&self, run: &Run) -> bool {
        self.exit(run.process).is_none_or(|exit| {
            self.is_orderly(exit)
                || self.after(run.ended(), MAX_TRANSIT) < exit.started + self.scenario.grace()
        })
    }

    /// Returns whether `node` may lead to the same server as another node, so that the manager
    /// refuses one of them.
    fn is_duplicate(&self, call: &Call, node: NodeId) -> bool {
        let is_shared = node == ALIAS || node.get() == 1 || call.is_reverse;
        Exception::SharedServer.waives(
            Termination,
            self.scenario.has(Feature::Aliases) && is_shared,
        )
    }
}
