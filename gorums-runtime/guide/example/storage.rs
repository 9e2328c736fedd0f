//! A key-value store with a method for every call type.
//!
//! The structs, and the modules of each service, are generated from this proto:
//!
//! ```proto
#![doc = include_str!("storage.proto")]
//! ```

include!("generated/storage.rs");

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

#[doc(hidden)]
pub use super::prelude::*;
pub use batches_gorums::{BatchesConfiguration, BatchesReplica, BatchesReplicaServer};
pub use keys_gorums::{KeysConfiguration, KeysReplica, KeysReplicaServer};
pub use storage_gorums::{
    StorageCalls, StorageConfiguration, StorageNode, StorageQuorumSpec, StorageReplica,
    StorageReplicaServer, methods,
};
pub use watch_gorums::{WatchConfiguration, WatchReplica, WatchReplicaServer};

/// Keeps the newest version of each entry.
#[derive(Debug, Default)]
pub struct Entries(Mutex<HashMap<String, Entry>>);

impl Entries {
    /// Returns the entry for `key`, or an empty one.
    pub fn get(&self, key: &Key) -> Entry {
        let entries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        entries.get(&key.name).cloned().unwrap_or_default()
    }

    /// Stores `entry` if it is newer than the current one, and returns whether it was.
    pub fn put(&self, entry: Entry) -> bool {
        let mut entries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let current = entries.entry(entry.key.clone()).or_default();
        let is_new = entry.version > current.version;
        if is_new {
            *current = entry;
        }
        is_new
    }
}

/// A replica that keeps its entries in memory.
#[derive(Debug, Default)]
pub struct Replica {
    entries: Entries,
}

impl StorageReplica for Replica {
    handlers! {
        get read read_agreed collect collect_async read_correctable
        hint spread write write_shards write_future history
    }
}

/// Quorum functions that wait for a majority, or with shards, for all nodes.
#[derive(Clone, Debug)]
pub struct Majority {
    /// The majorities.
    pub quorums: Quorums<NodeId>,
}

impl StorageQuorumSpec for Majority {
    quorum_functions! {
        read write write_shards write_future read_agreed read_correctable
    }
}

/// Creates a handle that uses the [`Majority`] quorum functions.
pub fn majority_of(configuration: &Configuration) -> StorageConfiguration<Majority> {
    let quorums = configuration.majority();
    StorageConfiguration::new(configuration.clone()).with_spec(Majority { quorums })
}

/// Creates an entry for [`key`].
pub fn entry(value: &str, version: u64) -> Entry {
    Entry {
        key: key().name,
        value: value.to_owned(),
        version,
    }
}

/// Returns the key that the examples use.
pub fn key() -> Key {
    let name = "k".to_owned();
    Key { name }
}
