//! The per-node section of the report.

use gorums_quorums::{Question, Strategy, System};
use serde::Serialize;

/// The parameters and load of one node.
#[derive(Debug, Serialize)]
pub(super) struct NodeReport {
    pub(super) name: String,
    pub(super) read_capacity: f64,
    pub(super) write_capacity: f64,
    pub(super) latency: f64,
    pub(super) load: f64,
    /// The node's fraction of the total load.
    pub(super) share: f64,
    /// The fraction of time that the node is busy when the system runs at capacity.
    pub(super) utilization: f64,
    /// The commands per second that the node receives when the system runs at capacity.
    pub(super) throughput: f64,
}

impl NodeReport {
    pub(super) fn all(
        system: &System<String>,
        question: &Question,
        strategy: &Strategy<String>,
    ) -> Vec<Self> {
        let loads = strategy.node_loads(&question.reads);
        let total: f64 = loads.iter().sum();
        let utilizations = strategy.utilizations(&question.reads);
        let throughputs = strategy.throughputs(&question.reads);

        let mut reports = Vec::with_capacity(loads.len());
        for (position, name) in system.universe().iter().enumerate() {
            let node = system.nodes()[position];
            let load = loads[position];
            reports.push(Self {
                name: name.clone(),
                read_capacity: node.read_capacity(),
                write_capacity: node.write_capacity(),
                latency: node.latency(),
                load,
                share: if total > 0.0 { load / total } else { 0.0 },
                utilization: utilizations[position],
                throughput: throughputs[position],
            });
        }
        reports
    }
}
