//! No reply shows a state that a crash can undo.

use std::time::Duration;

use futures::future::try_join_all;
use futures::join;
use gorums_faults::Failure;
use gorums_members::Operator;
use tokio::time::{Instant, sleep, timeout};

use crate::lab::Protocol::Abd;
use crate::lab::{DIGEST, Lab, MERGE, Note, SCAN, TIMEOUT, assert_fails, founded, ms, note};
use crate::proposer;
use crate::proto::acceptors_gorums::AcceptorsConfiguration;

#[test]
fn read_waits_only_for_the_state_that_it_shows() {
    founded(Abd, 1, async |lab| {
        let notes = lab.notes_at(1).await?;
        notes.put("other", note(1, "durable")).await?;
        lab.rules().frozen = Some(1);
        drop(notes.put("key", note(2, "pending")));

        assert!(timeout(TIMEOUT, notes.get("key")).await.is_err());
        assert!(timeout(TIMEOUT, notes.all()).await.is_err());
        let unchanged = notes.put("key", note(1, "older"));
        assert!(timeout(TIMEOUT, unchanged).await.is_err());

        assert_eq!(notes.get("other").await?.text, "durable");
        assert_eq!(notes.get("absent").await?, Note::default());
        Ok(())
    });
}

#[test]
fn state_whose_write_has_failed_is_never_shown() {
    founded(Abd, 1, async |lab| {
        let notes = lab.notes_at(1).await?;
        lab.rules().frozen = Some(1);
        let written = notes.put("key", note(1, "lost"));
        lab.rules().held.clear();

        assert_fails(written.await, "the disk has failed");
        assert_fails(notes.get("key").await, "the disk has failed");
        Ok(())
    });
}

#[test]
fn loaded_state_is_shown_only_once_the_disk_may_serve() {
    founded(Abd, 1, async |lab| {
        let notes = lab.notes_at(1).await?;
        notes.put("key", note(1, "loaded")).await?;
        lab.rules().frozen = Some(1);
        lab.restart(1).await;

        let notes = lab.notes_at(1).await?;
        assert!(timeout(TIMEOUT, notes.get("key")).await.is_err());
        assert!(timeout(TIMEOUT, notes.get("absent")).await.is_err());
        Ok(())
    });
}

#[test]
fn updates_apply_in_call_order_and_share_a_sync() {
    founded(Abd, 1, async |lab| {
        let notes = lab.notes_at(1).await?;
        let append = |own: &mut Note| {
            own.version += 1;
            own.version
        };
        let update = |_| notes.table.update(&notes.context, "hot", append);

        // The simulated disk takes 1 to 50 ms for a sync.
        let start = Instant::now();
        let updates: Vec<_> = (0..1000).map(update).collect();
        let versions = try_join_all(updates.into_iter().rev()).await?;
        assert!(versions.into_iter().eq((1..=1000).rev()));
        assert!(start.elapsed() < ms(200), "{:?}", start.elapsed());
        Ok(())
    });
}

#[test]
fn dropped_update_is_still_written() {
    founded(Abd, 1, async |lab| {
        drop(lab.notes_at(1).await?.put("key", note(1, "kept")));
        sleep(ms(100)).await;
        lab.restart(1).await;

        assert_eq!(lab.notes_at(1).await?.get("key").await?.text, "kept");
        Ok(())
    });
}

/// Repairs member 2 beside member 1, which has a note. While the first call of `method` is on its
/// way, member 2's disk freezes. If `has_client`, that member then gets the note from a client too.
async fn repair_with_a_frozen_disk(
    lab: &Lab,
    operator: &Operator<AcceptorsConfiguration>,
    method: &'static str,
    has_client: bool,
) -> Result<(), Failure> {
    let second = lab.notes_at(2).await?;
    lab.notes_at(1).await?.put("key", note(1, "text")).await?;
    lab.isolate(&[3]);
    lab.rules().delayed.insert((2, method), ms(500));

    let freeze = async {
        sleep(ms(400)).await;
        lab.rules().frozen = Some(2);
        if has_client {
            drop(second.put("key", note(1, "text")));
        }
    };
    let ((), repaired) = join!(freeze, operator.repair(2));
    assert_fails(repaired, "cannot copy the table \"notes/\"");
    Ok(())
}

fn repair_fails(method: &'static str, has_client: bool) {
    founded(Abd, 3, async |lab| {
        let operator = Operator::new(lab.client(1).await);
        repair_with_a_frozen_disk(lab, &operator, method, has_client).await
    });
}

#[test]
fn digest_waits_for_the_disk() {
    repair_fails(DIGEST, true);
}

#[test]
fn scan_waits_for_the_disk() {
    repair_fails(SCAN, true);
}

#[test]
fn merge_waits_for_the_disk_also_if_it_changes_nothing() {
    repair_fails(MERGE, false);
    repair_fails(MERGE, true);
}

#[test]
fn command_without_a_timeout_does_not_wait_for_a_frozen_disk_for_ever() {
    for method in [DIGEST, SCAN, MERGE] {
        founded(Abd, 3, async |lab| {
            let seed = lab
                .cluster
                .systems()
                .client(99.into())
                .connect_lazy()
                .await?;
            let operator = Operator::new(proposer::connect(seed));
            let repair = repair_with_a_frozen_disk(lab, &operator, method, true);
            timeout(Duration::from_mins(5), repair).await?
        });
    }
}
