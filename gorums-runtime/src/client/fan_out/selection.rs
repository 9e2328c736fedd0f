//! Selects the nodes that a thrifty call contacts.

use std::cell::LazyCell;
use std::time::Duration;

use gorums_quorum::{NodeSet, QuorumSystem};
use tokio::time::Instant;
use tonic::Code;

use super::state::RequestState;
use crate::client::node::Node;
use crate::client::node_state::{Attempt, Standing};
use crate::client::thrifty::{Pick, Thrifty};
use crate::rpc::{Deadline, MethodDescriptor, NodeId};

/// A ranked node is probed until it has this many samples, so that one slow reply does not displace
/// it.
const MIN_SAMPLES: usize = 2;

/// The term of a loan of hedging tokens, in timeouts. A call borrows tokens to find out whether all
/// nodes are slow, and an unpaid loan keeps other calls from doing the same for this long.
const OUTAGE_TIMEOUTS: u32 = 20;

/// The [`LastChance`] comes after this fraction (1/n) of the timeout, which leaves a replacement as
/// much time as the first nodes had.
const LAST_CHANCE_DIVISOR: u32 = 2;

/// A node is silent if it has not replied for this fraction (1/n) of the timeout.
const SILENCE_DIVISOR: u32 = 4;

/// A call that could not hedge tries again within this fraction (1/n) of its remaining time.
const RECHECK_DIVISOR: u32 = 4;

/// A call without a deadline hedges as if its timeout were the longest of these: a number of
/// hedging delays, a multiple of the usual latency, and a minimum.
const ASSUMED_TIMEOUT_DELAYS: u32 = 40;
const ASSUMED_TIMEOUT_LATENCIES: u32 = 4;
const MIN_ASSUMED_TIMEOUT: Duration = Duration::from_secs(2);

/// No wait is shorter than this. For the wait for tokens, that also avoids a busy loop.
const TIMER_RESOLUTION: Duration = Duration::from_millis(1);

/// The cost of including a node in the quorum. A quorum costs as much as its most expensive node.
mod cost {
    pub(super) const REPLIED: u64 = 0;
    pub(super) const AWAITED: u64 = 1;
    /// The node's rank is added to this cost.
    pub(super) const NOT_CONTACTED: u64 = 2;
    /// The node's latency is added to this cost.
    pub(super) const SLOW: u64 = 1 << 61;
    /// The node's turn and rank are added to this cost.
    pub(super) const DEMOTED: u64 = 1 << 62;
    pub(super) const ABANDONED: u64 = u64::MAX;
    /// About 18 minutes, as a latency in nanoseconds.
    pub(super) const MAX_RANK: u64 = 1 << 40;

    /// Converts a duration to a rank.
    pub(super) fn of(duration: std::time::Duration) -> u64 {
        duration.as_nanos().min((MAX_RANK - 1).into()) as u64
    }
}

/// The choice of nodes for one thrifty call, derived from their states and their health.
#[derive(Debug)]
pub(super) struct Selection {
    thrifty: Thrifty,
    method: &'static MethodDescriptor,
    deadline: Deadline,
    timeout: Option<Duration>,
    /// `None` unless the call is hedged.
    last_chance: Option<LastChance>,
    /// The nodes that were contacted in addition to the first quorum.
    probes: Vec<usize>,
    needs_replacement: bool,
    /// Whether a node's state has changed since the last choice.
    is_stale: bool,
    /// The time of the next choice, if no state changes before.
    wake_at: Option<Instant>,
}

/// A hedge after half of the timeout, which keeps an empty budget from failing the call.
#[derive(Debug)]
struct LastChance {
    at: Instant,
    /// The call's timeout, or the assumed one.
    timeout: Duration,
}

/// A snapshot of a call's nodes.
struct View<'a> {
    states: &'a [RequestState],
    nodes: &'a [Node],
    standings: Vec<Standing>,
    /// Whether each node's recent replies took longer than the timeout, or than a hedge would take.
    is_slow: Vec<bool>,
    now: Instant,
}

impl Selection {
    pub(super) fn new(
        thrifty: Thrifty,
        method: &'static MethodDescriptor,
        deadline: Deadline,
        now: Instant,
    ) -> Self {
        let timeout = deadline.instant().map(|end| end - now);
        let last_chance = thrifty.initial_delay().and_then(|delay| {
            let assumed = delay.saturating_mul(ASSUMED_TIMEOUT_DELAYS);
            let timeout = timeout.unwrap_or(assumed.max(MIN_ASSUMED_TIMEOUT));
            let at = now.checked_add(timeout / LAST_CHANCE_DIVISOR)?;
            Some(LastChance { at, timeout })
        });

        Self {
            thrifty,
            method,
            deadline,
            timeout,
            last_chance,
            probes: Vec::new(),
            needs_replacement: false,
            is_stale: true,
            wake_at: None,
        }
    }

    /// Records that a node's state has changed.
    pub(super) fn invalidate(&mut self) {
        self.is_stale = true;
    }

    /// Asks for a replacement of a node that has ended with neither a reply nor an error.
    pub(super) fn replace(&mut self) {
        self.needs_replacement = true;
    }

    /// Asks for a replacement after a failure with `code`. Returns whether the policy allows that.
    pub(super) fn replace_failed(&mut self, code: Code) -> bool {
        let is_replaced = self.thrifty.replaces_after(code);
        self.needs_replacement |= is_replaced;
        is_replaced
    }

    /// Records the first reply of `node`, which was in `state`.
    pub(super) fn record_reply(&self, node: &Node, state: RequestState, sent_at: Instant) {
        self.thrifty.record_reply(node.id(), sent_at);
        if state == RequestState::InFlight {
            // Not all nodes are slow any more.
            self.thrifty.budget().forgive();
        }
    }

    /// Records that a later request was answered before the one sent to `node` at `sent_at`.
    pub(super) fn record_overtaken(&self, node: &Node, sent_at: Instant) {
        node.health().record_silence(Attempt {
            method: self.method,
            sent_at,
            is_outrun: true,
            is_probe: false,
        });
    }

    pub(super) fn is_probe(&self, index: usize) -> bool {
        self.probes.contains(&index)
    }

    /// Returns the time at which a request that is sent to `node` at `now` becomes late.
    pub(super) fn late_at(&self, node: &Node, now: Instant) -> Option<Instant> {
        let delay = self.thrifty.delay(node.id(), now)?;
        let after_delay = now.checked_add(delay);
        after_delay
            .into_iter()
            .chain(self.last_chance_after(now))
            .min()
    }

    pub(super) fn wake_at(&self) -> Option<Instant> {
        self.wake_at
    }

    /// Returns the nodes to contact at `now`.
    pub(super) fn next(
        &mut self,
        states: &[RequestState],
        nodes: &[Node],
        now: Instant,
    ) -> Vec<usize> {
        let is_stale = std::mem::take(&mut self.is_stale);
        if !is_stale && self.wake_at.is_none_or(|at| now < at) {
            return Vec::new();
        }

        // Even if the manager is closed, the call contacts its first quorum to get their errors.
        let is_closed = is_manager_closed(nodes) && states.iter().any(is_contacted);
        if states.iter().all(is_contacted) || self.deadline.had_passed(now) || is_closed {
            self.wake_at = None;
            return Vec::new();
        }

        if self.timeout.is_none() && self.is_last_chance(now) {
            self.extend_assumed_timeout(&self.view(states, nodes, now));
        }
        self.wake_at = self.last_chance_after(now);

        let is_awaiting = states.iter().any(|state| is_awaited(*state));
        let is_hedging = states.contains(&RequestState::Late) || self.is_last_chance(now);
        let needs_replacement = std::mem::take(&mut self.needs_replacement);
        if is_awaiting && !is_hedging && !needs_replacement {
            return Vec::new();
        }

        let view = self.view(states, nodes, now);
        let contacts = if !states.iter().any(is_contacted) {
            self.first_quorum(&view)
        } else if needs_replacement {
            view.uncontacted_in(self.cheapest_quorum(&view, |_| false))
        } else {
            Vec::new()
        };

        if !contacts.is_empty() {
            contacts
        } else if !is_awaiting && !states.contains(&RequestState::Late) {
            // The quorum did not decide the call.
            view.uncontacted()
        } else if is_hedging {
            self.hedges(&view, is_awaiting, now)
        } else {
            Vec::new()
        }
    }

    /// Postpones the last hedge if even the fastest quorum usually takes too long for it.
    fn extend_assumed_timeout(&mut self, view: &View<'_>) {
        let usual = self
            .quorum_latency(view, |index| view.standings[index].samples > 0)
            .unwrap_or_default();

        if let Some(last_chance) = &mut self.last_chance
            && let Some(extension) =
                (usual * ASSUMED_TIMEOUT_LATENCIES).checked_sub(last_chance.timeout)
        {
            last_chance.timeout += extension;
            last_chance.at += extension / LAST_CHANCE_DIVISOR;
        }
    }

    /// Returns the latency of the fastest quorum of eligible nodes, if they can form one.
    fn quorum_latency(
        &self,
        view: &View<'_>,
        is_eligible: impl Fn(usize) -> bool,
    ) -> Option<Duration> {
        let fastest = self.pick(view, |index| {
            is_eligible(index).then(|| cost::of(view.standings[index].latency))
        });
        fastest
            .into_iter()
            .map(|index| view.standings[index].latency)
            .max()
    }

    fn view<'a>(&self, states: &'a [RequestState], nodes: &'a [Node], now: Instant) -> View<'a> {
        let standings = nodes.iter().map(|node| node.health().standing(self.method));
        let mut view = View {
            states,
            nodes,
            standings: standings.collect(),
            is_slow: Vec::new(),
            now,
        };
        view.is_slow = self.find_slow_nodes(&view);
        view
    }

    /// Computes [`View::is_slow`] from the other fields of `view`.
    fn find_slow_nodes(&self, view: &View<'_>) -> Vec<bool> {
        // At best, a hedge is answered as fast as the fastest quorum of healthy nodes replies.
        let hedge_latency =
            LazyCell::new(|| self.quorum_latency(view, |index| !view.is_demoted(index)));
        let max_delay = self
            .timeout
            .map_or(Duration::MAX, |timeout| timeout / LAST_CHANCE_DIVISOR);

        let mut is_slow = Vec::with_capacity(view.nodes.len());
        for (node, standing) in view.nodes.iter().zip(&view.standings) {
            let delay = self
                .thrifty
                .delay(node.id(), view.now)
                .map(|delay| delay.min(max_delay).max(TIMER_RESOLUTION));
            let lateness = delay.and_then(|delay| standing.latency.checked_sub(delay));
            let is_overtaken = lateness
                .is_some_and(|lateness| hedge_latency.is_some_and(|hedge| lateness > hedge));
            let times_out = self
                .timeout
                .is_some_and(|timeout| standing.latency > timeout);

            is_slow.push(standing.samples > 0 && (is_overtaken || times_out));
        }
        is_slow
    }

    /// Returns the strategy's quorum without the nodes to avoid, and the probes that are due.
    fn first_quorum(&mut self, view: &View<'_>) -> Vec<usize> {
        let pick = self.thrifty.pick();
        let ranks: Vec<u64> = (0..view.nodes.len())
            .map(|index| match pick {
                Pick::Best => self.rank(view, index),
                Pick::Any => fastrand::u64(..cost::MAX_RANK),
                Pick::These(ids) if ids.contains(&view.nodes[index].id()) => 0,
                Pick::These(_) => 1,
            })
            .collect();

        let preferred = match pick {
            Pick::These(_) => (0..ranks.len())
                .filter(|&index| ranks[index] == 0)
                .collect(),
            _ => self.pick(view, |index| Some(ranks[index])),
        };
        let quorum = if preferred.iter().any(|&index| view.is_avoided(index)) {
            self.pick(view, |index| Some(view.contact_cost(index, ranks[index])))
        } else {
            preferred.clone()
        };

        if !quorum.is_empty() {
            self.probes = self.due_probes(view, &preferred, &quorum);
        }
        [&self.probes[..], &quorum].concat()
    }

    /// Returns the nodes outside `quorum` whose standing may be out of date.
    fn due_probes(&self, view: &View<'_>, preferred: &[usize], quorum: &[usize]) -> Vec<usize> {
        let budget = self.thrifty.budget();
        // Spare nodes can wait while hedges already add load, unless the call relies on a node that
        // may hang.
        let probes_spares = budget.is_full() || quorum.iter().any(|&index| view.is_demoted(index));
        // If no node is healthy, repeated probes would bypass the hedging budget.
        let is_outage = self.thrifty.initial_delay().is_some()
            && quorum.iter().all(|&index| view.is_demoted(index));
        let measures =
            self.thrifty.ranks_by_latency() && quorum.iter().all(|&index| view.is_measured(index));
        let universe = self.thrifty.system().universe();

        let mut probes = Vec::new();
        for (index, node) in view.nodes.iter().enumerate() {
            let is_wanted = (view.is_avoided(index) && preferred.contains(&index))
                || (view.is_demoted(index) && probes_spares)
                || (!view.is_measured(index) && measures);
            if !is_wanted || quorum.contains(&index) || universe.position(&node.id()).is_none() {
                continue;
            }

            let is_due = node.health().take_probe(self.method, view.now);
            if !is_due {
                continue;
            }

            let is_free = !is_outage
                || (view.standings[index].awaits_first_probe && preferred.contains(&index));
            if !is_free {
                let tokens = budget.take(1);
                if tokens == 0 {
                    continue;
                }
            }
            probes.push(index);
        }
        probes
    }

    /// Returns the nodes to contact in place of late nodes.
    fn hedges(&mut self, view: &View<'_>, is_awaiting: bool, now: Instant) -> Vec<usize> {
        // Moving from a demoted node to a healthy one takes no token.
        let is_hung = |index| view.states[index] == RequestState::Late && view.is_demoted(index);
        if (0..view.nodes.len()).any(is_hung) {
            let mut free = view.uncontacted_in(self.cheapest_quorum(view, is_hung));
            free.retain(|&index| !view.is_demoted(index));
            if !free.is_empty() {
                return free;
            }
        }

        let quorum = self.cheapest_quorum(view, |_| true);
        if !is_awaiting && quorum.iter().all(|&index| view.has_answered(index)) {
            // A quorum has replied without deciding the call, and only late nodes are left.
            return view.uncontacted();
        }

        let last_resorts = self.last_resorts(view, now);
        if !last_resorts.is_empty() {
            return last_resorts;
        }

        let mut hedges = view.uncontacted_in(quorum);
        let affordable = self.thrifty.budget().take(hedges.len());
        if affordable < hedges.len() || self.is_last_chance(now) {
            self.recheck(view, now);
        }
        hedges.truncate(affordable);
        hedges
    }

    /// Returns the remaining nodes after half of the timeout, unless all nodes seem to be slow.
    ///
    /// One silent node among others that reply disproves that. Otherwise the call borrows the
    /// tokens, so that only one call at a time finds out.
    fn last_resorts(&self, view: &View<'_>, now: Instant) -> Vec<usize> {
        let Some(last_chance) = self.last_chance.as_ref().filter(|chance| chance.at <= now) else {
            return Vec::new();
        };

        let mut rest = view.uncontacted();
        let max_silence = last_chance.timeout / SILENCE_DIVISOR;
        if view.has_silent_pending_node(max_silence) && view.has_live_node(max_silence) {
            return rest;
        }

        // Leave out the nodes that have failed recently, and since the last reply of any node.
        let term = last_chance.timeout.saturating_mul(OUTAGE_TIMEOUTS);
        let replied_at = view
            .standings
            .iter()
            .filter_map(|standing| standing.replied_at)
            .max();
        rest.retain(|&index| {
            let demoted_at = view.standings[index].demoted_at;
            let has_failed = demoted_at.is_some_and(|at| Some(at) > replied_at && now - at < term);
            !has_failed
        });

        let has_borrowed = self.thrifty.budget().borrow(rest.len(), term);
        if !has_borrowed {
            rest.clear();
        }
        rest
    }

    /// Schedules another choice, by which time other calls may have added tokens or demoted a node.
    fn recheck(&mut self, view: &View<'_>, now: Instant) {
        let late = view
            .nodes
            .iter()
            .zip(view.states)
            .filter(|(_, state)| **state == RequestState::Late);
        let before_deadline = self
            .deadline
            .instant()
            .map(|end| now + (end - now) / RECHECK_DIVISOR);

        let at = late
            .filter_map(|(node, _)| self.late_at(node, now))
            .chain(before_deadline)
            .chain(self.wake_at)
            .min();
        self.wake_at = at.map(|at| at.max(now + TIMER_RESOLUTION));
    }

    /// Returns the cheapest quorum that can still form. It avoids the late nodes that `abandons`
    /// selects, and relies on the others.
    fn cheapest_quorum(&self, view: &View<'_>, abandons: impl Fn(usize) -> bool) -> Vec<usize> {
        self.pick(view, |index| match view.states[index] {
            RequestState::Answered | RequestState::Streaming => Some(cost::REPLIED),
            RequestState::NotContacted => Some(view.contact_cost(index, self.rank(view, index))),
            RequestState::Late if !abandons(index) => Some(cost::AWAITED),
            RequestState::InFlight
            | RequestState::UserFuture
            | RequestState::BackingOff { is_replaced: false } => Some(cost::AWAITED),
            RequestState::Late
            | RequestState::Probing
            | RequestState::BackingOff { is_replaced: true } => Some(cost::ABANDONED),
            RequestState::Skipped | RequestState::Failed | RequestState::Abandoned => None,
        })
    }

    /// Returns the quorum with the lowest `cost`, or no nodes if none can form.
    fn pick(&self, view: &View<'_>, cost: impl Fn(usize) -> Option<u64>) -> Vec<usize> {
        let system = self.thrifty.system();
        let universe = system.universe();

        // The system identifies a node by its position in the universe, and the call by its index.
        let mut indices = vec![None; universe.len()];
        for (index, node) in view.nodes.iter().enumerate() {
            if let Some(position) = universe.position(&node.id()) {
                indices[position] = Some(index);
            }
        }

        let picked: NodeSet = system
            .pick(|id: &NodeId| {
                let index = indices[universe.position(id)?]?;
                cost(index)
            })
            .unwrap_or_default();
        picked
            .iter()
            .filter_map(|position| indices[position])
            .collect()
    }

    /// Returns the node's position in the user's order, or else a rank by its latency.
    fn rank(&self, view: &View<'_>, index: usize) -> u64 {
        if let Some(position) = self.thrifty.position(view.nodes[index].id()) {
            return position as u64;
        }
        cost::of(view.standings[index].latency)
    }

    fn is_last_chance(&self, now: Instant) -> bool {
        self.last_chance
            .as_ref()
            .is_some_and(|chance| chance.at <= now)
    }

    fn last_chance_after(&self, now: Instant) -> Option<Instant> {
        let at = self.last_chance.as_ref()?.at;
        (now < at).then_some(at)
    }
}

/// Returns whether all `nodes` are closed, and not merely removed. A call still contacts removed
/// nodes, because only their errors explain its failure.
fn is_manager_closed(nodes: &[Node]) -> bool {
    nodes.iter().all(|node| node.tasks().is_closed())
        && nodes.iter().any(|node| node.info().removed.get().is_none())
}

fn is_contacted(state: &RequestState) -> bool {
    *state != RequestState::NotContacted
}

/// Returns whether the call counts on a reply from a node in `state`.
fn is_awaited(state: RequestState) -> bool {
    matches!(
        state,
        RequestState::InFlight
            | RequestState::Streaming
            | RequestState::UserFuture
            | RequestState::BackingOff { is_replaced: false }
    )
}

impl View<'_> {
    fn is_demoted(&self, index: usize) -> bool {
        self.standings[index].demoted_at.is_some()
    }

    fn is_avoided(&self, index: usize) -> bool {
        self.is_demoted(index) || self.is_slow[index]
    }

    fn has_answered(&self, index: usize) -> bool {
        self.states[index] == RequestState::Answered
    }

    fn is_measured(&self, index: usize) -> bool {
        self.standings[index].samples >= MIN_SAMPLES
    }

    fn is_silent(&self, index: usize, max_silence: Duration) -> bool {
        let replied_at = self.standings[index].replied_at;
        replied_at.is_none_or(|at| at + max_silence <= self.now)
    }

    /// Returns whether a pending node has not replied for `max_silence`.
    fn has_silent_pending_node(&self, max_silence: Duration) -> bool {
        (0..self.nodes.len())
            .any(|index| self.states[index].is_pending() && self.is_silent(index, max_silence))
    }

    /// Returns whether a node has replied to this call, or to another within `max_silence`.
    fn has_live_node(&self, max_silence: Duration) -> bool {
        (0..self.nodes.len()).any(|index| match self.states[index] {
            RequestState::Answered | RequestState::Streaming => true,
            _ => !self.is_silent(index, max_silence),
        })
    }

    /// Returns the cost of contacting a node with this `rank`. Demoted nodes take turns, in the
    /// order in which their failed requests were sent.
    fn contact_cost(&self, index: usize, rank: u64) -> u64 {
        match self.standings[index].demoted_at {
            Some(at) => {
                let others = self
                    .standings
                    .iter()
                    .filter_map(|standing| standing.demoted_at);
                let turn = others.filter(|other| *other < at).count() as u64;
                cost::DEMOTED + turn * cost::MAX_RANK + rank
            }
            None if self.is_slow[index] => cost::SLOW + cost::of(self.standings[index].latency),
            None => cost::NOT_CONTACTED + rank,
        }
    }

    fn uncontacted(&self) -> Vec<usize> {
        self.uncontacted_in((0..self.states.len()).collect())
    }

    fn uncontacted_in(&self, mut nodes: Vec<usize>) -> Vec<usize> {
        nodes.retain(|&index| self.states[index] == RequestState::NotContacted);
        nodes
    }
}
