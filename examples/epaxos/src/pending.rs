//! The instances that are committed but not yet executed.

use std::collections::{BTreeMap, HashMap};

use crate::instance::InstanceId;
use crate::record::Value;

/// The values of the pending instances, with an index by key.
#[derive(Debug, Default)]
pub(crate) struct Pending {
    values: HashMap<InstanceId, Value>,
    /// The instances that access each key, and whether they write it.
    accesses: HashMap<String, BTreeMap<InstanceId, bool>>,
}

impl Pending {
    pub(crate) fn len(&self) -> usize {
        self.values.len()
    }

    pub(crate) fn get(&self, instance: InstanceId) -> Option<&Value> {
        self.values.get(&instance)
    }

    pub(crate) fn insert(&mut self, instance: InstanceId, value: Value) {
        for command in value.commands.iter() {
            let accesses = self.accesses.entry(command.key.clone()).or_default();
            *accesses.entry(instance).or_default() |= command.writes();
        }
        self.values.insert(instance, value);
    }

    pub(crate) fn remove(&mut self, instance: InstanceId) -> Option<Value> {
        let value = self.values.remove(&instance)?;
        for command in value.commands.iter() {
            if let Some(accesses) = self.accesses.get_mut(&command.key) {
                accesses.remove(&instance);
                if accesses.is_empty() {
                    self.accesses.remove(&command.key);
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
            latest
                .flat_map(|latest| self.accesses_up_to(&command.key, latest))
                .filter(|(_, writes)| *writes || command.writes())
                .map(|(instance, _)| instance)
        })
    }

    /// Returns the accesses to `key` by `latest` and by its replica's earlier instances.
    fn accesses_up_to(
        &self,
        key: &str,
        latest: InstanceId,
    ) -> impl Iterator<Item = (InstanceId, bool)> {
        let accesses = self.accesses.get(key).into_iter();
        accesses
            .flat_map(move |accesses| accesses.range(..=latest).rev())
            .take_while(move |(instance, _)| instance.replica == latest.replica)
            .map(|(instance, writes)| (*instance, *writes))
    }

    /// Sorts `instances` by `seq`, and those with the same `seq` by id.
    pub(crate) fn sort_by_seq(&self, instances: &mut [InstanceId]) {
        instances.sort_by_cached_key(|&instance| {
            let seq = self.get(instance).map(|value| value.attributes.seq);
            (seq, instance)
        });
    }
}
