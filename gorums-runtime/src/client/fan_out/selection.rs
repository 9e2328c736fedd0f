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

/// The number of timeouts for which a finding that all nodes are slow holds back the last hedges of
/// other calls.
const OUTAGE_TIMEOUTS: u32 = 20;

/// A call without a deadline hedges as if its timeout were the longest of these: a number of hedging
/// delays, a multiple of the usual latency, and a minimum.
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
            let at = now.checked_add(timeout / 2)?;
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

    /// Asks for a replacement after a failure with `code`, or for a node without a reply. Returns
    /// whether the policy allows that.
    pub(super) fn replace(&mut self, code: Option<Code>) -> bool {
        let is_replaced = code.is_none_or(|code| self.thrifty.replaces_after(code));
        self.needs_replacement |= is_replaced;
        is_replaced
    }

    /// Records the first reply of `node`, which was in `state`.
    pub(super) fn record_reply(&self, node: &Node, state: RequestState, latency: Duration) {
        self.thrifty.record_latency(node.id(), latency);
        if state == RequestState::InFlight {
            // Not all nodes are slow any more.
            self.thrifty.budget().forgive();
        }
    }

    /// Records that a later request was answered before the one sent to `node` at `sent_at`.
    pub(super) fn record_overtaken(&self, node: &Node, sent_at: Instant) {
        let method = self.method;
        node.health().record_silence(Attempt {
            method,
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
        let delay = self.thrifty.delay(node.id())?;
        let after_delay = now.checked_add(delay).into_iter();
        after_delay.chain(self.last_chance_after(now)).min()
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
        if !std::mem::take(&mut self.is_stale) && self.wake_at.is_none_or(|at| now < at) {
            return Vec::new();
        }
        // The first quorum is contacted even so, for its errors.
        let is_contacted = |state: &RequestState| *state != RequestState::NotContacted;
        let is_closed =
            nodes.iter().all(|node| node.tasks().is_closed()) && states.iter().any(is_contacted);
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
        let mut contacts = Vec::new();
        if view.uncontacted().len() == nodes.len() {
            contacts = self.first_quorum(&view);
        } else if needs_replacement {
            contacts = view.uncontacted_in(self.cheapest_quorum(&view, |_| false));
        }
        if !contacts.is_empty() {
            contacts
        } else if !is_awaiting && !states.contains(&RequestState::Late) {
            // The quorum did not decide the call.
            view.uncontacted()
        } else if is_hedging {
            self.hedges(&view, is_awaiting, now)
        } else {
            contacts
        }
    }

    /// Postpones the last hedge if even the fastest quorum usually takes too long for it.
    fn extend_assumed_timeout(&mut self, view: &View<'_>) {
        let latency = |index: usize| view.standings[index].latency;
        let fastest = self.pick(view, |index| {
            (view.standings[index].samples > 0).then(|| cost::of(latency(index)))
        });
        let usual = fastest.into_iter().map(latency).max().unwrap_or_default();
        if let Some(last_chance) = &mut self.last_chance
            && let Some(more) = (usual * ASSUMED_TIMEOUT_LATENCIES).checked_sub(last_chance.timeout)
        {
            last_chance.timeout += more;
            last_chance.at += more / 2;
        }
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
        // The time for which a hedge waits, at best.
        let quorum_latency = LazyCell::new(|| {
            let latency = |index: usize| view.standings[index].latency;
            let fastest = self.pick(&view, |index| {
                (!view.is_demoted(index)).then(|| cost::of(latency(index)))
            });
            fastest.into_iter().map(latency).max()
        });
        let max_delay = self.timeout.map_or(Duration::MAX, |it| it / 2);
        let is_slow = |(node, standing): (&Node, &Standing)| {
            let delay = self
                .thrifty
                .delay(node.id())
                .map(|it| it.min(max_delay).max(TIMER_RESOLUTION));
            let lateness = delay.and_then(|delay| standing.latency.checked_sub(delay));
            let is_overtaken =
                lateness.is_some_and(|late| quorum_latency.is_some_and(|it| late > it));
            standing.samples > 0
                && (is_overtaken || self.timeout.is_some_and(|it| standing.latency > it))
        };
        let is_slow = nodes.iter().zip(&view.standings).map(is_slow).collect();
        view.is_slow = is_slow;
        view
    }

    /// Returns the strategy's quorum without the nodes to avoid, and the probes that are due.
    fn first_quorum(&mut self, view: &View<'_>) -> Vec<usize> {
        let pick = self.thrifty.pick();
        let rank = |index: usize| match pick {
            Pick::Best => self.rank(view, index),
            Pick::Any => fastrand::u64(..cost::MAX_RANK),
            Pick::These(ids) => u64::from(!ids.contains(&view.nodes[index].id())),
        };
        let ranks: Vec<u64> = (0..view.nodes.len()).map(rank).collect();
        let preferred = match pick {
            Pick::These(_) => (0..ranks.len()).filter(|&it| ranks[it] == 0).collect(),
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
        let probes_spares = budget.is_full() || quorum.iter().any(|&it| view.is_demoted(it));
        // If no node is healthy, repeated probes would bypass the hedging budget.
        let is_outage =
            self.thrifty.initial_delay().is_some() && quorum.iter().all(|&it| view.is_demoted(it));
        let is_affordable = |index: usize| {
            let is_free = view.standings[index].awaits_first_probe && preferred.contains(&index);
            !is_outage || is_free || budget.take(1) == 1
        };
        let is_measured = |index: usize| view.standings[index].samples >= MIN_SAMPLES;
        let measures = self.thrifty.ranks_by_latency() && quorum.iter().all(|&it| is_measured(it));
        let universe = self.thrifty.system().universe();
        let is_due = |&index: &usize| {
            let node = &view.nodes[index];
            let is_wanted = (view.is_avoided(index) && preferred.contains(&index))
                || (view.is_demoted(index) && probes_spares)
                || (!is_measured(index) && measures);
            is_wanted
                && !quorum.contains(&index)
                && universe.position(&node.id()).is_some()
                && node.health().take_probe(self.method, view.now)
                && is_affordable(index)
        };
        (0..view.nodes.len()).filter(is_due).collect()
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
        let has_replied = |&index: &usize| view.states[index] == RequestState::Answered;
        if !is_awaiting && quorum.iter().all(has_replied) {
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
        let Some(last_chance) = self.last_chance.as_ref().filter(|it| it.at <= now) else {
            return Vec::new();
        };
        let is_silent = |index: usize| {
            let replied_at = view.standings[index].replied_at;
            replied_at.is_none_or(|at| at + last_chance.timeout / 4 <= now)
        };
        let is_alive = |index: usize| {
            matches!(
                view.states[index],
                RequestState::Answered | RequestState::Streaming
            ) || !is_silent(index)
        };
        let is_hung = |index: usize| view.states[index].is_pending() && is_silent(index);
        let (all, mut rest) = (0..view.nodes.len(), view.uncontacted());
        if all.clone().any(is_hung) && all.clone().any(is_alive) {
            return rest;
        }
        // Leave out the nodes that have failed recently, and since the last reply of any node.
        let term = last_chance.timeout.saturating_mul(OUTAGE_TIMEOUTS);
        let replied_at = view.standings.iter().filter_map(|it| it.replied_at).max();
        let has_failed = |at| Some(at) > replied_at && now - at < term;
        rest.retain(|&index| !view.standings[index].demoted_at.is_some_and(has_failed));
        if !self.thrifty.budget().borrow(rest.len(), term) {
            rest.clear();
        }
        rest
    }

    /// Schedules another choice, by which time other calls may have added tokens or demoted a node.
    fn recheck(&mut self, view: &View<'_>, now: Instant) {
        let late = view.nodes.iter().zip(view.states);
        let late = late.filter(|(_, state)| **state == RequestState::Late);
        let before_deadline = self.deadline.instant().map(|end| now + (end - now) / 4);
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
        let mut indices = vec![None; universe.len()];
        for (index, node) in view.nodes.iter().enumerate() {
            if let Some(position) = universe.position(&node.id()) {
                indices[position] = Some(index);
            }
        }
        let cost = |id: &NodeId| cost(indices[universe.position(id)?]?);
        let picked: NodeSet = system.pick(cost).unwrap_or_default();
        let picked = picked.iter().filter_map(|position| indices[position]);
        picked.collect()
    }

    /// Returns the node's position in the user's order, or else a rank by its latency.
    fn rank(&self, view: &View<'_>, index: usize) -> u64 {
        if let Some(position) = self.thrifty.position(view.nodes[index].id()) {
            return position as u64;
        }
        cost::of(view.standings[index].latency)
    }

    fn is_last_chance(&self, now: Instant) -> bool {
        self.last_chance.as_ref().is_some_and(|it| it.at <= now)
    }

    fn last_chance_after(&self, now: Instant) -> Option<Instant> {
        Some(self.last_chance.as_ref()?.at).filter(|at| now < *at)
    }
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

    /// Returns the cost of contacting a node with this `rank`. Demoted nodes take turns, in the
    /// order in which their failed requests were sent.
    fn contact_cost(&self, index: usize, rank: u64) -> u64 {
        match self.standings[index].demoted_at {
            Some(at) => {
                let others = self.standings.iter().filter_map(|it| it.demoted_at);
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
