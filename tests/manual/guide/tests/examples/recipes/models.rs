//! The checks that several of the guide's quorum functions share.

use gorums_runtime::guide::example::storage::*;

use super::{MS, Response, Seen, Verdict, check_all_orders, newest, storage_server};
use crate::Result;

/// Returns the responses to a read: a new entry, a stale one, and an error.
pub(crate) fn entries() -> [Response<Entry>; 3] {
    let down = Err(Code::Unavailable);
    [Ok(entry("new", 2)), Ok(entry("stale", 1)), down]
}

/// Decides with `result` once a majority has replied.
pub(crate) fn at_majority<T, O>(seen: &Seen<T>, result: impl FnOnce(&[T]) -> O) -> Verdict<O> {
    match seen.replies.len() >= seen.majority() {
        true => Verdict::Decide(result(&seen.replies)),
        false => Verdict::Wait,
    }
}

/// Checks that `read` returns the newest entry of the first majority.
#[tokio::main(flavor = "current_thread", start_paused = true)]
pub(crate) async fn check_read(
    read: impl AsyncFn(Configuration) -> std::result::Result<Entry, QuorumCallError>,
) -> Result {
    let model = |seen: &Seen<Entry>| at_majority(seen, newest);
    for nodes in 3..=5 {
        check_all_orders(nodes, storage_server, &entries(), &read, model).await;
    }
    Ok(())
}

/// Checks that a correctable read ends with the newest entry of the first majority.
#[tokio::main(flavor = "current_thread", start_paused = true)]
pub(crate) async fn check_read_correctable<S: StorageQuorumSpec>(
    spec: impl Fn(Quorums<NodeId>) -> S,
) -> Result {
    let read = async |nodes: Configuration| {
        let spec = spec(nodes.majority());
        let storage = StorageConfiguration::new(nodes).with_spec(spec);
        let (entry, level) = storage.read_correctable(key()).done().await?;
        Ok((Entry::clone(&entry), level as usize))
    };

    let model = |seen: &Seen<Entry>| at_majority(seen, |all| (newest(all), all.len()));
    for nodes in 3..=5 {
        check_all_orders(nodes, storage_server, &entries(), read, model).await;
    }
    Ok(())
}

/// Checks that `write` waits for `needed` of `nodes` replies, and is new only if all of them are.
pub(crate) async fn check_write(
    nodes: usize,
    needed: usize,
    write: impl AsyncFn(Configuration) -> std::result::Result<Ack, QuorumCallError>,
) {
    let [new, outdated] = [true, false].map(|new| Ack { new });
    let responses = [Ok(new), Ok(outdated), Err(Code::Unavailable)];

    let model = |seen: &Seen<Ack>| match seen.replies.len() >= needed {
        true if seen.replies.contains(&outdated) => Verdict::Decide(outdated),
        true => Verdict::Decide(new),
        false => Verdict::Wait,
    };
    check_all_orders(nodes, storage_server, &responses, write, model).await;
}

/// Checks a read of three nodes that fails early, and waits up to 20 ms for the third reply.
pub(crate) async fn check_patient_read(
    function: fn(&mut Replies<Entry>, &mut Progress) -> Option<Entry>,
) {
    let read = async |nodes| {
        let call = StorageConfiguration::new(nodes).collect(key());
        call.quorum_with_progress(function).await
    };

    let model = |seen: &Seen<Entry>| {
        if seen.errors.len() >= seen.majority() {
            Verdict::GiveUp
        } else if seen.pending() > 0 && seen.elapsed < 20 * MS {
            Verdict::Wait
        } else {
            at_majority(seen, newest)
        }
    };
    check_all_orders(3, storage_server, &entries(), read, model).await;
}
