//! The instances that are committed but not yet executed.

use std::collections::{BTreeSet, HashMap};

use crate::command::Command;
use crate::instance::InstanceId;
use crate::record::Value;

/// The values of the pending instances, with an index by key.
#[derive(Debug, Default)]
pub(crate) struct Pending {
    values: HashMap<InstanceId, Value>,
    keys: HashMap<String, Accesses>,
}

/// The pending instances that access one key.
#[derive(Debug, Default)]
struct Accesses {
    all: BTreeSet<InstanceId>,
    /// Spares a read the search through all other reads. In a restart, nearly all are pending.
    writes: BTreeSet<InstanceId>,
}

impl Pending {
    pub(crate) fn len(&self) -> usize {
        self.values.len()
    }

    pub(crate) fn shrink_to_fit(&mut self) {
        self.values.shrink_to_fit();
        self.keys.shrink_to_fit();
    }

    pub(crate) fn get(&self, instance: InstanceId) -> Option<&Value> {
        self.values.get(&instance)
    }

    pub(crate) fn insert(&mut self, instance: InstanceId, value: Value) {
        for command in value.commands.iter() {
            let accesses = self.keys.entry(command.key.clone()).or_default();
            accesses.all.insert(instance);
            if command.writes() {
                accesses.writes.insert(instance);
            }
        }
        self.values.insert(instance, value);
    }

    pub(crate) fn remove(&mut self, instance: InstanceId) -> Option<Value> {
        let value = self.values.remove(&instance)?;
        for command in value.commands.iter() {
            if let Some(accesses) = self.keys.get_mut(&command.key) {
                accesses.all.remove(&instance);
                accesses.writes.remove(&instance);
                if accesses.all.is_empty() {
                    self.keys.remove(&command.key);
                }
            }
        }
        Some(value)
    }

    /// Returns the instances that `value` depends on and interferes with, possibly several times.
    /// The later instances of a replica come first.
    pub(crate) fn dependencies(&self, value: &Value) -> impl Iterator<Item = InstanceId> {
        value.commands.iter().flat_map(|command| {
            let latest = value.attributes.latest_dependencies();
            latest.flat_map(|latest| self.interfering_up_to(command, latest))
        })
    }

    /// Returns those of `latest` and its replica's earlier instances that interfere with `command`.
    fn interfering_up_to(
        &self,
        command: &Command,
        latest: InstanceId,
    ) -> impl Iterator<Item = InstanceId> {
        let interfering = self.keys.get(&command.key).map(|accesses| {
            if command.writes() {
                &accesses.all
            } else {
                &accesses.writes
            }
        });

        interfering
            .into_iter()
            .flat_map(move |instances| instances.range(..=latest).rev().copied())
            .take_while(move |instance| instance.replica == latest.replica)
    }

    /// Sorts `instances` by `seq`, and those with the same `seq` by id.
    pub(crate) fn sort_by_seq(&self, instances: &mut [InstanceId]) {
        instances.sort_by_cached_key(|&instance| {
            let seq = self.get(instance).map(|value| value.attributes.seq);
            (seq, instance)
        });
    }
}
