//! Execution of committed commands (the paper's execution algorithm).

use std::collections::{BTreeSet, HashMap};

use gorums_runtime::{NodeId, facts};

use crate::command::interfere;
use crate::components::Components;
use crate::flaw::Flaw;
use crate::instance::InstanceId;
use crate::map::{Map, Outcome};
use crate::record::Value;

/// The number of instances to scan past the first uncommitted one, so that several blockers are
/// reported at once.
const LOOKAHEAD: usize = 1024;

/// Executes committed instances in dependency order.
///
/// The strongly connected components of an instance's dependency graph execute in reverse
/// topological order, and the instances within a component in `seq` order. The graph contains only
/// committed instances, whose values are the same everywhere, so all replicas execute interfering
/// commands in the same order.
#[derive(Debug, Default)]
pub struct Execution {
    map: Map,
    /// The instances that are committed but not yet executed.
    committed: HashMap<InstanceId, Value>,
    executed: HashMap<NodeId, Executed>,
    /// The blocked instances, keyed by their blocker.
    waiting: HashMap<InstanceId, Vec<InstanceId>>,
    flaw: Option<Flaw>,
}

/// The executed instances of one replica.
#[derive(Debug, Default)]
struct Executed {
    /// All instances up to this number are executed.
    up_to: u64,
    /// The executed instances above `up_to`.
    beyond: BTreeSet<u64>,
}

/// The progress that a commit enabled.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The instances that were executed, in their order, with the outcomes of their commands.
    pub executed: Vec<(InstanceId, Vec<Outcome>)>,
    /// Uncommitted instances that block execution. A replica recovers them after a timeout.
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
        self.committed.contains_key(&instance) || self.is_executed(instance)
    }

    /// Records a durable commit and executes every instance that it unblocks.
    pub fn commit(&mut self, instance: InstanceId, value: Value) -> Progress {
        facts::agree("committed", format_args!("{instance}"), &value);
        let mut progress = Progress::default();
        if self.is_committed(instance) {
            return progress;
        }
        self.committed.insert(instance, value);
        let waiting = self.waiting.remove(&instance).unwrap_or_default();
        for root in waiting.into_iter().chain([instance]) {
            self.execute(root, &mut progress);
        }
        progress
    }

    /// Executes the transitive dependencies of `root` and then `root` itself, as far as they are
    /// committed.
    fn execute(&mut self, root: InstanceId, progress: &mut Progress) {
        let mut components = Components::new();
        let begun = self
            .dependencies(root)
            .map(|edges| components.begin(root, edges));
        let mut found = begun.and_then(|()| components.next(|node| self.dependencies(node)));
        loop {
            match found {
                Ok(Some(component)) => self.execute_component(component, progress),
                Ok(None) => return,
                Err(blockers) => {
                    if let Some(first) = blockers.first() {
                        self.waiting.entry(*first).or_default().push(root);
                    }
                    progress.blockers.extend(blockers);
                    return;
                }
            }
            found = components.next(|node| self.dependencies(node));
        }
    }

    /// Returns the instances that `instance` must wait for, or fails with some that are
    /// uncommitted.
    fn dependencies(&self, instance: InstanceId) -> Result<Vec<InstanceId>, Vec<InstanceId>> {
        let (mut edges, mut blockers, mut looked) = (Vec::new(), Vec::new(), 0);
        let Some(value) = self.committed.get(&instance) else {
            return Ok(edges);
        };
        for (&replica, &latest) in &value.attributes.deps {
            let executed = self.executed.get(&replica);
            let up_to = executed.map_or(0, |executed| executed.up_to);
            for number in up_to.saturating_add(1)..=latest {
                let other = InstanceId { replica, number };
                match self.committed.get(&other) {
                    _ if other == instance || self.is_executed(other) => {}
                    Some(value_of_other) => {
                        if interfere(&value.commands, &value_of_other.commands) {
                            edges.push(other);
                        }
                    }
                    None => blockers.push(other),
                }
                looked += usize::from(!blockers.is_empty());
                if looked == LOOKAHEAD {
                    return Err(blockers);
                }
            }
        }
        if blockers.is_empty() {
            Ok(edges)
        } else {
            Err(blockers)
        }
    }

    fn execute_component(&mut self, mut component: Vec<InstanceId>, progress: &mut Progress) {
        self.sort_component(&mut component);

        for instance in component {
            if let Some(value) = self.committed.remove(&instance) {
                let outcomes = (0..).zip(&*value.commands).map(|(place, command)| {
                    // This holds only if all replicas execute interfering commands in the same
                    // order.
                    let before = self.map.get(&command.key);
                    facts::agree("before", format_args!("{instance} #{place}"), before);
                    self.map.execute(command)
                });
                progress.executed.push((instance, outcomes.collect()));
                let executed = self.executed.entry(instance.replica).or_default();
                executed.insert(instance.number);
            }
        }
    }

    /// Puts the instances of a component in the order of their execution.
    fn sort_component(&self, component: &mut [InstanceId]) {
        if self.flaw == Some(Flaw::CyclesUnsorted) {
            return;
        }
        if self.flaw == Some(Flaw::SeqIgnored) {
            component.sort_unstable();
            return;
        }

        component.sort_unstable_by_key(|instance| {
            let value = self.committed.get(instance);
            let seq = value.map_or(0, |value| value.attributes.seq);
            (seq, *instance)
        });
    }

    fn is_executed(&self, instance: InstanceId) -> bool {
        let executed = self.executed.get(&instance.replica);
        executed.is_some_and(|executed| executed.contains(instance.number))
    }
}

impl Executed {
    fn contains(&self, number: u64) -> bool {
        number <= self.up_to || self.beyond.contains(&number)
    }

    fn insert(&mut self, number: u64) {
        self.beyond.insert(number);
        while self.beyond.remove(&self.up_to.saturating_add(1)) {
            self.up_to += 1;
        }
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
        assert_eq!(
            (executed(&progress), progress.blockers),
            (vec![], vec![c, c])
        );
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
