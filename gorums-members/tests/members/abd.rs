//! ABD on the example's acceptors. A `Prepare` without a ballot reads a slot, and an `Accept`
//! stores it unless the acceptor has a newer one.

use std::collections::BTreeSet;

use futures::future::try_join_all;
use gorums_members::CallError;

use crate::acceptor::order;
use crate::proposer::Acceptors;
use crate::proto::{Ballot, KeysRequest, Slot};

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
    let (round, _) = order(newest.accepted);
    store(acceptors, &slot(key, round + 1, value)).await
}

pub(crate) async fn copy(acceptors: Acceptors) -> Result<(), CallError> {
    let lists = acceptors.call(|all| all.keys(KeysRequest {}).whole_streams().majority());
    let lists = lists.await?;
    let keys: BTreeSet<&str> = lists.messages().map(|key| key.name.as_str()).collect();

    try_join_all(keys.into_iter().map(|key| read(&acceptors, key))).await?;
    Ok(())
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

    let newest = slots.messages().max_by_key(|slot| order(slot.accepted));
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
