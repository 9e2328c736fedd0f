//! Checks the quorum functions that the guide's listings omit, under every order of responses.

use gorums_runtime::guide::example::storage::*;

use crate::Result;
use crate::recipes::{self, Seen, at_majority, check_write, newest};

#[test]
fn read_returns_the_newest_entry() -> Result {
    recipes::check_read(async |nodes| majority_of(&nodes).read(key()).await)
}

#[test]
fn correctable_read_ends_with_the_newest_entry() -> Result {
    recipes::check_read_correctable(|quorums| Majority { quorums })
}

#[tokio::test(start_paused = true)]
async fn agreed_read_counts_the_holders_of_the_newest_entry() {
    let agreed = |entries: &[Entry]| {
        let newest = newest(entries);
        let holders = entries.iter().filter(|entry| **entry == newest).count();
        Agreed {
            entry: Some(newest),
            replicas: holders as u32,
        }
    };
    let model = |seen: &Seen<Entry>| at_majority(seen, agreed);

    let read = async |nodes| majority_of(&nodes).read_agreed(key()).await;
    let responses = recipes::entries();
    for nodes in 3..=5 {
        recipes::check_all_orders(nodes, recipes::storage_server, &responses, read, model).await;
    }
}

#[tokio::test(start_paused = true)]
async fn writes_are_new_only_if_all_replies_are() {
    let write = async |nodes| majority_of(&nodes).write(entry("two", 2)).await;
    let future = async |nodes| majority_of(&nodes).write_future(entry("two", 2)).await;
    for (nodes, majority) in [(3, 2), (4, 3), (5, 3)] {
        check_write(nodes, majority, write).await;
        check_write(nodes, majority, future).await;
    }
}

#[tokio::test(start_paused = true)]
async fn write_of_shards_waits_for_all_nodes() {
    let write = async |nodes| {
        let shard = |entry: &Entry, _| Some(entry.clone());
        majority_of(&nodes).write_shards(entry("", 2), shard).await
    };
    check_write(3, 3, write).await;
}
