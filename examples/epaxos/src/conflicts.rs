//! An index for finding the known instances that interfere with a command.

use std::collections::HashMap;

use crate::attributes::Attributes;
use crate::command::Command;
use crate::instance::InstanceId;
use crate::record::Value;

/// The attributes that new commands inherit from known instances, by key.
///
/// Entries are never removed. An instance that became a no-op leaves a redundant but harmless
/// dependency.
#[derive(Debug, Default)]
pub(crate) struct Conflicts {
    keys: HashMap<String, Accesses>,
}

/// The known instances that access one key.
#[derive(Debug, Default)]
struct Accesses {
    reads: Attributes,
    writes: Attributes,
}

impl Conflicts {
    /// Records the value of `instance`. Called again whenever its attributes change.
    pub(crate) fn note(&mut self, instance: InstanceId, value: &Value) {
        for command in value.commands.iter() {
            let accesses = match self.keys.get_mut(&command.key) {
                Some(accesses) => accesses,
                None => self.keys.entry(command.key.clone()).or_default(),
            };
            let attributes = if command.writes() {
                &mut accesses.writes
            } else {
                &mut accesses.reads
            };
            attributes.seq = attributes.seq.max(value.attributes.seq);
            attributes.add(instance);
        }
    }

    /// Updates `attributes` for the known instances that interfere with `commands`.
    pub(crate) fn constrain(&self, commands: &[Command], attributes: &mut Attributes) {
        let mut known = Attributes::default();
        for command in commands {
            if let Some(accesses) = self.keys.get(&command.key) {
                known.merge(&accesses.writes);
                if command.writes() {
                    known.merge(&accesses.reads);
                }
            }
        }
        known.seq = known.seq.saturating_add(1);
        attributes.merge(&known);
    }
}
