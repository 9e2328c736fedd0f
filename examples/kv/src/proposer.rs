//! The proposer: rounds of Paxos on one key.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use gorums_members::{PaxosSlot, Views};
use gorums_runtime::Replies;
use tokio::time::sleep;

use crate::acceptor::{Order, order};
use crate::error::check_size;
use crate::proto::acceptors_gorums::AcceptorsConfiguration;
use crate::proto::{AcceptRequest, Ballot, Entry, GetRequest, PrepareRequest, Slot};
use crate::{Cause, Error};

/// The number of times that one operation tries.
const MAX_ATTEMPTS: u32 = 20;

/// The limit on the pause before an attempt. Until then, it doubles with each attempt.
const MAX_BACKOFF_MILLIS: u64 = 256;

/// The attempts for which a read waits for a proposer that makes no progress.
const MAX_WAITS: u32 = 3;

/// The number of changes whose operations an entry names.
const MAX_OPERATIONS: usize = 64;

/// No proposer counts this far. A faulty promise above it blocks only its own key.
const MAX_ROUND: u64 = 1 << 62;

/// The value of a key, or `None` for a missing key.
pub(crate) type Value = Option<Vec<u8>>;

#[derive(Debug)]
pub(crate) struct Proposer {
    pub(crate) acceptors: Views<AcceptorsConfiguration>,
    /// A random id that no other proposer has.
    id: u64,
    /// The latest round that this proposer has used or seen, for any key.
    round: AtomicU64,
}

impl Entry {
    fn change(&mut self, value: Option<&[u8]>, operation: Ballot) {
        self.value = value.map(<[u8]>::to_vec);
        self.version = self.version.saturating_add(1);
        self.operations.push(operation);
        if self.operations.len() > MAX_OPERATIONS {
            self.operations.remove(0);
        }
    }
}

impl Proposer {
    pub(crate) fn new(acceptors: Views<AcceptorsConfiguration>, id: u64) -> Self {
        let round = AtomicU64::new(0);
        Self {
            acceptors,
            id,
            round,
        }
    }

    /// Returns the value of `key`. A read starts a round only after a proposer has stalled, because a
    /// round interrupts all other operations on the key.
    pub(crate) async fn read(&self, key: &[u8]) -> Result<Value, Cause> {
        let request = GetRequest { key: key.to_vec() };
        let get = |all: &AcceptorsConfiguration| all.get(request.clone()).cancel_rest().majority();
        let mut first_seen = (Order::default(), 0);

        for attempt in 0..MAX_ATTEMPTS {
            self.back_off(attempt).await;
            let mut slots = self.acceptors.call(get).await?;
            let promised = self.highest_promise(&slots);
            let is_chosen = slots.messages().all(|slot| slot.has_accepted(&promised));
            let newest = slots
                .take_max_by_key(Slot::accepted_ballot)
                .unwrap_or_default();
            let entry = newest.entry.unwrap_or_default();

            // Repeating the accept of the highest ballot interrupts no other operation.
            let is_current = order(newest.accepted) == promised;
            if is_chosen || (is_current && self.accept(key, newest.accepted, &entry).await?) {
                return Ok(entry.value);
            }

            let ballot = self.next_ballot();
            if promised != first_seen.0 {
                first_seen = (promised, attempt);
            } else if attempt >= first_seen.1 + MAX_WAITS
                && let Some(entry) = self.prepare(key, ballot).await?
                && self.accept(key, ballot, &entry).await?
            {
                return Ok(entry.value);
            }
        }
        Err(Cause::Contended)
    }

    /// Sets `key` to `new`, at most once, if its value meets `condition`. Returns whether it did.
    pub(crate) async fn set_if(
        &self,
        key: &[u8],
        new: Option<&[u8]>,
        condition: impl Fn(&Value) -> bool,
    ) -> Result<bool, Error> {
        check_size(key, new).map_err(Error::NotApplied)?;
        let operation = self.next_ballot().unwrap_or_default();
        // The lowest version at which this operation has proposed its change.
        let mut sent_version: Option<u64> = None;

        let rounds = async {
            for attempt in 0..MAX_ATTEMPTS {
                self.back_off(attempt).await;
                let ballot = self.next_ballot();
                let Some(mut entry) = self.prepare(key, ballot).await? else {
                    continue;
                };

                // An outbid change can still be chosen, and the entry may have forgotten it since.
                let last_forgotten = entry.version.saturating_sub(MAX_OPERATIONS as u64);
                if !entry.operations.contains(&operation) {
                    if sent_version.is_some_and(|sent| sent <= last_forgotten) {
                        break;
                    }
                    if condition(&entry.value) {
                        entry.change(new, operation);
                        sent_version = Some(entry.version.min(sent_version.unwrap_or(u64::MAX)));
                    }
                }

                // Even an unchanged entry must be chosen before the result relies on it.
                if self.accept(key, ballot, &entry).await? {
                    return Ok(entry.operations.contains(&operation));
                }
            }
            Err(Cause::Contended)
        };

        rounds.await.map_err(|cause| match sent_version {
            None => Error::NotApplied(cause),
            Some(_) => Error::OutcomeUnknown(cause),
        })
    }

    async fn back_off(&self, attempt: u32) {
        if attempt > 0 {
            let max_millis = MAX_BACKOFF_MILLIS.min(1 << attempt);
            sleep(Duration::from_millis(fastrand::u64(..max_millis))).await;
            // Skipping more rounds each time gets ahead of a proposer that keeps writing.
            self.round.fetch_add(1 << attempt, Ordering::Relaxed);
        }
    }

    /// Returns the highest promise in `slots`, and makes this proposer's later ballots higher.
    fn highest_promise(&self, slots: &Replies<Slot>) -> Order {
        let promises = slots.messages().map(Slot::promised_ballot);
        let highest = promises.max().unwrap_or_default();
        if highest.0 < MAX_ROUND {
            self.round.fetch_max(highest.0, Ordering::Relaxed);
        }
        highest
    }

    fn next_ballot(&self) -> Option<Ballot> {
        let round = self.round.fetch_add(1, Ordering::Relaxed) + 1;
        let proposer = self.id;
        Some(Ballot { round, proposer })
    }

    /// Returns the newest entry of a majority, if that has promised `ballot`.
    async fn prepare(&self, key: &[u8], ballot: Option<Ballot>) -> Result<Option<Entry>, Cause> {
        let request = PrepareRequest {
            key: key.to_vec(),
            ballot,
        };
        let prepare = self
            .acceptors
            .call(|all| all.prepare(request.clone()).majority());
        let mut slots = prepare.await?;

        // Each acceptor has promised at least this ballot.
        if self.highest_promise(&slots) != order(ballot) {
            return Ok(None);
        }

        let newest = slots.take_max_by_key(Slot::accepted_ballot);
        Ok(Some(newest.and_then(|slot| slot.entry).unwrap_or_default()))
    }

    /// Returns whether a majority has accepted `entry` at `ballot`.
    async fn accept(
        &self,
        key: &[u8],
        ballot: Option<Ballot>,
        entry: &Entry,
    ) -> Result<bool, Cause> {
        let proposal = Slot {
            promised: ballot,
            accepted: ballot,
            entry: Some(entry.clone()),
        };
        let request = AcceptRequest {
            key: key.to_vec(),
            proposal: Some(proposal),
        };

        let accept = self
            .acceptors
            .call(|all| all.accept(request.clone()).majority());
        let slots = accept.await?;
        Ok(slots
            .messages()
            .all(|slot| slot.has_accepted(&order(ballot))))
    }
}
