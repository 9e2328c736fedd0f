//! Built-in endings that ask for less than a majority of the view.

use gorums_faults::Failure;
use gorums_members::{CallError, Operator, Repeatable, Views};
use gorums_runtime::quorum::Quorums;
use gorums_runtime::{NodeId, Replies, Thrifty};
use tokio::time::sleep;

use crate::abd;
use crate::lab::Protocol::Abd;
use crate::lab::{KEY, Lab, assert_fails, founded, ms};
use crate::proposer::Acceptors;
use crate::proto::acceptors_gorums::AcceptorsConfiguration;
use crate::proto::{KeysRequest, Slot};

/// Runs `script` with a client from before a growth to five. Members 1 and 2 have the value 1, and
/// answer before the others, which have the value 2.
fn after_a_growth(script: impl AsyncFnOnce(&Lab, Acceptors) -> Result<(), Failure>) {
    founded(Abd, 3, async |lab| {
        let client = lab.client(1).await;
        let host = lab.latest_client();
        lab.write(&client, 1).await?;

        let operator = lab.client(3).await;
        lab.add(&operator, 4).await?;
        lab.add(&operator, 5).await?;
        sleep(ms(200)).await;
        lab.isolate(&[1, 2]);
        lab.write(&operator, 2).await?;
        abd::write(&operator, "new key", 2).await?;
        sleep(ms(200)).await;
        lab.isolate(&[]);

        for id in 3..=5 {
            lab.cluster.systems().slow(host, NodeId::new(id), ms(50));
        }
        script(lab, client).await
    });
}

fn query() -> Slot {
    Slot {
        key: KEY.to_owned(),
        ..Slot::default()
    }
}

/// Returns the majorities of the first view.
fn two_of_the_founders() -> Quorums<NodeId> {
    Quorums::majority([1, 2, 3].map(NodeId::new))
}

fn newest(slots: &Replies<Slot>) -> Option<u64> {
    slots.messages().map(|slot| slot.value).max()
}

/// Asserts that `call` reads the value 2, from exactly a majority.
fn assert_reads_a_majority<C>(call: impl Fn(&AcceptorsConfiguration) -> C)
where
    C: Repeatable<Value = Replies<Slot>>,
{
    after_a_growth(async |_, client| {
        let slots = client.call(call).await?;
        assert_eq!(newest(&slots), Some(2));
        assert_eq!(slots.len(), 3);
        Ok(())
    });
}

#[test]
fn threshold_is_raised_to_a_majority() {
    assert_reads_a_majority(|all| all.prepare(query()).threshold(2));
}

#[test]
fn quorum_system_of_an_earlier_view_also_waits_for_a_majority() {
    assert_reads_a_majority(|all| all.prepare(query()).quorum_of(&two_of_the_founders()));
}

#[test]
fn thrifty_call_widens_to_a_majority() {
    let thrifty = Thrifty::in_order(&two_of_the_founders(), [1, 2, 3].map(NodeId::new));
    assert_reads_a_majority(|all| all.prepare(query()).with_thrifty(&thrifty).threshold(2));
}

#[test]
fn matching_replies_must_be_a_majority() {
    let any_two = Quorums::at_least(2, (1..=5).map(NodeId::new)).unwrap();
    assert_reads_a_majority(|all| all.prepare(query()).matching(&any_two, |slot| slot.value));
}

#[test]
fn threshold_with_node_ids_is_raised_to_a_majority() {
    after_a_growth(async |_, client| {
        let read = client.call(|all| all.prepare(query()).threshold(2).with_node_ids());
        assert_eq!(read.await?.node_ids.len(), 3);
        Ok(())
    });
}

#[test]
fn threshold_of_whole_streams_is_raised_to_a_majority() {
    after_a_growth(async |_, client| {
        let lists = client.call(|all| all.keys(KeysRequest {}).whole_streams().threshold(2));
        assert!(lists.await?.messages().any(|key| key.name == "new key"));
        Ok(())
    });
}

#[test]
fn threshold_above_the_size_of_an_old_view_succeeds_in_the_new_one() {
    after_a_growth(async |_, client| {
        let read = || client.call(|all| all.prepare(query()).threshold(4));
        assert!(read().await.is_err());

        sleep(ms(500)).await;
        assert_eq!(read().await?.len(), 4);
        Ok(())
    });
}

#[test]
fn threshold_fails_without_a_majority() {
    after_a_growth(async |lab, client| {
        lab.isolate(&[3, 4, 5]);
        let read = client.call(|all| all.prepare(query()).threshold(2));
        assert_fails(read.await, "2 of 3 required");
        Ok(())
    });
}

#[test]
fn all_of_a_minority_fails() {
    after_a_growth(async |lab, _| {
        let first_two = Views::new(lab.manager([1]).await, |nodes, options| {
            AcceptorsConfiguration::new(nodes.first(2).unwrap()).with_options(options)
        });
        let read = first_two.call(|both| both.prepare(query()).all());
        assert_fails(read.await, "of 3 required");
        Ok(())
    });
}

#[test]
fn handle_of_the_current_view_reads_a_minority() {
    after_a_growth(async |_, client| {
        let slots = client
            .current()
            .await?
            .prepare(query())
            .threshold(2)
            .await?;
        assert_eq!(newest(&slots), Some(1));
        Ok(())
    });
}

#[test]
fn threshold_in_a_copy_is_raised_to_a_majority_of_the_view() {
    after_a_growth(async |_, client| {
        let copy = async |bare_majority: Acceptors| {
            let slots = bare_majority.call(|all| all.prepare(query()).threshold(1));
            assert_eq!(slots.await?.len(), 3);
            Ok::<_, CallError>(())
        };
        Operator::with_copy(client, copy).repair(1).await?;
        Ok(())
    });
}
