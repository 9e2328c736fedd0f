//! The division of a disk's keys among tables.

use std::fmt;
use std::panic::catch_unwind;
use std::sync::Arc;

use gorums_store::{Batch, Disk, Pair};

use super::merge::survives_merges;
use super::{Merge, States, Table, UNKNOWN_FIELDS_REMEDY, has_dropped_fields, merge_encoded};
use crate::OpenError;

/// The number of a key's bytes that an error shows.
const MAX_SHOWN_KEY_BYTES: usize = 64;

/// A member's disk, on which the program opens its [tables](Table).
///
/// Each table has a prefix of the disk's keys. Open all tables, and then pass this to
/// [`Member::with_tables`](crate::Member::with_tables). That fails if a stored key belongs to no
/// table, because no copy would include that key. So a program cannot roll back to a release that
/// lacks one of its tables. Open a new table one release before you write to it.
pub struct Tables {
    disk: Disk,
    /// The stored pairs that no prefix has claimed yet, sorted by key.
    unclaimed: Vec<Pair>,
    /// The prefixes of the tables, and the local ones.
    prefixes: Vec<Vec<u8>>,
    opened: Vec<Arc<States>>,
    drops_unknown_fields: bool,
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
            drops_unknown_fields: false,
        })
    }

    /// Makes later calls of [`open`](Self::open) erase the stored fields that a table's message does
    /// not have. Call it in the release that removes a field from a proto, and in no later one.
    ///
    /// By default, a member takes such a field for that of a newer program. It passes the field on
    /// in a copy, until an update rewrites that state. Other members that do not know the field
    /// count as absent.
    ///
    /// **After a rollback of the program, this erases the newer program's fields.**
    pub fn drop_unknown_fields(&mut self) {
        self.drops_unknown_fields = true;
    }

    /// Opens the table whose keys start with `prefix` on the disk. The table's own keys lack the
    /// prefix, and may be empty. An empty prefix takes the whole disk.
    ///
    /// This logs the warning `unknown_fields` if a stored state has fields that `V` lacks; see
    /// [`drop_unknown_fields`](Self::drop_unknown_fields).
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

        let drops_unknown_fields = self.drops_unknown_fields;
        let mut with_unknown_fields = 0;
        let mut shortened = Batch::new();
        let mut loaded = Vec::new();
        for (key, mut encoded) in self.claim(&prefix)? {
            let state = V::decode(encoded.as_slice()).map_err(|error| OpenError::Undecodable {
                key: show(&key),
                reason: error.to_string(),
            })?;

            if has_dropped_fields(&state, &encoded) {
                with_unknown_fields += 1;
                if drops_unknown_fields {
                    encoded = state.encode_to_vec();
                    shortened = shortened.put(key.as_slice(), encoded.as_slice());
                }
            }
            loaded.push((key[prefix.len()..].into(), encoded.into()));
        }

        match with_unknown_fields {
            0 => {}
            // The table's first reply waits for all earlier commits.
            _ if drops_unknown_fields => drop(self.disk.commit(shortened)),
            // Otherwise this would first show on the day that a disk is lost.
            states => warn_of_unknown_fields(&prefix, states),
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

fn warn_of_unknown_fields(prefix: &[u8], states: usize) {
    let prefix = show(prefix);

    // `tracing_subscriber::fmt` panics if stderr is a closed pipe or on a full disk.
    let _ = catch_unwind(|| {
        tracing::warn!(
            name: "unknown_fields",
            "{states} states of the table \"{prefix}\" have fields that this member does not know, \
             which can stop a change of members; {UNKNOWN_FIELDS_REMEDY}"
        );
    });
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
