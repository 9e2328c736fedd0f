//! The proposer: rounds of Paxos on one key.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use gorums_members::{PaxosSlot, Views};
use tokio::time::sleep;

use crate::acceptor::order;
use crate::proto::acceptors_gorums::AcceptorsConfiguration;
use crate::proto::{AcceptRequest, Ballot, Entry, GetRequest, PrepareRequest, Slot};
use crate::{Cause, Error};

/// The number of ballots that one operation tries.
const MAX_BALLOTS: u32 = 12;

/// The longest pause after the first lost ballot. It doubles with each further one.
const FIRST_BACKOFF: Duration = Duration::from_millis(1);

/// No proposer counts this far. A higher promise blocks its own key, but cannot make rounds repeat.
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

/// The end of [`Proposer::update`].
pub(crate) enum Updated {
    Changed,
    Kept(Value),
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

    /// Returns the value of `key` if a majority has voted for it, and has promised no later ballot.
    pub(crate) async fn peek(&self, key: &[u8]) -> Result<Option<Value>, Cause> {
        let request = GetRequest { key: key.to_vec() };
        let get = self
            .acceptors
            .call(|all| all.get(request.clone()).cancel_rest().majority());
        let mut slots = get.await?;

        let ballot = slots
            .messages()
            .map(Slot::promised_ballot)
            .max()
            .unwrap_or_default();
        if !slots.messages().all(|slot| slot.has_accepted(&ballot)) {
            return Ok(None);
        }
        let chosen = slots.take_max_by_key(Slot::accepted_ballot);
        Ok(Some(chosen.and_then(|slot| slot.entry?.value)))
    }

    /// Passes the value of `key` to `change`, which returns a new value or `None` to keep the old one.
    /// The change takes effect at most once.
    pub(crate) async fn update(
        &self,
        key: &[u8],
        change: impl Fn(&Value) -> Option<Value>,
    ) -> Result<Updated, Error> {
        // The lowest version at which this operation has proposed a change.
        let mut sent_version = None;

        let updated = self.run_rounds(key, change, &mut sent_version).await;
        updated.map_err(|cause| match sent_version {
            None => Error::NotApplied(cause),
            Some(_) => Error::OutcomeUnknown(cause),
        })
    }

    async fn run_rounds(
        &self,
        key: &[u8],
        change: impl Fn(&Value) -> Option<Value>,
        sent_version: &mut Option<u64>,
    ) -> Result<Updated, Cause> {
        let operation = self.next_ballot();

        for attempt in 0..MAX_BALLOTS {
            // Skipping more rounds each time gets ahead of a proposer that keeps writing.
            if attempt > 0 {
                sleep((FIRST_BACKOFF * (1 << (attempt - 1))).mul_f64(fastrand::f64())).await;
                self.round.fetch_add(1 << attempt, Ordering::Relaxed);
            }
            let ballot = self.next_ballot();
            let Some(mut entry) = self.prepare(key, ballot).await? else {
                continue;
            };

            // An outbid change can still be chosen. An entry names only its latest change, so it may
            // follow from ours once its version is higher.
            if entry.operation != operation {
                if sent_version.is_some_and(|sent| entry.version > sent) {
                    return Err(Cause::Contended);
                }
                if let Some(value) = change(&entry.value) {
                    let version = entry.version.saturating_add(1);
                    *sent_version = Some(version.min(sent_version.unwrap_or(version)));
                    entry = Entry {
                        value,
                        version,
                        operation,
                    };
                }
            }

            // Even an unchanged entry must be chosen before it is returned.
            if !self.accept(key, ballot, &entry).await? {
                continue;
            }
            if entry.operation == operation {
                return Ok(Updated::Changed);
            }
            return Ok(Updated::Kept(entry.value));
        }
        Err(Cause::Contended)
    }

    fn next_ballot(&self) -> Option<Ballot> {
        let round = self.round.fetch_add(1, Ordering::Relaxed) + 1;
        Some(Ballot {
            round,
            proposer: self.id,
        })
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

        if !slots
            .messages()
            .all(|slot| slot.has_promised(&order(ballot)))
        {
            let rounds = slots.messages().map(|slot| slot.promised_ballot().0);
            let highest = rounds.filter(|round| *round < MAX_ROUND).max();
            self.round
                .fetch_max(highest.unwrap_or(0), Ordering::Relaxed);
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
