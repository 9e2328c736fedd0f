//! Tracks which nodes respond to thrifty calls, and how quickly.

use std::collections::HashMap;
use std::time::Duration;

use tokio::time::Instant;

use crate::net::dial::Backoff;
use crate::rpc::NodeId;
use crate::util::Mutex;

/// A node is ranked by the fastest of this many replies, so that an outlier does not displace it.
const LATENCY_SAMPLES: usize = 4;
const MIN_PROBE_INTERVAL: Duration = Duration::from_millis(20);
const MAX_PROBE_INTERVAL: Duration = Duration::from_secs(2);

/// The health of each node, shared by all calls of one policy.
#[derive(Default)]
pub(crate) struct Health(Mutex<HashMap<NodeId, NodeHealth>>);

#[derive(Clone, Copy, Default)]
pub(crate) struct NodeHealth {
    /// The most recent latencies, newest first.
    latencies: [Option<Duration>; LATENCY_SAMPLES],
    replied_at: Option<Instant>,
    demotion: Option<Demotion>,
}

#[derive(Clone, Copy)]
struct Demotion {
    probes: u32,
    next_probe_at: Instant,
}

impl Health {
    pub(crate) fn get(&self, node: NodeId) -> NodeHealth {
        self.0.lock().get(&node).copied().unwrap_or_default()
    }

    /// Records a request to `node`. If a probe was due, the request counts as that probe.
    pub(crate) fn record_request(&self, node: NodeId, now: Instant) {
        if let Some(health) = self.0.lock().get_mut(&node)
            && let Some(demotion) = &mut health.demotion
            && demotion.next_probe_at <= now
        {
            *demotion = Demotion::new(demotion.probes.saturating_add(1), now);
        }
    }

    /// Records a reply from `node`, which ends its demotion.
    pub(super) fn record_reply(&self, node: NodeId, sent_at: Instant, latency: Duration) {
        let mut nodes = self.0.lock();
        let health = nodes.entry(node).or_default();
        health.latencies.rotate_right(1);
        health.latencies[0] = Some(latency);
        health.replied_at = Some(sent_at + latency);
        health.demotion = None;
    }

    /// Demotes `node` for an unanswered request, unless it has answered another since `sent_at`.
    pub(crate) fn demote(&self, node: NodeId, sent_at: Instant) {
        let mut nodes = self.0.lock();
        let health = nodes.entry(node).or_default();
        if !health.is_demoted() && health.replied_at.is_none_or(|at| at <= sent_at) {
            health.demotion = Some(Demotion::new(0, Instant::now()));
        }
    }
}

impl NodeHealth {
    pub(crate) fn latency(&self) -> Option<Duration> {
        self.latencies.into_iter().flatten().min()
    }

    pub(crate) fn is_demoted(&self) -> bool {
        self.demotion.is_some()
    }

    /// Returns whether the node is demoted and not yet due for a probe.
    pub(crate) fn is_avoided(&self) -> bool {
        self.demotion
            .is_some_and(|demotion| Instant::now() < demotion.next_probe_at)
    }
}

impl Demotion {
    fn new(probes: u32, now: Instant) -> Self {
        let backoff = Backoff::new(MIN_PROBE_INTERVAL, MAX_PROBE_INTERVAL);
        Self {
            probes,
            next_probe_at: now + backoff.delay(probes.saturating_add(1)),
        }
    }
}
