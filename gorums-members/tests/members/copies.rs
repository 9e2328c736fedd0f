//! Writes that a copy must not miss.

use futures::join;
use gorums_faults::Failure;
use gorums_faults::models::registers::{Operation, Outcome};
use gorums_runtime::{Backoff, Retry};
use tokio::time::sleep;

use crate::lab::Protocol::{Abd, CasPaxos, OwnAbd};
use crate::lab::{ACCEPT, KEY, Lab, PREPARE, VIEWS, assert_fails, founded, ids, ms};
use crate::{abd, proposer};

/// Runs `script` on three members with tables, and on three with their own storage.
fn with_both_copies(script: impl AsyncFn(&Lab) -> Result<(), Failure>) {
    for protocol in [Abd, OwnAbd] {
        founded(protocol, 3, &script);
    }
}

#[test]
fn write_survives_a_growth_to_five() {
    with_both_copies(async |lab| {
        let client = lab.client(1).await;
        lab.block(&[(3, ACCEPT)]);
        lab.write(&client, 1).await?;

        // Each command dies before its last copy.
        for id in [4, 5] {
            lab.block(&[lab.copy_at(id)]);
            assert_fails(lab.add(&client, id).await, "the copy has failed");
        }

        lab.isolate(&[1, 2]);
        assert_eq!(lab.read(&client).await?, 1);
        Ok(())
    });
}

/// Sends a write of view 1 that member 1 stores at once, and member 3 never. The cluster then grows
/// to five, with copies that avoid member 1 where they can. `obstacles` hold the write back at
/// member 2 until `release` has run.
async fn grow_during_a_write(
    lab: &Lab,
    obstacles: &[(u32, &'static str)],
    release: impl AsyncFnOnce(),
) -> Result<(), Failure> {
    let writer = lab.client(1).await;
    let operator = lab.client(3).await;
    writer.view().await?;
    let blocked = [obstacles, &[(3, ACCEPT)]].concat();
    lab.block(&blocked);

    let write = async {
        let pending = lab.history.invoke(7, Operation::Write((), 7));
        let retry = Retry::attempts(10_000).with_backoff(Backoff::new(ms(20), ms(20)));
        let call = writer.call(|all| {
            let call = all.accept(abd::slot(KEY, 1, 7)).with_retry(retry);
            call.with_timeout(ms(30_000)).majority()
        });
        call.await.map(|_| pending.returned(Outcome::Written))
    };
    let grow = async {
        sleep(ms(100)).await;
        lab.block(&[&blocked[..], &[lab.copy_at(1)]].concat());
        // A copy can arrive just before a member is ready for it, so the operator tries again.
        for id in [4, 5, 5] {
            let _ = lab.add(&operator, id).await;
            sleep(ms(100)).await;
        }

        if ids(&operator.view().await?) != [1, 2, 3, 4, 5] {
            lab.block(obstacles);
            lab.add(&operator, 5).await?;
        }
        release().await;
        lab.block(&[(3, ACCEPT)]);
        Ok::<_, Failure>(())
    };
    let (written, grown) = join!(write, grow);
    written?;
    grown?;

    lab.isolate(&[1, 2]);
    assert_eq!(lab.read(&operator).await?, 7, "the write is lost");
    Ok(())
}

#[test]
fn member_that_has_not_heard_of_the_view_answers_no_copy() {
    with_both_copies(async |lab| {
        grow_during_a_write(lab, &[(2, ACCEPT), (2, VIEWS)], async || {}).await
    });
}

#[test]
fn handler_that_outlasts_its_view_acknowledges_no_write() {
    with_both_copies(async |lab| {
        lab.rules().slow.insert((2, ACCEPT), ms(10_000));
        grow_during_a_write(lab, &[], async || {}).await
    });
}

#[test]
#[should_panic(expected = "the write is lost")]
fn write_is_lost_without_the_check_at_the_end_of_a_handler() {
    founded(OwnAbd, 3, async |lab| {
        lab.rules().skips_exit_check = true;
        lab.rules().slow.insert((2, ACCEPT), ms(10_000));
        grow_during_a_write(lab, &[], async || {}).await
    });
}

#[test]
fn member_whose_view_is_not_durable_answers_no_copy() {
    with_both_copies(async |lab| {
        lab.rules().stalled = Some(2);
        grow_during_a_write(lab, &[(2, ACCEPT)], async || lab.restart(2).await).await
    });
}

#[test]
fn stuck_handlers_hold_up_no_change() {
    founded(Abd, 3, async |lab| {
        let client = lab.client(1).await;
        lab.rules().slow = (1..=3).map(|id| ((id, PREPARE), ms(60_000))).collect();
        assert!(lab.read(&client).await.is_err());
        lab.rules().slow.clear();

        lab.add(&lab.client(1).await, 4).await?;
        lab.write(&client, 1).await?;
        Ok(())
    });
}

/// Sets the value from 0 to `new`, and records that.
async fn create(lab: &Lab, client: &proposer::Acceptors, new: u64) -> Result<(), Failure> {
    let pending = lab.history.invoke(new, creation(new));
    let is_set = proposer::compare_and_set(client, KEY, 0, new).await?;
    pending.returned(Outcome::Swapped(is_set));
    Ok(())
}

pub(crate) fn creation(new: u64) -> Operation<(), u64> {
    Operation::CompareAndSwap {
        key: (),
        expected: 0,
        new,
    }
}

#[test]
fn proposer_that_sleeps_through_a_growth_overwrites_nothing() {
    founded(CasPaxos, 3, async |lab| {
        let sleeper = lab.client(1).await;
        let operator = lab.client(1).await;
        let pending = lab.history.invoke(9, creation(9));
        lab.block(&[(3, PREPARE)]);
        let mut proposal = proposer::prepare(&sleeper, KEY, 100).await?;
        proposal.value = 9;

        lab.block(&[]);
        lab.add(&operator, 4).await?;
        lab.add(&operator, 5).await?;
        lab.isolate(&[1, 2]);
        create(lab, &operator, 7).await?;

        assert_fails(proposer::accept(&sleeper, &proposal).await, "higher ballot");
        pending.lost();
        assert_eq!(lab.read(&operator).await?, 7);
        Ok(())
    });
}

#[test]
fn value_that_one_acceptor_has_does_not_return_after_a_growth() {
    founded(CasPaxos, 3, async |lab| {
        let sleeper = lab.client(1).await;
        let operator = lab.client(1).await;
        let _pending = lab.history.invoke(9, creation(9));
        lab.block(&[(1, PREPARE), (1, ACCEPT), (2, ACCEPT)]);
        let mut proposal = proposer::prepare(&sleeper, KEY, 100).await?;
        proposal.value = 9;
        sleeper.current().await?.accept(proposal).first().await?;

        lab.isolate(&[3]);
        lab.add(&operator, 4).await?;
        lab.add(&operator, 5).await?;
        lab.isolate(&[2, 3]);
        create(lab, &operator, 7).await?;

        lab.isolate(&[1, 2]);
        assert_eq!(lab.read(&operator).await?, 7);
        Ok(())
    });
}
