//! The invariants, checked at each step.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use epaxos::{Ballot, Commands, InstanceId, Outcome, Record, Status, Value, interfere};
use gorums_runtime::NodeId;

/// An invariant violation.
pub(crate) type Violation = String;

/// The combined history of all replicas.
#[derive(Debug, Default)]
pub(crate) struct Checks {
    /// The first value committed for each instance, by any replica.
    committed: BTreeMap<InstanceId, Value>,
    /// The instances announced to other replicas.
    given: BTreeSet<InstanceId>,
    /// The commands voted for and their voters, by instance and ballot.
    voted: BTreeMap<InstanceId, BTreeMap<Ballot, (Commands, BTreeSet<NodeId>)>>,
    /// For each instance, those that were committed before it was proposed and interfere with it.
    before: BTreeMap<InstanceId, BTreeSet<InstanceId>>,
    /// The first execution of each instance, by any replica.
    executed: BTreeMap<InstanceId, Execution>,
    replicas: HashMap<NodeId, Executed>,
}

/// The execution of an instance: the outcomes, and how many writes on the key of each command came
/// before.
#[derive(Debug, PartialEq)]
struct Execution {
    outcomes: Vec<Outcome>,
    writes: Vec<u64>,
}

/// One replica's executions since it started.
#[derive(Debug, Default)]
struct Executed {
    instances: BTreeSet<InstanceId>,
    writes: HashMap<String, u64>,
}

impl Checks {
    /// Records that a command leader assigned commands to an instance.
    pub(crate) fn propose(&mut self, instance: InstanceId, commands: &Commands) {
        let committed = self.committed.iter();
        let before = committed.filter(|(_, value)| interfere(&value.commands, commands));
        let before = before.map(|(instance, _)| *instance).collect();
        self.before.insert(instance, before);
    }

    /// Records that a command leader announced a durable instance, and checks that the instance is
    /// not reused.
    pub(crate) fn pre_accept(&mut self, instance: InstanceId) -> Result<(), Violation> {
        if self.given.insert(instance) {
            Ok(())
        } else {
            Err(format!("instance {instance} was given away twice"))
        }
    }

    /// Checks a durable record: once a majority has voted for commands in one ballot, all votes in
    /// higher ones are for the same commands. The proof in the crate documentation relies on this.
    pub(crate) fn record(
        &mut self,
        replica: NodeId,
        instance: InstanceId,
        record: &Record,
        replicas: usize,
    ) -> Result<(), Violation> {
        let vote = record.vote.as_ref();
        let Some(vote) = vote.filter(|vote| vote.status != Status::Committed) else {
            return Ok(());
        };
        let voted = self.voted.entry(instance).or_default();
        let first = || (vote.value.commands.clone(), BTreeSet::new());
        let (_, voters) = voted.entry(vote.vbal).or_insert_with(first);
        voters.insert(replica);
        let majority = |voters: &BTreeSet<NodeId>| voters.len() > replicas / 2;
        let mut ballots = voted.iter();
        let Some((ballot, (commands, _))) = ballots.find(|(_, (_, voters))| majority(voters))
        else {
            return Ok(());
        };
        match ballots.find(|(_, (others, _))| others != commands) {
            Some((higher, (others, _))) => Err(format!(
                "{instance} got {others:?} in ballot {higher}, after {commands:?} in {ballot}"
            )),
            None => Ok(()),
        }
    }

    /// Checks a commit: replicas agree on the value, and one of any two interfering commands
    /// depends on the other.
    pub(crate) fn commit(&mut self, instance: InstanceId, value: &Value) -> Result<(), Violation> {
        if let Some(first) = self.committed.get(&instance) {
            return if first == value {
                Ok(())
            } else {
                Err(format!("{instance} is {first:?} and {value:?}"))
            };
        }
        for (other, committed) in &self.committed {
            let either = value.attributes.include(*other) || committed.attributes.include(instance);
            if !either && interfere(&value.commands, &committed.commands) {
                return Err(format!(
                    "neither of {instance} and {other} depends on the other"
                ));
            }
        }
        self.committed.insert(instance, value.clone());
        Ok(())
    }

    /// Checks an execution: it has the same order as at other replicas, and follows the instances
    /// committed before its proposal.
    pub(crate) fn execute(
        &mut self,
        replica: NodeId,
        instance: InstanceId,
        outcomes: Vec<Outcome>,
    ) -> Result<(), Violation> {
        let value = self.committed.get(&instance);
        let commands = value.map(|value| value.commands.clone());
        let commands = commands.ok_or(format!("{instance} was executed and not committed"))?;
        let here = self.replicas.entry(replica).or_default();
        if !here.instances.insert(instance) {
            return Err(format!("{replica} executed {instance} twice"));
        }
        // A no-op has no ordering constraints.
        if let Some(before) = self.before.get(&instance)
            && !commands.is_empty()
            && let Some(missing) = before.difference(&here.instances).next()
        {
            return Err(format!("{replica} executed {instance} before {missing}"));
        }
        let mut writes = Vec::new();
        for command in commands.iter() {
            let so_far = here.writes.entry(command.key.clone()).or_default();
            writes.push(*so_far);
            *so_far += u64::from(command.writes());
        }
        let execution = Execution { outcomes, writes };
        let first = self.executed.get(&instance);
        if let Some(first) = first.filter(|first| **first != execution) {
            return Err(format!(
                "{replica} executed {instance} as {execution:?}, not {first:?}"
            ));
        }
        self.executed.insert(instance, execution);
        Ok(())
    }

    /// Records a restart, after which the replica executes everything again.
    pub(crate) fn restart(&mut self, replica: NodeId) {
        self.replicas.remove(&replica);
    }

    /// Returns the proposed instances.
    pub(crate) fn proposed(&self) -> impl Iterator<Item = InstanceId> {
        self.before.keys().copied()
    }

    /// Checks that every replica has executed every instance by the end of the run.
    pub(crate) fn end(&self, replicas: &[NodeId]) -> Result<(), Violation> {
        for replica in replicas {
            let executed = self.replicas.get(replica).map(|here| &here.instances);
            for instance in self.before.keys() {
                if !executed.is_some_and(|executed| executed.contains(instance)) {
                    return Err(format!("{replica} never executed {instance}"));
                }
            }
        }
        Ok(())
    }

    /// Returns the number of committed instances.
    pub(crate) fn commits(&self) -> usize {
        self.committed.len()
    }
}
