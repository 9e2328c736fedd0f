//! The encoded states of one table, and the commits that make them durable.

use std::collections::{BTreeSet, HashMap};
use std::fmt;
use std::ops::Bound;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::{Acquire, Release};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures::FutureExt;
use futures::future::Shared;
use gorums_runtime::tonic::Status;
use gorums_runtime::{Context, members};
use gorums_store::{Batch, Disk, Durable};

/// The bytes that a page counts for each pair besides its key and state. This limits the number of
/// small pairs.
const PAIR_OVERHEAD_BYTES: usize = 32;

/// The number of the commit that stands for the loaded states, and for the absence of other keys.
const LOAD: u64 = 1;

/// Merges a received state into a stored one, if there is any. Returns the result, unless that is
/// the stored state.
pub(super) type MergeEncoded = fn(Option<&[u8]>, &[u8]) -> Result<Option<Vec<u8>>, Status>;

/// A key without its prefix, and its encoded state.
type EncodedPair = (Arc<[u8]>, Arc<[u8]>);

/// A table, without the type of its states.
pub(crate) struct States {
    pub(crate) prefix: Vec<u8>,
    pub(crate) merge: MergeEncoded,
    disk: Disk,
    contents: Mutex<Contents>,
    /// The number of a commit that is durable, with all earlier ones.
    durable_commit: AtomicU64,
}

struct Contents {
    /// With many keys, the cache misses of a lookup in a tree would take a fifth of a read's time.
    entries: HashMap<Arc<[u8]>, Entry>,
    /// The keys of `entries`, for pages.
    sorted_keys: BTreeSet<Arc<[u8]>>,
    latest_commit: u64,
    /// Completes once the latest commit is durable.
    written: Shared<Durable>,
}

struct Entry {
    state: Arc<[u8]>,
    /// The number of the commit that writes `state`.
    commit: u64,
}

/// A call's exclusive access to a table. Its reply must wait for the result of
/// [`finish`](Self::finish).
pub(crate) struct Access<'a> {
    states: &'a Arc<States>,
    contents: MutexGuard<'a, Contents>,
    changes: Option<Batch>,
    /// The latest commit of the states that the call has read or changed.
    needed_commit: u64,
}

/// The keys between which a page was truncated.
pub(crate) struct Cut<'a> {
    pub(crate) last: &'a [u8],
    pub(crate) next: &'a [u8],
}

/// The commit for which a reply must wait, unless it is durable already.
#[must_use = "a reply must not show a state that a crash can undo"]
pub(crate) struct Pending(Option<(Arc<States>, u64, Shared<Durable>)>);

impl States {
    /// Creates a table of the `loaded` pairs. `disk` adds the prefix to each key.
    pub(super) fn new(
        prefix: Vec<u8>,
        disk: Disk,
        merge: MergeEncoded,
        loaded: Vec<EncodedPair>,
    ) -> Self {
        let entry = |state| Entry {
            state,
            commit: LOAD,
        };
        let sorted_keys = loaded.iter().map(|(key, _)| Arc::clone(key)).collect();
        let entries = loaded.into_iter().map(|(key, state)| (key, entry(state)));
        let contents = Contents {
            entries: entries.collect(),
            sorted_keys,
            latest_commit: LOAD,
            // The file may still turn out to be outdated.
            written: disk.ready().shared(),
        };

        Self {
            prefix,
            merge,
            disk,
            contents: Mutex::new(contents),
            durable_commit: AtomicU64::new(0),
        }
    }

    /// Locks the table for the guarded handler of `context`, unless the member has left its view.
    pub(crate) fn access(self: &Arc<Self>, context: &Context) -> Result<Access<'_>, Status> {
        if !members::is_guarded(context) {
            return Err(Status::internal(format!(
                "{self} is used by a handler that is not guarded; pass its replica to Member::guard, \
                 and do not declare it stateless"
            )));
        }

        // A panic in a program's function leaves the entries as they were.
        let contents = self.contents.lock().unwrap_or_else(PoisonError::into_inner);

        // A copy takes this lock only after the view has changed. So it sees each change that has
        // passed the check.
        members::check_view(context)?;

        Ok(Access {
            states: self,
            contents,
            changes: None,
            needed_commit: LOAD,
        })
    }
}

impl Access<'_> {
    pub(crate) fn len(&self) -> usize {
        self.contents.entries.len()
    }

    pub(crate) fn get(&mut self, key: &[u8]) -> Option<Arc<[u8]>> {
        let entry = self.contents.entries.get(key)?;
        self.needed_commit = self.needed_commit.max(entry.commit);
        Some(Arc::clone(&entry.state))
    }

    pub(crate) fn put(&mut self, key: &[u8], state: Vec<u8>) {
        self.needed_commit = self.contents.latest_commit + 1;
        let entry = Entry {
            state: state.as_slice().into(),
            commit: self.needed_commit,
        };
        match self.contents.entries.get_mut(key) {
            Some(existing) => *existing = entry,
            None => {
                let key: Arc<[u8]> = key.into();
                self.contents.sorted_keys.insert(Arc::clone(&key));
                self.contents.entries.insert(key, entry);
            }
        }

        let earlier = self.changes.take().unwrap_or_default();
        self.changes = Some(earlier.put(key, state));
    }

    /// Visits the pairs from `start` on, and before `end`. Stops before a pair that would exceed
    /// `max_bytes`, unless that is the first.
    pub(crate) fn visit_page(
        &mut self,
        start: &[u8],
        end: Option<&[u8]>,
        max_bytes: usize,
        mut visit: impl FnMut(&[u8], &Arc<[u8]>),
    ) -> Option<Cut<'_>> {
        let from_start = (Bound::Included(start), Bound::Unbounded);
        let keys = self.contents.sorted_keys.range::<[u8], _>(from_start);
        let keys = keys.take_while(|key| end.is_none_or(|end| ***key < *end));

        let mut bytes = 0;
        let mut last = None;
        for key in keys {
            let entry = &self.contents.entries[key];
            self.needed_commit = self.needed_commit.max(entry.commit);
            bytes += key.len() + entry.state.len() + PAIR_OVERHEAD_BYTES;
            if let Some(last) = last
                && bytes > max_bytes
            {
                return Some(Cut { last, next: key });
            }

            visit(key, &entry.state);
            last = Some(key);
        }
        None
    }

    /// Starts to write the changes, and unlocks the table.
    pub(crate) fn finish(mut self) -> Pending {
        self.commit();
        if self.needed_commit <= self.states.durable_commit.load(Acquire) {
            return Pending(None);
        }

        // Commits become durable in order, so the latest one covers the needed one.
        let states = Arc::clone(self.states);
        let written = self.contents.written.clone();
        Pending(Some((states, self.contents.latest_commit, written)))
    }

    fn commit(&mut self) {
        if let Some(changes) = self.changes.take() {
            self.contents.latest_commit += 1;
            self.contents.written = self.states.disk.commit(changes).shared();
        }
    }
}

/// Writes the changes of a call that fails or panics halfway, because other calls can see them.
impl Drop for Access<'_> {
    fn drop(&mut self) {
        self.commit();
    }
}

impl Pending {
    pub(crate) async fn durable(self) -> Result<(), Status> {
        let Some((states, commit, written)) = self.0 else {
            return Ok(());
        };

        let written = written.await;
        written.map_err(|failed| Status::unavailable(failed.to_string()))?;
        states.durable_commit.fetch_max(commit, Release);
        Ok(())
    }
}

impl fmt::Display for States {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the table \"{}\"", self.prefix.escape_ascii())
    }
}

impl fmt::Debug for States {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
