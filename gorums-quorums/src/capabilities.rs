//! Node capacities and latencies from the command line.

use std::collections::BTreeMap;

use gorums_quorums::Node;

use crate::args::CommonArgs;
use crate::failure::CliError;
use crate::node_spec::NodeSpec;

/// The capacity and latency of each node.
#[derive(Debug)]
pub(crate) struct Capabilities {
    named: BTreeMap<String, Node>,
    default: Node,
}

impl Capabilities {
    /// Applies `specs`, then the `--node` options, on top of the defaults.
    pub(crate) fn new(specs: &[NodeSpec], common: &CommonArgs) -> Result<Self, CliError> {
        let default = Node::with_capacities(common.capacity.reads, common.capacity.writes)
            .and_then(|node| node.with_latency(common.latency))
            .map_err(CliError::Input)?;

        let mut named = BTreeMap::new();
        for spec in specs.iter().chain(&common.specs) {
            for name in &spec.names {
                let node = named.entry(name.clone()).or_insert(default);
                *node = apply_spec(*node, spec).map_err(|error| CliError::Node {
                    node: name.clone(),
                    error,
                })?;
            }
        }

        Ok(Self { named, default })
    }

    /// Returns the capacity and latency of the named node.
    pub(crate) fn of(&self, name: &String) -> Node {
        self.named.get(name).copied().unwrap_or(self.default)
    }

    /// Checks that every node named on the command line is in `nodes`.
    pub(crate) fn check(&self, nodes: &[String]) -> Result<(), CliError> {
        match self.named.keys().find(|name| !nodes.contains(name)) {
            None => Ok(()),
            Some(node) => Err(CliError::UnknownNode {
                node: node.clone(),
                nodes: nodes.to_vec(),
            }),
        }
    }
}

fn apply_spec(node: Node, spec: &NodeSpec) -> Result<Node, gorums_quorums::Error> {
    let latency = spec.latency.unwrap_or(node.latency());
    let node = match spec.capacities {
        Some(capacities) => Node::with_capacities(capacities.reads, capacities.writes)?,
        None => node,
    };
    node.with_latency(latency)
}
