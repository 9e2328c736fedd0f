//! The pages of a copy.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use futures::future::try_join_all;
use futures::join;
use gorums_faults::Failure;
use gorums_members::{Merge, Operator, Progress};
use tokio::time::{Instant, sleep};

use crate::lab::Protocol::Abd;
use crate::lab::{DIGEST, Lab, MERGE, Note, SCAN, TIMEOUT, assert_fails, founded, ms, note};

/// Repairs the member `id`, and returns each report of the progress.
async fn repair(lab: &Lab, id: u32, page_bytes: usize) -> Result<Vec<Progress>, Failure> {
    let reports = Arc::new(Mutex::new(Vec::new()));
    let reported = Arc::clone(&reports);
    let operator = Operator::new(lab.client(1).await)
        .page_size(page_bytes)
        .on_progress(move |progress| reported.lock().unwrap().push(progress));

    // A command can run in a task.
    tokio::spawn(async move { operator.repair(id).await }).await??;
    Ok(reports.lock().unwrap().clone())
}

#[test]
fn majority_gets_the_merge_of_its_random_states() {
    for seed in 0..40 {
        founded(Abd, 5, async |lab| {
            let mut rng = fastrand::Rng::with_seed(seed);
            let mut merged: BTreeMap<Vec<u8>, Note> = BTreeMap::new();
            for id in 1..=3 {
                let notes = lab.notes_at(id).await?;
                for _ in 0..rng.usize(..30) {
                    let key: String = (0..rng.usize(..4)).map(|_| rng.char('a'..='c')).collect();
                    let written = note(rng.u64(1..4), &"t".repeat(rng.usize(..60)));
                    let expected = merged.entry(key.clone().into()).or_default();
                    notes.put(&key, written).await?;
                    expected.merge_copy(&notes.get(&key).await?);
                }
            }

            lab.isolate(&[4, 5]);
            repair(lab, 3, rng.usize(..300)).await?;

            let expected = Vec::from_iter(merged);
            for id in 1..=3 {
                let copied = lab.notes_at(id).await?.all().await?;
                assert_eq!(copied, expected, "SEED={seed}, member {id}");
            }
            Ok(())
        });
    }
}

#[test]
fn equal_page_is_not_the_last_if_one_member_has_more_keys() {
    founded(Abd, 3, async |lab| {
        for id in [1, 2] {
            lab.notes_at(id).await?.put("a", note(1, "both")).await?;
        }
        lab.notes_at(1).await?.put("b", note(1, "one")).await?;

        lab.isolate(&[3]);
        repair(lab, 2, 1).await?;
        assert_eq!(lab.notes_at(2).await?.get("b").await?.text, "one");
        Ok(())
    });
}

#[test]
fn page_that_grows_after_its_digest_ends_where_its_scan_does() {
    founded(Abd, 3, async |lab| {
        let notes = lab.notes_at(1).await?;
        notes.put("z", note(1, "before")).await?;
        lab.isolate(&[3]);
        lab.rules().delayed.insert((1, SCAN), ms(500));

        let grow = async {
            sleep(ms(400)).await;
            notes.put("a", note(1, &"t".repeat(1000))).await
        };
        let (grown, repaired) = join!(grow, repair(lab, 2, 1000));
        grown?;
        repaired?;

        assert_eq!(lab.notes_at(2).await?.get("z").await?.text, "before");
        Ok(())
    });
}

#[test]
fn transfer_depends_on_the_differences_and_not_on_the_data() {
    const KEYS: usize = 4000;
    const TEXT_BYTES: usize = 500;
    founded(Abd, 3, async |lab| {
        for id in [1, 2] {
            let notes = lab.notes_at(id).await?;
            let put = |key: usize| notes.put(&key.to_string(), note(1, &"t".repeat(TEXT_BYTES)));
            try_join_all((0..KEYS).map(put)).await?;
        }
        lab.isolate(&[3]);

        lab.rules().calls.clear();
        let reports = repair(lab, 2, 1 << 20).await?;
        assert!(!lab.rules().calls.contains(&(2, SCAN)));
        assert!(reports.last().unwrap().transferred_bytes < 1000);

        lab.notes_at(1).await?.put("77", note(2, "new")).await?;
        let reports = repair(lab, 2, 1 << 20).await?;
        let transferred = reports.last().unwrap().transferred_bytes as usize;
        assert!(transferred < KEYS * TEXT_BYTES / 50, "{transferred}");
        assert_eq!(lab.notes_at(2).await?.get("77").await?.text, "new");
        Ok(())
    });
}

#[test]
fn progress_counts_the_keys_of_all_tables() {
    founded(Abd, 3, async |lab| {
        lab.isolate(&[3]);
        lab.write(&lab.client(1).await, 1).await?;
        for key in ["a", "b"] {
            lab.notes_at(1).await?.put(key, note(1, "text")).await?;
        }

        let reports = repair(lab, 2, 1).await?;
        let lines: Vec<String> = reports.iter().map(Progress::to_string).collect();
        let expected = [0, 1, 2, 3].map(|keys| format!("copied {keys} of 3 keys"));
        assert_eq!(lines, expected);
        Ok(())
    });
}

#[test]
fn keys_and_states_may_exceed_the_size_of_a_message() {
    founded(Abd, 3, async |lab| {
        lab.rules().max_message_size = Some(8 << 10);
        for id in 1..=3 {
            lab.restart(id).await;
        }

        let notes = lab.notes_at(1).await?;
        notes.put("large", note(1, &"t".repeat(5 << 20))).await?;
        for start in ["a", "b", "c"] {
            notes.put(&start.repeat(100_000), note(1, "text")).await?;
        }

        lab.isolate(&[3]);
        repair(lab, 2, 1).await?;
        assert!(lab.notes_at(2).await?.all().await? == notes.all().await?);
        Ok(())
    });
}

#[test]
fn page_is_done_only_once_each_member_has_merged_it() {
    for id in [1, 2] {
        founded(Abd, 3, async |lab| {
            lab.notes_at(1).await?.put("a", note(1, "first")).await?;
            lab.notes_at(2).await?.put("b", note(1, "second")).await?;

            lab.block(&[(3, DIGEST), (id, MERGE)]);
            assert_fails(repair(lab, 2, 1000).await, "blocked");
            Ok(())
        });
    }
}

#[test]
fn failed_page_is_repeated_without_the_member_that_has_failed() {
    founded(Abd, 3, async |lab| {
        for id in [1, 3] {
            lab.notes_at(id).await?.put("key", note(1, "text")).await?;
        }
        lab.rules().delayed.insert((3, DIGEST), ms(100));
        lab.block(&[(1, SCAN)]);

        repair(lab, 2, 1000).await?;
        assert_eq!(lab.notes_at(2).await?.get("key").await?.text, "text");
        Ok(())
    });
}

#[test]
fn copy_goes_on_with_a_member_that_has_missed_the_view() {
    founded(Abd, 3, async |lab| {
        for id in [1, 3] {
            let notes = lab.notes_at(id).await?;
            let put = |key| notes.put(key, note(1, "text"));
            try_join_all(["a", "b", "c", "d"].map(put)).await?;
        }
        lab.isolate(&[3]);
        lab.remove(&lab.client(1).await, 9).await?;
        lab.rules().delayed.insert((2, DIGEST), ms(100));

        let swap = async {
            sleep(ms(250)).await;
            lab.isolate(&[1]);
        };
        let ((), repaired) = join!(swap, repair(lab, 2, 1));
        repaired?;
        assert_eq!(lab.notes_at(2).await?.all().await?.len(), 4);
        Ok(())
    });
}

#[test]
fn stored_tie_is_settled_in_the_same_way_everywhere() {
    founded(Abd, 3, async |lab| {
        lab.notes_at(1).await?.put("key", note(1, "b")).await?;
        lab.notes_at(2).await?.put("key", note(1, "a")).await?;

        lab.isolate(&[3]);
        repair(lab, 2, 1000).await?;
        for id in [1, 2] {
            assert_eq!(lab.notes_at(id).await?.get("key").await?.text, "b");
        }
        Ok(())
    });
}

#[test]
fn member_with_slow_merges_costs_one_timeout() {
    founded(Abd, 3, async |lab| {
        for id in [1, 2] {
            let notes = lab.notes_at(id).await?;
            let put = |key: u32| notes.put(&key.to_string(), note(1, "text"));
            try_join_all((0..100).map(put)).await?;
        }
        let delays = [((2, DIGEST), ms(5)), ((3, MERGE), ms(60_000))];
        lab.rules().delayed.extend(delays);

        let start = Instant::now();
        lab.remove(&lab.client(1).await, 3).await?;
        assert!(start.elapsed() < 3 * TIMEOUT, "{:?}", start.elapsed());
        Ok(())
    });
}

#[test]
fn page_gets_four_attempts_with_the_only_majority() {
    founded(Abd, 3, async |lab| {
        lab.notes_at(1).await?.put("key", note(1, "text")).await?;
        lab.block(&[(1, SCAN), (3, DIGEST)]);

        assert_fails(repair(lab, 2, 1000).await, "member 1: blocked");
        let calls = lab.rules().calls.clone();
        assert_eq!(calls.iter().filter(|call| **call == (2, SCAN)).count(), 4);
        Ok(())
    });
}

#[test]
fn member_that_gets_the_data_is_never_left_out() {
    founded(Abd, 3, async |lab| {
        lab.notes_at(1).await?.put("key", note(1, "text")).await?;
        lab.rules().delayed.insert((3, DIGEST), ms(60_000));
        lab.block(&[(2, MERGE)]);

        let start = Instant::now();
        assert_fails(repair(lab, 2, 1000).await, "member 2: blocked");
        assert!(start.elapsed() < TIMEOUT, "{:?}", start.elapsed());
        Ok(())
    });
}
