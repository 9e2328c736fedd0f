//! Checks a history against the guarantees. Payloads are compared on arrival, so that the history
//! need not keep them.

mod causes;
mod exceptions;
mod overload;

pub(crate) use exceptions::{Exception, Guarantee};
pub(crate) use overload::Rare;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use gorums_runtime::{Backoff, NodeId};

use crate::history::{Call, CallEnd, History, Run, RunEnd};
use crate::network::Host;
use crate::plan::{Kind, MAX_ATTEMPTS};
use crate::replica::PLANNED_FAILURE;
use crate::scenario::{Feature, Mode, Scenario};

/// The error of a few timers that each round up to a millisecond.
const TIMER_SLACK: Duration = Duration::from_millis(5);

/// The time in which a client notices a silent connection; see `docs/limits.md`.
const DETECTION_TIME: Duration = Duration::from_secs(15);

/// The time after which a call without a timeout stops waiting.
const DEFAULT_LIMIT: Duration = Duration::from_secs(30);

pub(crate) fn violations(scenario: &Scenario, history: &History) -> Vec<String> {
    let mut runs = BTreeMap::<_, Vec<_>>::new();
    for run in &history.runs {
        runs.entry((run.call, run.node)).or_default().push(run);
    }
    let checker = Checker {
        scenario,
        history,
        runs,
        violations: RefCell::new(history.violations.clone()),
    };
    checker.members_handle_own_requests();
    checker.at_most_once();
    checker.in_order(&history.runs, "handled");
    let commands = history.commands.iter().map(|&run| &history.runs[run]);
    checker.in_order(commands, "enqueued");
    for (id, call) in history.calls.iter().enumerate() {
        checker.replies_are_complete(id, call);
        checker.servers_count_once(id, call);
        checker.unhandled_is_true(id, call);
        checker.failures_have_causes(id, call);
        checker.retries_are_made(id, call);
        checker.stragglers_arrive(id, call);
        checker.patience_fails_no_call(id, call);
    }
    checker.no_silent_loss();
    checker.no_invented_loss();
    checker.shutdown_waits_for_handlers();
    checker.one_way_handlers_are_not_cancelled();
    if scenario.mode == Mode::Simulated {
        checker.time_limits_hold();
    }
    checker.violations.into_inner()
}

struct Checker<'a> {
    scenario: &'a Scenario,
    history: &'a History,
    /// The runs of each call on each node.
    runs: BTreeMap<(usize, NodeId), Vec<&'a Run>>,
    violations: RefCell<Vec<String>>,
}

impl Checker<'_> {
    fn fail(&self, violation: String) {
        self.violations.borrow_mut().push(violation);
    }

    fn runs(&self, call: usize, node: NodeId) -> &[&Run] {
        self.runs.get(&(call, node)).map_or(&[], Vec::as_slice)
    }

    /// Returns the last run of `call` on `node`.
    fn run(&self, call: usize, node: NodeId) -> Option<&Run> {
        self.runs(call, node).last().copied()
    }

    /// Integrity: a call succeeds only with a quorum, and a reply stream is not cut short without
    /// an error.
    fn replies_are_complete(&self, id: usize, call: &Call) {
        let has_replied = |node| call.replies_from(node) == call.plan.replies;
        let reads_all = call.plan.reads_rest && !call.plan.is_thrifty;
        let is_complete = if call.plan.counts_whole_streams {
            let is_whole_or_absent =
                |&node: &NodeId| has_replied(node) || call.replies_from(node) == 0;
            call.nodes.iter().all(is_whole_or_absent)
                && call.plan.quorum.is_met(&call.nodes, has_replied)
        } else if call.plan.counts_first_replies {
            let has_one_reply = |node| call.replies_from(node) == 1;
            call.nodes.iter().all(|&node| call.replies_from(node) <= 1)
                && call.plan.quorum.is_met(&call.nodes, has_one_reply)
        } else if reads_all || call.plan.kind == Kind::ReplyStream {
            call.nodes
                .iter()
                .all(|&node| has_replied(node) || call.failed_on(node))
        } else {
            call.plan.quorum.is_met(&call.nodes, has_replied)
        };
        if call.is_completed() && !is_complete {
            self.fail(format!(
                "integrity: call {id} completed with replies missing"
            ));
        }
    }

    /// Termination: a call that has its quorum does not fail because it waits for further nodes.
    fn patience_fails_no_call(&self, id: usize, call: &Call) {
        let Some((_, CallEnd::Failed { .. })) = call.end else {
            return;
        };

        let has_replied = |node| call.replies_from(node) == call.plan.replies;
        let has_quorum = call.plan.quorum.is_met(&call.nodes, has_replied);
        if call.plan.patience.is_some() && has_quorum && !self.is_abandoned(call) {
            self.fail(format!("termination: call {id} failed despite its quorum"));
        }
    }

    /// Integrity: a stale or duplicate address does not make a member handle another's request.
    fn members_handle_own_requests(&self) {
        if !self.scenario.has(Feature::Systems) {
            return;
        }

        for run in &self.history.runs {
            let call = &self.history.calls[run.call];
            let host = self.history.processes[run.process].host;
            if !call.is_reverse && host != Host::Server(run.node.get()) {
                self.fail(format!(
                    "integrity: {host:?} handled call {} for node {}",
                    run.call, run.node
                ));
            }
        }
    }

    /// Order.
    fn at_most_once(&self) {
        for (&(call, node), runs) in &self.runs {
            let (count, plan) = (runs.len(), self.history.calls[call].plan);
            let is_retried = plan.may_retry() && count <= MAX_ATTEMPTS as usize;
            if count > 1 && !Exception::Retry.waives(Guarantee::Order, is_retried) {
                self.fail(format!(
                    "at most once: node {node} handled call {call} {count} times"
                ));
            }
        }
    }

    /// Order.
    fn in_order<'r>(&self, runs: impl IntoIterator<Item = &'r Run>, verb: &str) {
        let mut latest = BTreeMap::new();
        for run in runs {
            let (id, node, call) = (run.call, run.node, &self.history.calls[run.call]);
            let sequence = (call.process, call.plan.lane, node, run.process);
            if self.is_ordered(call)
                && let Some(previous) = latest.insert(sequence, id)
                && previous > id
                && !self.explains_overtaking(call, &self.history.calls[previous], node)
            {
                self.fail(format!(
                    "in order: node {node} {verb} call {id} after call {previous}"
                ));
            }
        }
    }

    /// Single counting.
    fn servers_count_once(&self, id: usize, call: &Call) {
        let mut nodes = BTreeMap::new();
        for &(node, run) in &call.replies {
            let process = self.history.runs[run].process;
            let first = *nodes.entry(process).or_insert(node);
            if first != node
                && !Exception::ReverseCall.waives(Guarantee::SingleCounting, call.is_reverse)
            {
                self.fail(format!(
                    "counts once: call {id} counted process {process} as nodes {first} and {node}"
                ));
            }
        }
    }

    /// Safe resending.
    fn unhandled_is_true(&self, id: usize, call: &Call) {
        for error in &call.errors {
            if !error.may_be_handled() && self.run(id, error.node_id()).is_some() {
                self.fail(format!(
                    "may_be_handled: call {id} was handled despite {error}"
                ));
            }
        }
        if let Some((
            _,
            CallEnd::Failed {
                may_be_handled: false,
            },
        )) = call.end
            && call.nodes.iter().any(|&node| self.run(id, node).is_some())
        {
            self.fail(format!("may_be_handled: call {id} was handled"));
        }
    }

    /// Loss reporting. A message whose handler panicked counts as lost.
    fn no_silent_loss(&self) {
        let mut lost = BTreeMap::<_, Vec<usize>>::new();
        for (id, call) in self.history.calls.iter().enumerate() {
            if !call.plan.kind.is_one_way()
                || !call.leaves_requests()
                || Exception::SenderGone.waives(Guarantee::LossReporting, call.is_late)
            {
                continue;
            }
            for &node in &call.nodes {
                let is_lost = self.run(id, node).is_none_or(|run| {
                    run.has(RunEnd::Panicked) && self.can_report_panic(call, run)
                });
                if is_lost && !call.failed_on(node) {
                    lost.entry((call.process, node)).or_default().push(id);
                }
            }
        }
        let mut known_to_shutdown = BTreeMap::<_, usize>::new();
        for ((process, node), calls) in lost {
            let lifetime = &self.history.processes[process];
            let Some(exit) = lifetime.exit.filter(|_| self.can_report_losses(process)) else {
                continue;
            };
            let counted = lifetime.lost_messages.get(&node).copied().unwrap_or(0);
            // Messages that are unconfirmed when the manager closes need not be in the node's count
            // yet.
            let is_closed_early = !self.is_orderly(exit) && lifetime.unfinished.contains(&node);
            if calls.len() > counted && !is_closed_early {
                self.fail(format!(
                    "no silent loss: process {process} counted {counted} losses on node {node}, but lost {} calls, such as call {}",
                    calls.len(),
                    calls[0]
                ));
            }
            if matches!(lifetime.host, Host::Client(_)) {
                let calls = calls.iter().map(|&id| &self.history.calls[id]);
                let accepted = calls.filter(|call| !self.may_follow_removal(call, node));
                *known_to_shutdown.entry(process).or_default() += accepted.count();
            }
        }
        for (process, lost) in known_to_shutdown {
            let exit = self.history.processes[process].exit;
            let reported = exit.map_or(0, |exit| exit.one_way_left);
            if lost > reported {
                self.fail(format!(
                    "no silent loss: the shutdown of process {process} reported {reported} of {lost} losses"
                ));
            }
        }
    }

    /// Loss reporting, from the other side: a handled message counts as lost only if it could not be
    /// confirmed.
    fn no_invented_loss(&self) {
        if !self.scenario.has(Feature::Credit) || self.scenario.has(Feature::LegacyProtocol) {
            return;
        }
        let mut countable = BTreeMap::<_, usize>::new();
        let calls = self.history.calls.iter().enumerate();
        for (id, call) in calls.filter(|(_, call)| call.plan.kind.is_one_way()) {
            for &node in call.nodes.iter().filter(|&&node| call.is_sent_to(node)) {
                let may_count = self.run(id, node).is_none_or(|run| {
                    run.has(RunEnd::Panicked) || self.may_stay_unconfirmed(call, run)
                });
                *countable.entry((call.process, node)).or_default() += usize::from(may_count);
            }
        }
        for (process, lifetime) in self.history.processes.iter().enumerate() {
            for (&node, &counted) in &lifetime.lost_messages {
                let max = countable.get(&(process, node)).copied().unwrap_or(0);
                if counted > max {
                    self.fail(format!(
                        "no invented loss: process {process} counted {counted} losses on node {node}, but had at most {max}"
                    ));
                }
            }
        }
    }

    /// Delivery.
    fn shutdown_waits_for_handlers(&self) {
        for (id, run) in self.history.runs.iter().enumerate() {
            let process = &self.history.processes[run.process];
            if let (Host::Server(_), Some(exit)) = (process.host, process.exit)
                && self.is_orderly(exit)
                && run.ended() > exit.ended
            {
                self.fail(format!(
                    "graceful: process {} shut down before run {id} of call {} ended",
                    run.process, run.call
                ));
            }
        }
    }

    /// Delivery and termination: a call fails only for a reason, and connection ageing is not one.
    fn failures_have_causes(&self, id: usize, call: &Call) {
        for error in &call.errors {
            if !self.explains_error(id, call, error) {
                self.fail(format!("no cause: call {id} failed on {error}"));
            }
        }
        let has_quorum = |dissents| {
            let has_key = |node| (Some(node) == call.plan.ending.dissenter) == dissents;
            let supports = |node| has_key(node) && !call.failed_on(node);
            call.plan.quorum.is_met(&call.nodes, supports)
        };
        if matches!(call.end, Some((_, CallEnd::Failed { .. })))
            && (has_quorum(false) || has_quorum(true))
            && !self.explains_early_end(call)
        {
            self.fail(format!(
                "no cause: call {id} failed, but a quorum of its nodes did not"
            ));
        }
    }

    /// Delivery: a call gives up on a node only after its last attempt, even if the caller is
    /// shutting down.
    fn retries_are_made(&self, id: usize, call: &Call) {
        // An attempt that would miss the deadline is not made, and a thrifty call may replace the
        // node instead.
        if !call.plan.may_retry()
            || call.plan.is_thrifty
            || self.has_expired(call, call.ended().saturating_add(Backoff::default().max()))
            || Exception::RetryBudget
                .waives(Guarantee::Delivery, self.scenario.has(Feature::RetryBudget))
        {
            return;
        }
        for error in call.errors.iter().filter(|it| it.code() == PLANNED_FAILURE) {
            let node = error.node_id();
            let attempts = self.runs(id, node).len();
            if attempts < MAX_ATTEMPTS as usize && !self.may_lose_attempt(call, node) {
                self.fail(format!(
                    "graceful: call {id} gave up on node {node} after {attempts} attempts"
                ));
            }
        }
    }

    /// Delivery.
    fn one_way_handlers_are_not_cancelled(&self) {
        for (id, run) in self.history.runs.iter().enumerate() {
            let call = &self.history.calls[run.call];
            if call.plan.kind.is_one_way()
                && call.leaves_requests()
                && run.is_cancelled
                && !self.explains_cancellation(call, run)
            {
                self.fail(format!(
                    "graceful: run {id} of one-way call {} was cancelled",
                    run.call
                ));
            }
        }
    }

    /// Delivery: a call that leaves its requests to the runtime reaches its remaining nodes, even if
    /// the caller then shuts down.
    fn stragglers_arrive(&self, id: usize, call: &Call) {
        for &node in &call.nodes {
            if call.leaves_requests()
                && !call.failed_on(node)
                && self.run(id, node).is_none()
                && !self.explains_missing_request(id, call, node)
            {
                self.fail(format!("graceful: call {id} never reached node {node}"));
            }
        }
    }

    /// Termination. The phases of the run check the rest of it.
    fn time_limits_hold(&self) {
        for (id, call) in self.history.calls.iter().enumerate() {
            if call.plan.timeout.is_some_and(|timeout| {
                call.ended() > self.after(call.started, timeout + TIMER_SLACK)
            }) {
                self.fail(format!("everything ends: call {id} outlasted its deadline"));
            }

            // The limit starts again for the rest of a call, and with each streamed reply.
            let periods = if call.plan.reads_rest { 2 } else { 1 };
            let limit = periods * (DEFAULT_LIMIT + TIMER_SLACK);
            if self.has_default_limit(call)
                && !call.plan.kind.streams_replies()
                && call.ended() > self.after(call.started, limit)
            {
                self.fail(format!(
                    "everything ends: call {id} outlasted the default limit"
                ));
            }
        }
        for silence in &self.history.silences {
            if silence.ended > self.after(silence.started, DETECTION_TIME + TIMER_SLACK) {
                self.fail(format!(
                    "everything ends: the client kept silent connection {} for {:?}",
                    silence.connection,
                    silence.ended - silence.started
                ));
            }
        }
        for (id, process) in self.history.processes.iter().enumerate() {
            if process.exit.is_some_and(|exit| {
                exit.ended > self.after(exit.started, self.scenario.grace() + TIMER_SLACK)
            }) {
                self.fail(format!(
                    "everything ends: process {id} outlasted its grace period"
                ));
            }
        }
    }
}
