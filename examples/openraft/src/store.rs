//! In-memory implementations of openraft's log and state machine.

use std::collections::BTreeMap;
use std::fmt::{self, Debug};
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{io, mem};

use futures::{Stream, TryStreamExt};
use openraft::entry::RaftEntry;
use openraft::storage::{
    EntryResponder, IOFlushed, LogState, RaftLogReader, RaftLogStorage, RaftSnapshotBuilder,
    RaftStateMachine, Snapshot, SnapshotMeta,
};
use openraft::type_config::alias::{
    EntryOf, LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf, VoteOf,
};
use openraft::{EntryPayload, OptionalSend, StoredMembership};
use serde::{Deserialize, Serialize};

use crate::Types;

/// The number of entries after which openraft's default policy asks for a snapshot.
const SNAPSHOT_INTERVAL_ENTRIES: u64 = 5000;

/// The size of the largest state that is encoded or decoded on the runtime's threads.
const MAX_INLINE_BYTES: usize = 1 << 20;

/// Sets a key. The response is the previous value.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Put {
    /// The key.
    pub key: String,
    /// The value.
    pub value: String,
}

impl fmt::Display for Put {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} = {}", self.key, self.value)
    }
}

/// The log of a member. Clones share the log, so that it can outlive the member.
#[derive(Clone, Debug, Default)]
pub struct Log(Arc<Mutex<Records>>);

#[derive(Debug, Default)]
struct Records {
    vote: Option<VoteOf<Types>>,
    committed: Option<LogIdOf<Types>>,
    purged: Option<LogIdOf<Types>>,
    entries: BTreeMap<u64, EntryOf<Types>>,
}

impl Log {
    fn records(&self) -> MutexGuard<'_, Records> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<EntryOf<Types>>> {
        let records = self.records();
        let entries = records.entries.range(range);
        Ok(entries.map(|(_, entry)| entry.clone()).collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<Types>>> {
        Ok(self.records().vote)
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let records = self.records();
        let last = records.entries.values().next_back();
        Ok(LogState {
            last_purged_log_id: records.purged,
            last_log_id: last.map(RaftEntry::log_id).or(records.purged),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> io::Result<()> {
        self.records().vote = Some(*vote);
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogIdOf<Types>>) -> io::Result<()> {
        self.records().committed = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogIdOf<Types>>> {
        Ok(self.records().committed)
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<Types>, IntoIter: OptionalSend> + OptionalSend,
    {
        let entries = entries.into_iter().map(|entry| (entry.index(), entry));
        self.records().entries.extend(entries);
        flushed.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<Types>>) -> io::Result<()> {
        let next = last.map_or(0, |last| last.index + 1);
        self.records().entries.split_off(&next);
        Ok(())
    }

    async fn purge(&mut self, last: LogIdOf<Types>) -> io::Result<()> {
        let mut records = self.records();
        records.entries = records.entries.split_off(&(last.index + 1));
        records.purged = Some(last);
        Ok(())
    }
}

/// The keys and values of a member. Clones share the state.
#[derive(Clone, Debug, Default)]
pub struct StateMachine {
    state: Arc<Mutex<State>>,
    scales_snapshots: bool,
}

#[derive(Debug, Default)]
struct State {
    applied: Option<LogIdOf<Types>>,
    membership: StoredMembershipOf<Types>,
    values: BTreeMap<String, String>,
    snapshot: Option<SnapshotOf<Types, Vec<u8>>>,
    /// The size of the writes since the snapshot.
    written_bytes: usize,
    /// The number of entries since openraft last asked for a snapshot.
    recent_entries: u64,
}

impl StateMachine {
    /// Creates a state machine that makes rarer snapshots as it grows, so that the cost of a write
    /// stays constant. It requires openraft's default `snapshot_policy`.
    pub fn with_scaled_snapshots() -> Self {
        Self {
            scales_snapshots: true,
            ..Self::default()
        }
    }

    /// Returns the value of a key.
    pub fn get(&self, key: &str) -> Option<String> {
        self.state().values.get(key).cloned()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn snapshot_bytes(&self) -> usize {
        self.snapshot
            .as_ref()
            .map_or(0, |stored| stored.snapshot.len())
    }

    /// Returns whether to grant openraft's request for a snapshot.
    fn grant_snapshot(&mut self) -> bool {
        // A request before the policy's interval comes from the application.
        let is_explicit = mem::take(&mut self.recent_entries) < SNAPSHOT_INTERVAL_ENTRIES;
        is_explicit || self.written_bytes >= self.snapshot_bytes() / 4
    }

    fn encode(&mut self) -> Result<SnapshotOf<Types, Vec<u8>>, EncodeError> {
        self.written_bytes = 0;
        Ok(Snapshot {
            meta: SnapshotMeta {
                last_log_id: self.applied,
                last_membership: self.membership.clone(),
            },
            snapshot: postcard::to_vec(&self.values)?,
        })
    }

    fn apply(&mut self, entry: EntryOf<Types>) -> Option<String> {
        self.applied = Some(entry.log_id);
        self.recent_entries += 1;
        match entry.payload {
            EntryPayload::Blank => None,
            EntryPayload::Normal(Put { key, value }) => {
                self.written_bytes += key.len() + value.len();
                self.values.insert(key, value)
            }
            EntryPayload::Membership(membership) => {
                self.membership = StoredMembership::new(self.applied, membership);
                None
            }
        }
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotData = Vec<u8>;
    type SnapshotBuilder = Builder;

    async fn applied_state(
        &mut self,
    ) -> io::Result<(Option<LogIdOf<Types>>, StoredMembershipOf<Types>)> {
        let state = self.state();
        Ok((state.applied, state.membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + OptionalSend,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let answer = self.state().apply(entry);
            if let Some(responder) = responder {
                responder.send(answer);
            }
        }
        Ok(())
    }

    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<Builder> {
        if force || !self.scales_snapshots || self.state().grant_snapshot() {
            return Some(self.get_snapshot_builder().await);
        }
        None
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        let max_bytes = {
            let state = self.state();
            state.snapshot_bytes() + state.written_bytes
        };
        let machine = self.clone();
        Builder {
            snapshot: offload(max_bytes, move || machine.state().encode()).await,
            machine: self.clone(),
        }
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMetaOf<Types>,
        snapshot: Vec<u8>,
    ) -> io::Result<()> {
        let (machine, meta) = (self.clone(), meta.clone());
        offload(snapshot.len(), move || {
            *machine.state() = State {
                applied: meta.last_log_id,
                membership: meta.last_membership.clone(),
                values: postcard::from_bytes(&snapshot).map_err(io::Error::other)?,
                snapshot: Some(Snapshot { meta, snapshot }),
                ..State::default()
            };
            Ok(())
        })
        .await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<Types, Vec<u8>>>> {
        Ok(self.state().snapshot.clone())
    }
}

type EncodeError = postcard::SerializerError<!, !>;

/// A snapshot of the state as of the builder's creation.
#[derive(Debug)]
pub struct Builder {
    snapshot: Result<SnapshotOf<Types, Vec<u8>>, EncodeError>,
    machine: StateMachine,
}

impl RaftSnapshotBuilder<Types> for Builder {
    type SnapshotData = Vec<u8>;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<Types, Vec<u8>>> {
        let snapshot = self.snapshot.clone().map_err(io::Error::other)?;

        // openraft runs the builder in another task, and may have installed a newer snapshot since.
        let mut state = self.machine.state();
        let stored = state.snapshot.as_ref();
        if stored.is_none_or(|stored| stored.meta.last_log_id <= snapshot.meta.last_log_id) {
            state.snapshot = Some(snapshot.clone());
        }
        Ok(snapshot)
    }
}

/// Runs work on `bytes` of state, on another thread if it could delay heartbeats.
async fn offload<T: Send + 'static>(bytes: usize, work: impl FnOnce() -> T + Send + 'static) -> T {
    if bytes <= MAX_INLINE_BYTES {
        return work();
    }
    match tokio::task::spawn_blocking(work).await {
        Ok(result) => result,
        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        // The runtime is shutting down, and will drop this task.
        Err(_) => std::future::pending().await,
    }
}
