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
    /// The timer for the next node that becomes late.
    alarm: Option<(Instant, DeadlineTimer)>,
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
    /// The node's latency in nanoseconds is added to this cost.
    pub(super) const NOT_CONTACTED: u64 = 2;
    pub(super) const LATE: u64 = u64::MAX;
}

impl NodeSelection {
    pub(super) fn new(thrifty: Thrifty, configuration: Configuration) -> Self {
        Self {
            nodes: vec![Contact::None; configuration.size()],
            thrifty,
            configuration,
            alarm: None,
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
            Pick::Fastest => self.missing(Self::latency),
            Pick::Any => self.missing(|_, _| fastrand::u64(..cost::LATE / 2)),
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
            let late_at = self.late_at(index, since, Duration::ZERO);
            self.nodes[index] = Contact::Waiting { since, late_at };
        }
        self.set_alarm();
    }

    /// Records a reply from `node`.
    pub(super) fn replied(&mut self, node: NodeId) {
        if let Some(index) = self.index(node)
            && let Contact::Waiting { since, .. } = self.nodes[index]
        {
            self.thrifty.measure(node, since.elapsed());
            self.nodes[index] = Contact::Replied;
        }
    }

    /// Records that `node` will send no more replies, and returns its replacements.
    pub(super) fn lost(&mut self, node: NodeId, code: Option<Code>) -> Vec<usize> {
        if let Some(index) = self.index(node)
            && !matches!(self.nodes[index], Contact::Replied)
        {
            self.nodes[index] = Contact::Lost;
        }
        if code.is_none_or(|code| self.thrifty.replaces_after(code)) {
            self.missing(Self::latency)
        } else {
            Vec::new()
        }
    }

    /// Waits until nodes are late, and returns their replacements.
    pub(super) fn poll_late(&mut self, cx: &mut Context<'_>) -> Poll<Vec<usize>> {
        let Some((_, alarm)) = &mut self.alarm else {
            return Poll::Pending;
        };
        ready!(alarm.poll_unpin(cx));
        self.alarm = None;
        let now = Instant::now();
        let mut late = Vec::new();
        for (index, contact) in self.nodes.iter_mut().enumerate() {
            if let Contact::Waiting { late_at, .. } = contact
                && late_at.is_some_and(|at| at <= now)
            {
                *late_at = None;
                late.push(index);
            }
        }
        let mut missing = self.missing(Self::latency);
        let affordable = self.thrifty.take_tokens(missing.len());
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
        self.set_alarm();
        Poll::Ready(missing)
    }

    /// Returns the time at which a node that is awaited from `since` becomes late.
    fn late_at(&self, index: usize, since: Instant, least: Duration) -> Option<Instant> {
        let delay = self.thrifty.delay(self.configuration.node_at(index).id())?;
        since.checked_add(delay.max(least))
    }

    /// Returns the nodes that have not been contacted.
    pub(super) fn rest(&self) -> Vec<usize> {
        let nodes = self.nodes.iter().enumerate();
        let rest = nodes.filter(|(_, contact)| matches!(contact, Contact::None));
        rest.map(|(index, _)| index).collect()
    }

    /// Returns the uncontacted nodes of the cheapest possible quorum, ranked by `latency`.
    fn missing(&self, latency: impl Fn(&Self, usize) -> u64) -> Vec<usize> {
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
                Contact::None => Some(latency(self, index).saturating_add(cost::NOT_CONTACTED)),
                Contact::Lost => None,
            }
        };
        let picked: NodeSet = self.thrifty.system().pick(cost).unwrap_or_default();
        let picked = picked.iter().filter_map(|position| indices[position]);
        picked
            .filter(|&index| matches!(self.nodes[index], Contact::None))
            .collect()
    }

    fn latency(&self, index: usize) -> u64 {
        let latency = self.configuration.node_at(index).latency();
        let latency = latency.unwrap_or_default();
        u64::try_from(latency.as_nanos()).unwrap_or(cost::LATE / 2)
    }

    fn index(&self, node: NodeId) -> Option<usize> {
        self.configuration.node_ids().position(|id| id == node)
    }

    /// Sets the timer for the next node that becomes late.
    fn set_alarm(&mut self) {
        let late_at = self.nodes.iter().filter_map(|contact| match contact {
            Contact::Waiting { late_at, .. } => *late_at,
            _ => None,
        });
        let late_at = late_at.min();
        if self.alarm.as_ref().map(|(at, _)| *at) != late_at {
            self.alarm = late_at.map(|at| (at, Deadline::at(at).timer()));
        }
    }
}

impl Drop for NodeSelection {
    /// Records the unanswered waits as lower bounds on latency.
    fn drop(&mut self) {
        for (id, contact) in self.configuration.node_ids().zip(&self.nodes) {
            if let Contact::Waiting { since, .. } = contact {
                self.thrifty.measure(id, since.elapsed());
            }
        }
    }
}
