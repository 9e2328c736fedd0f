//! A log, and a state machine that records each command.

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures::{Stream, TryStreamExt};
use openraft::storage::{
    EntryResponder, IOFlushed, LogState, RaftLogReader, RaftLogStorage, RaftSnapshotBuilder,
    RaftStateMachine, Snapshot,
};
use openraft::type_config::alias::{
    CommittedLeaderIdOf, LeaderIdOf, LogIdOf, MembershipOf, SnapshotMetaOf, SnapshotOf,
    StoredMembershipOf, VoteOf,
};
use openraft::{AppData, EntryPayload, LogIdOptionExt, RaftTypeConfig, StoredMembership};
use tokio::sync::watch;

use crate::types::{Command, Flat, OldTypes, Response, Site, Types};

type Entry<D> = openraft::Entry<CommittedLeaderIdOf<Types>, EntryPayload<D, MembershipOf<Types>>>;

/// A type config that differs from [`Types`] only in its command.
pub(crate) trait Version:
    RaftTypeConfig<
        D: Clone + From<Command> + Into<Command>,
        R = Response,
        NodeId = u64,
        Node = Site,
        Term = u64,
        LeaderId = LeaderIdOf<Types>,
        Vote = VoteOf<Types>,
        Membership = MembershipOf<Types>,
        Payload = EntryPayload<<Self as RaftTypeConfig>::D, MembershipOf<Types>>,
        Entry = Entry<<Self as RaftTypeConfig>::D>,
    >
{
}

impl Version for Types {}
impl Version for OldTypes {}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Health {
    #[default]
    Working,
    Full,
    /// Writes block openraft's task.
    Hung,
    /// Appends return, but are not flushed. The member still answers heartbeats.
    FlushHung,
    /// Writes panic.
    Panicking,
}

type FlushCallback = Box<dyn FnOnce() + Send>;

/// One member's disk, which outlives restarts and upgrades.
#[derive(Clone, Default)]
pub(crate) struct Storage {
    state: Arc<Mutex<State>>,
    health: watch::Sender<Health>,
    unflushed: Arc<Mutex<Vec<FlushCallback>>>,
}

#[derive(Clone, Default)]
pub(crate) struct State {
    vote: Option<VoteOf<Types>>,
    purged: Option<LogIdOf<Types>>,
    pub(crate) entries: BTreeMap<u64, Entry<Command>>,
    applied: SnapshotMetaOf<Types>,
    pub(crate) records: Vec<String>,
    /// The number of records that came from a snapshot.
    pub(crate) installed_records: usize,
    snapshot: Option<SnapshotOf<Types, Vec<u8>>>,
    pub(crate) snapshot_loads: usize,
}

impl Storage {
    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no holder has panicked")
    }

    /// Returns a working disk with the same content.
    pub(crate) fn copy(&self) -> Self {
        let copy = Self::default();
        *copy.state() = self.state().clone();
        copy
    }

    pub(crate) fn set_health(&self, health: Health) {
        self.health.send_replace(health);
        self.flush();
    }

    fn unflushed(&self) -> MutexGuard<'_, Vec<FlushCallback>> {
        self.unflushed.lock().expect("no holder has panicked")
    }

    fn flush(&self) {
        if *self.health.borrow() == Health::Working {
            self.unflushed().drain(..).for_each(|callback| callback());
        }
    }

    async fn start_write(&self) -> io::Result<()> {
        let mut changes = self.health.subscribe();
        let responsive = changes.wait_for(|health| *health != Health::Hung);
        let health = *responsive.await.map_err(io::Error::other)?;
        match health {
            Health::Full => Err(io::ErrorKind::StorageFull.into()),
            Health::Panicking => panic!("the storage has a bug"),
            _ => Ok(()),
        }
    }
}

impl State {
    fn apply(&mut self, entry: Entry<Command>) -> Response {
        self.applied.last_log_id = Some(entry.log_id);
        match entry.payload {
            EntryPayload::Blank => Response::Done,
            EntryPayload::Membership(members) => {
                self.applied.last_membership = StoredMembership::new(Some(entry.log_id), members);
                Response::Done
            }
            EntryPayload::Normal(command) => {
                self.records.push(command.to_string());
                match command {
                    Command::Query(len) => Response::Json("x".repeat(len).into()),
                    Command::QueryFlat => Response::Flat(Flat::default()),
                    Command::QueryPatch => Response::Patch(Some(None)),
                    _ => Response::Done,
                }
            }
        }
    }
}

fn convert<A: AppData + Into<B>, B: AppData>(entry: Entry<A>) -> Entry<B> {
    let payload = match entry.payload {
        EntryPayload::Blank => EntryPayload::Blank,
        EntryPayload::Normal(command) => EntryPayload::Normal(command.into()),
        EntryPayload::Membership(members) => EntryPayload::Membership(members),
    };
    Entry {
        log_id: entry.log_id,
        payload,
    }
}

impl<C: Version> RaftLogReader<C> for Storage {
    async fn try_get_log_entries<R: RangeBounds<u64> + Send>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<C::Entry>> {
        let state = self.state();
        let entries = state.entries.range(range);
        Ok(entries.map(|(_, entry)| convert(entry.clone())).collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<C>>> {
        Ok(self.state().vote)
    }
}

impl<C: Version> RaftLogStorage<C> for Storage {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<C>> {
        let state = self.state();
        let last = state.entries.values().next_back().map(|entry| entry.log_id);
        Ok(LogState {
            last_purged_log_id: state.purged,
            last_log_id: last.or(state.purged),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<C>) -> io::Result<()> {
        self.start_write().await?;
        self.state().vote = Some(*vote);
        Ok(())
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<C>) -> io::Result<()>
    where
        I: IntoIterator<Item = C::Entry> + Send,
    {
        self.start_write().await?;
        let mut state = self.state();
        for entry in entries {
            state.entries.insert(entry.log_id.index, convert(entry));
        }

        let callback = Box::new(move || flushed.io_completed(Ok(())));
        self.unflushed().push(callback);
        self.flush();
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<C>>) -> io::Result<()> {
        self.state().entries.split_off(&last.next_index());
        Ok(())
    }

    async fn purge(&mut self, last: LogIdOf<C>) -> io::Result<()> {
        let mut state = self.state();
        state.entries.retain(|index, _| *index > last.index);
        state.purged = Some(last);
        Ok(())
    }
}

impl<C: Version> RaftStateMachine<C> for Storage {
    type SnapshotData = Vec<u8>;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> io::Result<(Option<LogIdOf<C>>, StoredMembershipOf<C>)> {
        let applied = self.state().applied.clone();
        Ok((applied.last_log_id, applied.last_membership))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<C>>> + Unpin + Send,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let entry = convert(entry);
            if let EntryPayload::Normal(Command::Slow(seconds)) = entry.payload {
                tokio::time::sleep(Duration::from_secs(seconds)).await;
            }

            let response = self.state().apply(entry);
            if let Some(responder) = responder {
                responder.send(response);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMetaOf<C>,
        snapshot: Vec<u8>,
    ) -> io::Result<()> {
        self.start_write().await?;
        let mut state = self.state();
        state.records = postcard::from_bytes(&snapshot).map_err(io::Error::other)?;
        state.installed_records = state.records.len();
        state.applied = meta.clone();
        state.snapshot = Some(Snapshot {
            meta: meta.clone(),
            snapshot,
        });
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<C, Vec<u8>>>> {
        let mut state = self.state();
        state.snapshot_loads += 1;
        Ok(state.snapshot.clone())
    }
}

impl<C: Version> RaftSnapshotBuilder<C> for Storage {
    type SnapshotData = Vec<u8>;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<C, Vec<u8>>> {
        let mut state = self.state();
        let snapshot = Snapshot {
            meta: state.applied.clone(),
            snapshot: postcard::to_vec(&state.records).map_err(io::Error::other)?,
        };
        state.snapshot = Some(snapshot.clone());
        Ok(snapshot)
    }
}
