//! Execution of committed commands (the paper's execution algorithm).

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

use gorums_runtime::{NodeId, facts};

use crate::components::Components;
use crate::flaw::Flaw;
use crate::frontier::Frontier;
use crate::instance::InstanceId;
use crate::map::{Map, Outcome};
use crate::pending::Pending;
use crate::record::Value;

/// Executes committed instances in dependency order.
///
/// The strongly connected components of an instance's dependency graph execute in reverse
/// topological order, and the instances within a component in `seq` order. The graph contains only
/// committed instances, whose values are the same everywhere, so all replicas execute interfering
/// commands in the same order.
#[derive(Debug, Default)]
pub struct Execution {
    map: Map,
    pending: Pending,
    frontiers: BTreeMap<NodeId, Frontier>,
    /// The dependency at which each pending instance was last blocked. It spares the instance's
    /// dependents another search of the graph.
    blocked_at: HashMap<InstanceId, InstanceId>,
    flaw: Option<Flaw>,
}

/// The progress that a commit enabled.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The instances that were executed, in their order, with the outcomes of their commands.
    pub executed: Vec<(InstanceId, Vec<Outcome>)>,
    /// Uncommitted instances that block execution. A replica recovers them after a timeout.
    ///
    /// Each replica's first blocker is listed until it is committed, and a later one only when it
    /// is found.
    pub blockers: Vec<InstanceId>,
}

impl Execution {
    /// Creates the initial state.
    pub fn new(flaw: Option<Flaw>) -> Self {
        Self {
            flaw,
            ..Self::default()
        }
    }

    /// Returns whether an instance has been committed here, and perhaps executed.
    pub fn is_committed(&self, instance: InstanceId) -> bool {
        let frontier = self.frontiers.get(&instance.replica);
        frontier.is_some_and(|frontier| frontier.contains(instance.number))
    }

    /// Returns the number of instances that are committed here, but not yet executed.
    pub(crate) fn backlog(&self) -> usize {
        self.pending.len()
    }

    /// Executes the instances that were `committed` before a restart, and returns their
    /// [blockers](Progress::blockers).
    pub(crate) fn replay(&mut self, mut committed: Vec<(InstanceId, Value)>) -> Vec<InstanceId> {
        // The first instances come last, so that a cycle is searched only once it is complete.
        committed.sort_unstable_by_key(|(instance, _)| (Reverse(instance.number), *instance));

        let mut blockers = Vec::new();
        for (instance, value) in committed {
            let progress = self.commit_with(instance, value, &|_| false);
            blockers.extend(progress.blockers);
        }

        // Nearly all instances were pending at once.
        self.pending.shrink_to_fit();
        self.blocked_at.shrink_to_fit();

        blockers.retain(|blocker| !self.is_committed(*blocker));
        blockers
    }

    /// Records a durable commit and executes every instance that it unblocks.
    pub fn commit(&mut self, instance: InstanceId, value: Value) -> Progress {
        self.commit_with(instance, value, &|_| true)
    }

    /// Like [`commit`](Self::commit), but lists an executed instance only if it `has_clients`. One
    /// commit can unblock a long history, and the outcome of each read is a copy of a value.
    pub(crate) fn commit_with(
        &mut self,
        instance: InstanceId,
        value: Value,
        has_clients: &dyn Fn(InstanceId) -> bool,
    ) -> Progress {
        facts::agree("committed", format_args!("{instance}"), &value);
        let mut progress = Progress::default();
        if self.is_committed(instance) {
            return progress;
        }

        self.pending.insert(instance, value);
        let mut roots = self.frontier(instance.replica).insert(instance.number);
        roots.push(instance);

        // Most dependencies have a lower `seq`, so this order leaves few of them to search.
        self.sort(&mut roots);
        for root in roots {
            if let Err(latest) = self.execute(root, has_clients, &mut progress) {
                self.frontier(latest.replica).wait_for(latest.number, root);
                self.blocked_at.insert(root, latest);
            }
        }

        for (&replica, frontier) in &mut self.frontiers {
            for number in frontier.report_blockers() {
                progress.blockers.push(InstanceId { replica, number });
            }
        }
        progress
    }

    fn frontier(&mut self, replica: NodeId) -> &mut Frontier {
        self.frontiers.entry(replica).or_default()
    }

    /// Executes the transitive dependencies of `root` and then `root` itself, or fails with an
    /// [incomplete](Self::is_incomplete) dependency.
    fn execute(
        &mut self,
        root: InstanceId,
        has_clients: &dyn Fn(InstanceId) -> bool,
        progress: &mut Progress,
    ) -> Result<(), InstanceId> {
        let mut components = Components::new();
        components.begin(root, self.dependencies(root)?);
        while let Some(mut component) = components.next(|node| self.dependencies(node))? {
            self.sort(&mut component);
            for instance in component {
                let outcomes = self.execute_commands(instance, has_clients(instance));
                progress
                    .executed
                    .extend(outcomes.map(|outcomes| (instance, outcomes)));
            }
        }
        Ok(())
    }

    /// Returns the instances that `instance` must wait for, or fails with an incomplete dependency.
    fn dependencies(&self, instance: InstanceId) -> Result<Vec<InstanceId>, InstanceId> {
        let Some(value) = self.pending.get(instance) else {
            return Ok(Vec::new());
        };
        for latest in value.attributes.latest_dependencies() {
            if self.is_incomplete(latest) {
                return Err(latest);
            }
        }

        let mut edges = Vec::new();
        for other in self.pending.dependencies(value) {
            match self.blocked_at.get(&other) {
                Some(&latest) if self.is_incomplete(latest) => return Err(latest),
                _ => edges.push(other),
            }
        }
        Ok(edges)
    }

    /// Returns whether `latest` or an earlier instance of its replica is uncommitted. Any of them
    /// may turn out to interfere.
    fn is_incomplete(&self, latest: InstanceId) -> bool {
        match self.frontiers.get(&latest.replica) {
            Some(frontier) => !frontier.has_reached(latest.number),
            None => latest.number > 0,
        }
    }

    /// Executes an instance if it is pending. Returns its outcomes if it `has_clients`.
    fn execute_commands(
        &mut self,
        instance: InstanceId,
        has_clients: bool,
    ) -> Option<Vec<Outcome>> {
        self.blocked_at.remove(&instance);
        let value = self.pending.remove(instance)?;

        let mut outcomes = Vec::new();
        for (place, command) in value.commands.iter().enumerate() {
            // This holds only if all replicas execute interfering commands in the same order.
            let before = self.map.get(&command.key);
            facts::agree("before", format_args!("{instance} #{place}"), before);

            if has_clients || command.writes() {
                outcomes.push(self.map.execute(command));
            }
        }
        has_clients.then_some(outcomes)
    }

    /// Puts instances in the order in which they execute within a component.
    fn sort(&self, instances: &mut [InstanceId]) {
        if self.flaw == Some(Flaw::CyclesUnsorted) {
            return;
        }
        if self.flaw == Some(Flaw::SeqIgnored) {
            instances.sort_unstable();
            return;
        }

        self.pending.sort_by_seq(instances);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::attributes::Attributes;
    use crate::command::{Command, Commands, Operation};

    const fn instance(replica: u32, number: u64) -> InstanceId {
        InstanceId {
            replica: NodeId::new(replica),
            number,
        }
    }

    fn put(key: &str, seq: u64, deps: &[InstanceId]) -> Value {
        let command = Command {
            client: 1,
            sequence: seq,
            key: key.to_owned(),
            operation: Operation::Put(seq.to_string()),
        };
        let mut attributes = Attributes {
            seq,
            ..Attributes::default()
        };
        deps.iter()
            .for_each(|dependency| attributes.add(*dependency));
        Value {
            commands: Commands::from([command]),
            attributes,
        }
    }

    fn executed(progress: &Progress) -> Vec<InstanceId> {
        progress
            .executed
            .iter()
            .map(|(instance, _)| *instance)
            .collect()
    }

    #[test]
    fn cycle_executes_in_seq_order_after_its_dependencies() {
        let (a, b, c) = (instance(1, 1), instance(2, 1), instance(3, 1));
        let mut execution = Execution::new(None);
        let progress = execution.commit(a, put("k", 3, &[b]));
        assert_eq!((executed(&progress), progress.blockers), (vec![], vec![b]));
        let progress = execution.commit(b, put("k", 2, &[a, c]));
        assert_eq!((executed(&progress), progress.blockers), (vec![], vec![c]));
        let progress = execution.commit(c, put("k", 1, &[]));
        assert_eq!(executed(&progress), [c, b, a]);
        assert_eq!(execution.commit(c, put("k", 1, &[])), Progress::default());
    }

    #[test]
    fn a_dependency_includes_the_earlier_instances_that_interfere() {
        let mut execution = Execution::new(None);
        let progress = execution.commit(instance(2, 1), put("k", 9, &[instance(1, 3)]));
        let earlier = [1, 2, 3].map(|number| instance(1, number));
        assert_eq!(progress.blockers, earlier);
        execution.commit(instance(1, 3), put("k", 3, &[]));
        execution.commit(instance(1, 2), Value::no_op());
        // This command depends on an uncommitted instance, but does not interfere with the others.
        let other = put("l", 1, &[instance(3, 1)]);
        let progress = execution.commit(instance(1, 1), other);
        assert_eq!(executed(&progress), [instance(2, 1)]);
    }

    #[test]
    fn blockers_of_a_long_gap_come_in_bounded_rounds() {
        let mut execution = Execution::new(None);
        let progress = execution.commit(instance(2, 1), put("k", 1, &[instance(1, 2500)]));

        let mut blockers = progress.blockers;
        for expected in [1024, 1024, 452] {
            assert_eq!(blockers.len(), expected);
            for blocker in std::mem::take(&mut blockers).into_iter().rev() {
                blockers.extend(execution.commit(blocker, Value::no_op()).blockers);
            }
            blockers.retain(|blocker| !execution.is_committed(*blocker));
        }
        assert_eq!(blockers, []);
        assert_eq!(execution.map.get("k"), Some("1"));
    }

    #[test]
    fn replay_executes_up_to_a_gap_and_frees_its_tables() {
        let gap = 1_999;
        let numbers = (1..=2_000).filter(|number| *number != gap);
        let committed = numbers.map(|number| {
            let value = put("k", number, &[instance(1, number - 1)]);
            (instance(1, number), value)
        });

        let mut execution = Execution::new(None);
        let blockers = execution.replay(committed.collect());
        assert_eq!(blockers, [instance(1, gap)]);
        assert_eq!(execution.map.get("k"), Some("1998"));
        assert_eq!(execution.backlog(), 1);
        assert!(execution.blocked_at.capacity() < 10);
    }

    #[test]
    fn a_long_chain_is_executed_at_once() {
        let last = 5_000;
        let mut execution = Execution::new(None);
        let at = |place: u64| instance(1 + (place & 1) as u32, place / 2 + 1);
        for place in 1..=last {
            let progress = execution.commit(at(place), put("k", place, &[at(place - 1)]));
            assert_eq!(executed(&progress), []);
        }
        let progress = execution.commit(at(0), put("k", 0, &[]));
        let all: Vec<InstanceId> = (0..=last).map(at).collect();
        assert_eq!(executed(&progress), all);
    }
}
