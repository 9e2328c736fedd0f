//! The gaps among one replica's committed instances, and the instances that wait for them.

use std::collections::{BTreeMap, BTreeSet};

use crate::instance::InstanceId;

/// The maximum number of one replica's reported blockers, each of which starts a recovery.
const MAX_BLOCKERS: u64 = 1024;

/// The numbers of one replica's committed instances, whether executed or not.
#[derive(Debug, Default)]
pub(crate) struct Frontier {
    /// All instances up to this number are committed.
    up_to: u64,
    /// The committed instances above `up_to`.
    beyond: BTreeSet<u64>,
    /// The blocked instances of all replicas, keyed by the value of `up_to` that they wait for.
    waiting: BTreeMap<u64, Vec<InstanceId>>,
    /// All blockers up to this number have been reported.
    reported: u64,
}

impl Frontier {
    pub(crate) fn contains(&self, number: u64) -> bool {
        self.has_reached(number) || self.beyond.contains(&number)
    }

    /// Returns whether all instances up to `number` are committed.
    pub(crate) fn has_reached(&self, number: u64) -> bool {
        number <= self.up_to
    }

    /// Records a commit, and returns the instances whose wait it ends.
    pub(crate) fn insert(&mut self, number: u64) -> Vec<InstanceId> {
        self.beyond.insert(number);

        let mut unblocked = Vec::new();
        while self.beyond.remove(&(self.up_to + 1)) {
            self.up_to += 1;
            unblocked.extend(self.waiting.remove(&self.up_to).unwrap_or_default());
        }
        unblocked
    }

    /// Makes `instance` wait until the frontier has reached `number`.
    pub(crate) fn wait_for(&mut self, number: u64, instance: InstanceId) {
        self.waiting.entry(number).or_default().push(instance);
    }

    /// Returns the numbers of the first blocker, and of the further ones that are not reported yet.
    pub(crate) fn report_blockers(&mut self) -> Vec<u64> {
        let Some((&needed, _)) = self.waiting.last_key_value() else {
            return Vec::new();
        };

        let first = self.up_to + 1;
        let last = needed.min(self.up_to + MAX_BLOCKERS);
        let unreported = self.reported.max(first) + 1..=last;
        self.reported = last;

        let mut blockers = vec![first];
        blockers.extend(unreported.filter(|number| !self.contains(*number)));
        blockers
    }
}
