//! ABD on the example's acceptors. A `Prepare` without a ballot reads a slot, and an `Accept`
//! stores it unless the acceptor has a newer one.

use gorums_members::{CallError, PaxosSlot};

use crate::proposer::Acceptors;
use crate::proto::{Ballot, Slot};

/// Returns the slot of a write with the number `round`.
pub(crate) fn slot(key: &str, round: u64, value: u64) -> Slot {
    Slot {
        key: key.to_owned(),
        promised: None,
        accepted: Some(Ballot {
            round,
            proposer: value,
        }),
        value,
    }
}

pub(crate) async fn read(acceptors: &Acceptors, key: &str) -> Result<u64, CallError> {
    let (newest, is_agreed) = query(acceptors, key).await?;
    if !is_agreed {
        store(acceptors, &newest).await?;
    }
    Ok(newest.value)
}

/// Writes a `value` that no other write has.
pub(crate) async fn write(acceptors: &Acceptors, key: &str, value: u64) -> Result<(), CallError> {
    let (newest, _) = query(acceptors, key).await?;
    let (round, _) = newest.accepted_ballot();
    store(acceptors, &slot(key, round + 1, value)).await
}

/// Returns the newest slot of a majority, and whether all of them have it.
async fn query(acceptors: &Acceptors, key: &str) -> Result<(Slot, bool), CallError> {
    let request = Slot {
        key: key.to_owned(),
        ..Slot::default()
    };
    let slots = acceptors
        .call(|all| all.prepare(request.clone()).majority())
        .await?;

    let newest = slots.messages().max_by_key(|slot| slot.accepted_ballot());
    let newest = newest.expect("a majority has replied").clone();
    let is_agreed = slots
        .messages()
        .all(|slot| slot.accepted == newest.accepted);
    Ok((newest, is_agreed))
}

async fn store(acceptors: &Acceptors, slot: &Slot) -> Result<(), CallError> {
    acceptors
        .call(|all| all.accept(slot.clone()).majority())
        .await?;
    Ok(())
}
