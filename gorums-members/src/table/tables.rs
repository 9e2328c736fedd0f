//! The division of a disk's keys among tables.

use std::fmt;
use std::sync::Arc;

use gorums_store::{Disk, Pair};

use super::merge::survives_merges;
use super::{Merge, States, Table, merge_encoded};
use crate::OpenError;

/// The number of a key's bytes that an error shows.
const MAX_SHOWN_KEY_BYTES: usize = 64;

/// A member's disk, on which the program opens its [tables](Table).
///
/// Each table has a prefix of the disk's keys. Open all tables, and then pass this to
/// [`Member::with_tables`](crate::Member::with_tables). That fails if a stored key belongs to no
/// table, because no copy would include that key.
pub struct Tables {
    disk: Disk,
    /// The stored pairs that no prefix has claimed yet, sorted by key.
    unclaimed: Vec<Pair>,
    /// The prefixes of the tables, and the local ones.
    prefixes: Vec<Vec<u8>>,
    opened: Vec<Arc<States>>,
}

impl Tables {
    /// Reads all keys of `disk`. This blocks the thread, so call it at startup.
    ///
    /// # Errors
    ///
    /// [`OpenError::Disk`].
    pub fn load(disk: Disk) -> Result<Self, OpenError> {
        Ok(Self {
            unclaimed: disk.load()?,
            disk,
            prefixes: Vec::new(),
            opened: Vec::new(),
        })
    }

    /// Opens the table whose keys start with `prefix` on the disk. The table's own keys lack the
    /// prefix, and may be empty. An empty prefix takes the whole disk.
    ///
    /// The prefix also names the table in a copy, so all members must use the same one. In a copy,
    /// equal states with a `HashMap` field can look different, and then cost a transfer.
    ///
    /// # Errors
    ///
    /// [`OpenError::Overlap`] and [`OpenError::Undecodable`].
    pub fn open<V: Merge<Rule>, Rule>(
        &mut self,
        prefix: impl Into<Vec<u8>>,
    ) -> Result<Table<V>, OpenError> {
        let prefix = prefix.into();

        let mut loaded = Vec::new();
        for (key, encoded) in self.claim(&prefix)? {
            let state = V::decode(encoded.as_slice()).map_err(|error| OpenError::Undecodable {
                key: show(&key),
                reason: error.to_string(),
            })?;

            // A field that the proto no longer has would make all members refuse the state.
            let known_fields = state.encode_to_vec();
            loaded.push((key[prefix.len()..].into(), known_fields.into()));
        }

        let disk = self.disk.under_prefix(prefix.clone());
        let states = Arc::new(States::new(prefix, disk, merge_encoded::<V, Rule>, loaded));
        self.opened.push(Arc::clone(&states));
        Ok(Table {
            states,
            survives_merges: survives_merges::<V, Rule>,
        })
    }

    /// Declares the keys that start with `prefix` as local to this member, and returns a disk with
    /// just these keys, without the prefix.
    ///
    /// **No copy includes these keys**, so no quorum may rely on them.
    ///
    /// # Errors
    ///
    /// [`OpenError::Overlap`].
    pub fn local(&mut self, prefix: impl Into<Vec<u8>>) -> Result<Disk, OpenError> {
        let prefix = prefix.into();
        drop(self.claim(&prefix)?);
        Ok(self.disk.under_prefix(prefix))
    }

    /// Returns the disk and its tables, if those cover all keys that are not local.
    pub(crate) fn finish(self) -> Result<(Disk, Vec<Arc<States>>), OpenError> {
        if let Some((key, _)) = self.unclaimed.first() {
            return Err(OpenError::StrayKeys {
                first: show(key),
                count: self.unclaimed.len(),
            });
        }
        if self.opened.is_empty() {
            return Err(OpenError::NoTables);
        }
        Ok((self.disk, self.opened))
    }

    /// Takes the stored pairs whose keys start with `prefix`.
    fn claim(&mut self, prefix: &[u8]) -> Result<impl Iterator<Item = Pair> + use<'_>, OpenError> {
        let overlaps = |other: &&Vec<u8>| other.starts_with(prefix) || prefix.starts_with(other);
        if let Some(other) = self.prefixes.iter().find(overlaps) {
            return Err(OpenError::Overlap(show(other), show(prefix)));
        }
        self.prefixes.push(prefix.to_vec());

        let start = self.unclaimed.partition_point(|(key, _)| **key < *prefix);
        let count = self.unclaimed[start..].partition_point(|(key, _)| key.starts_with(prefix));
        Ok(self.unclaimed.drain(start..start + count))
    }
}

fn show(key: &[u8]) -> String {
    match key.split_at_checked(MAX_SHOWN_KEY_BYTES) {
        Some((shown, [_, ..])) => format!("{}...", shown.escape_ascii()),
        _ => key.escape_ascii().to_string(),
    }
}

impl fmt::Debug for Tables {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tables")
            .field("opened", &self.opened)
            .finish_non_exhaustive()
    }
}
