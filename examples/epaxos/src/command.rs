//! Commands of clients.

use std::sync::Arc;

/// A command, `γ` in the paper.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Command {
    /// The client, which has one command at a time.
    pub client: u64,
    /// The client's increasing sequence number. A retried command keeps its number.
    pub sequence: u64,
    /// The key to access.
    pub key: String,
    /// The operation to perform.
    pub operation: Operation,
}

/// An operation on a key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Operation {
    /// Reads the value.
    Get,
    /// Replaces the value.
    Put(String),
    /// Replaces the value if it equals `expected`.
    CompareAndSwap {
        /// The required value, or `None` if the key must be absent.
        expected: Option<String>,
        /// The new value.
        new: String,
    },
}

/// A batch: the commands of an instance, in execution order. The no-op has none.
pub type Commands = Arc<[Command]>;

impl Command {
    /// Returns the total length of the command's strings in bytes, which approximates its encoded
    /// size.
    pub fn size(&self) -> usize {
        let of_operation = match &self.operation {
            Operation::Get => 0,
            Operation::Put(value) => value.len(),
            Operation::CompareAndSwap { expected, new } => {
                expected.as_ref().map_or(0, String::len) + new.len()
            }
        };
        self.key.len() + of_operation
    }

    /// Returns whether the command can modify the map.
    pub fn writes(&self) -> bool {
        self.operation != Operation::Get
    }

    /// Returns whether two commands interfere: they access the same key and at least one writes.
    pub fn interferes(&self, other: &Self) -> bool {
        self.key == other.key && (self.writes() || other.writes())
    }
}

/// Returns whether any command in one batch interferes with any in the other.
pub fn interfere(some: &[Command], others: &[Command]) -> bool {
    some.iter()
        .any(|one| others.iter().any(|other| one.interferes(other)))
}
