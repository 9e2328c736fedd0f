//! The proposer: each operation is one round of Paxos on its key.

use std::time::Duration;

use gorums_members::{CallError, PaxosSlot, Views};
use gorums_runtime::Manager;
use tokio::time::sleep;

use crate::proto::acceptors_gorums::AcceptorsConfiguration;
use crate::proto::{Ballot, Slot};

/// The number of ballots that a proposer tries for one step.
const MAX_BALLOTS: u32 = 10;

/// The longest pause after the first lost ballot. It doubles with each further one.
const FIRST_BACKOFF: Duration = Duration::from_millis(1);

pub(crate) type Acceptors = Views<AcceptorsConfiguration>;

/// The error of an operation. It may still take effect.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RoundError {
    #[error(transparent)]
    Call(#[from] CallError),
    #[error("another proposer has a higher ballot")]
    Outbid,
}

/// Returns a client whose seeds are the nodes of `manager`.
pub(crate) fn connect(manager: Manager) -> Acceptors {
    Views::new(manager, |nodes, options| {
        AcceptorsConfiguration::new(nodes).with_options(options)
    })
}

/// Returns the value of `key`, which starts at 0.
pub(crate) async fn read(acceptors: &Acceptors, key: &str) -> Result<u64, RoundError> {
    let proposal = prepare(acceptors, key, 0).await?;
    accept(acceptors, &proposal).await?;
    Ok(proposal.value)
}

/// Sets `key` to `new` if it has the `expected` value. Returns whether it had.
pub(crate) async fn compare_and_set(
    acceptors: &Acceptors,
    key: &str,
    expected: u64,
    new: u64,
) -> Result<bool, RoundError> {
    let mut proposal = prepare(acceptors, key, 0).await?;
    let is_expected = proposal.value == expected;
    if is_expected {
        proposal.value = new;
    }

    // An outbid value may still be chosen, so a second round could not tell what has happened.
    accept(acceptors, &proposal).await?;
    Ok(is_expected)
}

/// Gets a majority's promise for a ballot after `round`. Returns the proposal of their newest
/// value.
pub(crate) async fn prepare(
    acceptors: &Acceptors,
    key: &str,
    mut round: u64,
) -> Result<Slot, RoundError> {
    for attempt in 0..MAX_BALLOTS {
        // No two rounds may share a ballot, so a program that seeds `fastrand` needs other ids.
        let ballot = Some(Ballot {
            round: round + 1,
            proposer: fastrand::u64(..),
        });
        let request = Slot {
            key: key.to_owned(),
            promised: ballot,
            ..Slot::default()
        };
        let slots = acceptors
            .call(|all| all.prepare(request.clone()).majority())
            .await?;

        let own = request.promised_ballot();
        if slots.messages().all(|slot| slot.has_promised(&own)) {
            let newest = slots.messages().max_by_key(|slot| slot.accepted_ballot());
            return Ok(Slot {
                accepted: ballot,
                value: newest.map_or(0, |slot| slot.value),
                ..request
            });
        }

        // Skipping more rounds each time gets ahead of a proposer that keeps writing.
        back_off(attempt).await;
        let promised = slots.messages().map(|slot| slot.promised_ballot().0).max();
        round = promised.unwrap_or(round) + (1 << attempt);
    }
    Err(RoundError::Outbid)
}

/// Gets a majority to accept `proposal`.
pub(crate) async fn accept(acceptors: &Acceptors, proposal: &Slot) -> Result<(), RoundError> {
    let slots = acceptors
        .call(|all| all.accept(proposal.clone()).majority())
        .await?;

    let own = proposal.accepted_ballot();
    if slots.messages().all(|slot| slot.has_accepted(&own)) {
        Ok(())
    } else {
        Err(RoundError::Outbid)
    }
}

async fn back_off(attempt: u32) {
    sleep((FIRST_BACKOFF * (1 << attempt)).mul_f64(fastrand::f64())).await;
}
