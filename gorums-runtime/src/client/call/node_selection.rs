//! Selects the nodes that a thrifty call contacts.

use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures::FutureExt;
use gorums_quorum::{NodeSet, QuorumSystem};
use tokio::time::Instant;
use tonic::Code;

use crate::client::configuration::Configuration;
use crate::client::thrifty::{Pick, Thrifty};
use crate::rpc::{Deadline, DeadlineTimer, NodeId};

/// The state of each node in a thrifty call.
pub(super) struct NodeSelection {
    thrifty: Thrifty,
    configuration: Configuration,
    /// Indexed like the nodes of the configuration.
    nodes: Vec<Contact>,
    deadline: Deadline,
    /// The time at which a hedged call contacts all remaining nodes.
    last_chance_at: Option<Instant>,
    /// The latest send time among the requests that were answered.
    newest_answered: Option<Instant>,
    /// The timer for the next hedged request.
    timer: Option<(Instant, DeadlineTimer)>,
}

/// The state of the request to one node.
#[derive(Clone, Copy, Debug)]
enum Contact {
    None,
    Waiting {
        since: Instant,
        /// The time at which the node becomes late. `None` if it is already late or hedging is off.
        late_at: Option<Instant>,
    },
    Replied,
    Lost,
}

/// The cost of including a node in the quorum, by state.
mod cost {
    pub(super) const REPLIED: u64 = 0;
    pub(super) const WAITING: u64 = 1;
    /// The node's rank is added to this cost.
    pub(super) const NOT_CONTACTED: u64 = 2;
    pub(super) const MAX_RANK: u64 = u64::MAX / 2;
    pub(super) const DEMOTED: u64 = u64::MAX - 1;
    pub(super) const LATE: u64 = u64::MAX;
}

impl NodeSelection {
    pub(super) fn new(thrifty: Thrifty, configuration: Configuration, deadline: Deadline) -> Self {
        let timeout = deadline.remaining().filter(|_| thrifty.hedges());
        Self {
            deadline,
            last_chance_at: timeout.map(|timeout| Instant::now() + timeout / 2),
            newest_answered: None,
            nodes: vec![Contact::None; configuration.size()],
            thrifty,
            configuration,
            timer: None,
        }
    }

    /// Returns the nodes to contact when no request is pending: first a quorum, then all others.
    pub(super) fn next(&self) -> Vec<usize> {
        let rest = self.rest();
        let quorum = if rest.len() == self.nodes.len() {
            self.first()
        } else {
            Vec::new()
        };
        if quorum.is_empty() { rest } else { quorum }
    }

    fn first(&self) -> Vec<usize> {
        match self.thrifty.pick() {
            Pick::Best => self.missing(Self::rank),
            Pick::Any => self.missing(|_, _| fastrand::u64(..cost::MAX_RANK)),
            Pick::These(nodes) if nodes.iter().any(|id| self.is_avoided(*id)) => {
                self.missing(|_, index| u64::from(!nodes.contains(&self.id(index))))
            }
            Pick::These(nodes) => {
                let ids = self.configuration.node_ids().enumerate();
                let picked = ids.filter(|(_, id)| nodes.contains(id));
                picked.map(|(index, _)| index).collect()
            }
        }
    }

    /// Records that requests to `nodes` were just sent.
    pub(super) fn contacted(&mut self, nodes: &[usize]) {
        let since = Instant::now();
        for &index in nodes {
            self.thrifty.health().record_request(self.id(index), since);
            let late_at = self.late_at(index, since, Duration::ZERO);
            self.nodes[index] = Contact::Waiting { since, late_at };
        }
        self.set_timer();
    }

    /// Records a reply from `node`.
    pub(super) fn replied(&mut self, node: NodeId) {
        if let Some(index) = self.index(node)
            && let Contact::Waiting { since, .. } = self.nodes[index]
        {
            self.thrifty.record_reply(node, since);
            self.newest_answered = self.newest_answered.max(Some(since));
            self.nodes[index] = Contact::Replied;
        }
    }

    /// Records that `node` will send no more replies, and returns its replacements.
    pub(super) fn lost(&mut self, node: NodeId, code: Option<Code>) -> Vec<usize> {
        if let Some(index) = self.index(node)
            && !matches!(self.nodes[index], Contact::Replied)
        {
            // The server's timeout may arrive before the call's own.
            self.demote_if_unresponsive(index, code == Some(Code::DeadlineExceeded));
            self.nodes[index] = Contact::Lost;
        }
        if code.is_none_or(|code| self.thrifty.replaces_after(code)) {
            self.missing(Self::rank)
        } else {
            Vec::new()
        }
    }

    /// Waits until nodes are late, and returns their replacements.
    pub(super) fn poll_late(&mut self, cx: &mut Context<'_>) -> Poll<Vec<usize>> {
        let Some((_, timer)) = &mut self.timer else {
            return Poll::Pending;
        };
        ready!(timer.poll_unpin(cx));
        self.timer = None;
        let now = Instant::now();
        if self.last_chance_at.take_if(|at| *at <= now).is_some() {
            return Poll::Ready(self.rest());
        }
        let mut late = Vec::new();
        for (index, contact) in self.nodes.iter_mut().enumerate() {
            if let Contact::Waiting { late_at, .. } = contact
                && late_at.is_some_and(|at| at <= now)
            {
                *late_at = None;
                late.push(index);
            }
        }
        let mut missing = self.missing(Self::rank);
        let is_demoted = |index: &&usize| self.thrifty.health().get(self.id(**index)).is_demoted();
        let free = late.iter().filter(is_demoted).count();
        let affordable = free + self.thrifty.take_tokens(missing.len().saturating_sub(free));
        if affordable < missing.len() {
            // Check again after other calls have added tokens. The minimum delay avoids a busy
            // loop.
            for index in late {
                let again = self.late_at(index, now, Duration::from_millis(1));
                if let Contact::Waiting { late_at, .. } = &mut self.nodes[index] {
                    *late_at = again;
                }
            }
        }
        missing.truncate(affordable);
        self.set_timer();
        Poll::Ready(missing)
    }

    /// Returns the time at which a node that is awaited from `since` becomes late.
    fn late_at(&self, index: usize, since: Instant, min_delay: Duration) -> Option<Instant> {
        let delay = self.thrifty.delay(self.id(index))?;
        since.checked_add(delay.max(min_delay))
    }

    /// Returns the nodes that have not been contacted.
    pub(super) fn rest(&self) -> Vec<usize> {
        let nodes = self.nodes.iter().enumerate();
        let rest = nodes.filter(|(_, contact)| matches!(contact, Contact::None));
        rest.map(|(index, _)| index).collect()
    }

    /// Returns the uncontacted nodes of the cheapest possible quorum, ranked by `rank`.
    fn missing(&self, rank: impl Fn(&Self, usize) -> u64) -> Vec<usize> {
        let universe = self.thrifty.system().universe();
        let mut indices = vec![None; universe.len()];
        for (index, id) in self.configuration.node_ids().enumerate() {
            if let Some(position) = universe.position(&id) {
                indices[position] = Some(index);
            }
        }
        let cost = |id: &NodeId| {
            let index = indices[universe.position(id)?]?;
            match self.nodes[index] {
                Contact::Replied => Some(cost::REPLIED),
                Contact::Waiting { late_at: None, .. } if self.thrifty.hedges() => Some(cost::LATE),
                Contact::Waiting { .. } => Some(cost::WAITING),
                Contact::None if self.is_avoided(*id) => Some(cost::DEMOTED),
                Contact::None => Some(rank(self, index).saturating_add(cost::NOT_CONTACTED)),
                Contact::Lost => None,
            }
        };
        let picked: NodeSet = self.thrifty.system().pick(cost).unwrap_or_default();
        let picked = picked.iter().filter_map(|position| indices[position]);
        picked
            .filter(|&index| matches!(self.nodes[index], Contact::None))
            .collect()
    }

    /// Returns the node's position in the user's order, or else its latency in nanoseconds.
    fn rank(&self, index: usize) -> u64 {
        let node = self.configuration.node_at(index);
        if let Some(position) = self.thrifty.position(node.id()) {
            return position as u64;
        }
        let health = self.thrifty.health().get(node.id());
        let latency = health.latency().or_else(|| node.latency());
        let latency = latency.unwrap_or_default();
        u64::try_from(latency.as_nanos()).unwrap_or(cost::MAX_RANK)
    }

    /// Demotes a pending node if it was overtaken by a later request, or has `timed_out`.
    fn demote_if_unresponsive(&self, index: usize, timed_out: bool) {
        let Contact::Waiting { since, .. } = self.nodes[index] else {
            return;
        };
        let is_unresponsive = match self.newest_answered {
            _ if !self.thrifty.hedges() => timed_out,
            Some(newest) => timed_out || newest > since,
            // All nodes are slow. Demoting them would exempt every hedge from the budget.
            None => false,
        };
        if is_unresponsive {
            self.thrifty.health().demote(self.id(index), since);
        }
    }

    fn is_avoided(&self, node: NodeId) -> bool {
        self.thrifty.health().get(node).is_avoided()
    }

    fn id(&self, index: usize) -> NodeId {
        self.configuration.node_at(index).id()
    }

    fn index(&self, node: NodeId) -> Option<usize> {
        self.configuration.node_ids().position(|id| id == node)
    }

    /// Sets the timer for the next hedged request.
    fn set_timer(&mut self) {
        let late_at = self.nodes.iter().filter_map(|contact| match contact {
            Contact::Waiting { late_at, .. } => *late_at,
            _ => None,
        });
        let late_at = late_at.chain(self.last_chance_at).min();
        if self.timer.as_ref().map(|(at, _)| *at) != late_at {
            self.timer = late_at.map(|at| (at, Deadline::at(at).timer()));
        }
    }
}

impl Drop for NodeSelection {
    fn drop(&mut self) {
        let timed_out = self.deadline.has_passed();
        for index in 0..self.nodes.len() {
            self.demote_if_unresponsive(index, timed_out);
        }
    }
}
