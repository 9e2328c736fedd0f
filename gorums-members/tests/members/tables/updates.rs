//! The reads and updates of one table.

use gorums_faults::{Failure, simulate};
use gorums_members::{Merge, PaxosSlot, Table, Tables, Versioned};
use gorums_runtime::tonic::Code;
use gorums_runtime::{prost, testing};
use gorums_store::Disk;
use tokio::sync::mpsc;

use super::{Lender, with_table};
use crate::abd;
use crate::lab::Protocol::Abd;
use crate::lab::{Note, assert_fails, founded, note};
use crate::proto::Slot;
use crate::proto::acceptors_gorums::{AcceptorsConfiguration, AcceptorsReplicaServer};

const NO_MERGE: &str = "a copy would undo or repeat this update";

/// A state whose rule has the given mistake.
#[derive(Clone, PartialEq, prost::Message)]
#[prost(prost_path = "gorums_runtime::prost")]
struct Lease {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(string, tag = "2")]
    holder: String,
}

struct AddsTerms;
struct KeepsOwnTie;
struct TakesOtherTie;

impl Merge<AddsTerms> for Lease {
    fn merge_with(&mut self, other: &Self) {
        self.term += other.term;
    }
}

impl Merge<KeepsOwnTie> for Lease {
    fn merge_with(&mut self, other: &Self) {
        if other.term > self.term {
            self.clone_from(other);
        }
    }
}

impl Merge<TakesOtherTie> for Lease {
    fn merge_with(&mut self, other: &Self) {
        if other.term >= self.term {
            self.clone_from(other);
        }
    }
}

fn open<V: Merge<Rule>, Rule>(tables: &mut Tables) -> Table<V> {
    tables.open("table/").unwrap()
}

#[test]
fn counter_is_refused_from_its_first_step() {
    with_table(open::<Lease, AddsTerms>, async |leases, ctx| {
        let counted = leases.update(ctx, "key", |lease| lease.term += 1);
        assert_fails(counted.await, NO_MERGE);
        assert_eq!(leases.get(ctx, "key").await?, Lease::default());
        Ok(())
    });
}

#[test]
fn change_without_a_new_version_is_refused_whichever_side_wins_a_tie() {
    let rules = [open::<Lease, KeepsOwnTie>, open::<Lease, TakesOtherTie>];
    for open in rules {
        with_table(open, async |leases, ctx| {
            let grant = |lease: &mut Lease| (lease.term, lease.holder) = (1, "a".to_owned());
            leases.update(ctx, "key", grant).await?;

            let passed_on = leases.update(ctx, "key", |lease| lease.holder = "b".to_owned());
            assert_fails(passed_on.await, NO_MERGE);
            assert_eq!(leases.get(ctx, "key").await?.holder, "a");
            Ok(())
        });
    }
}

#[test]
fn versioned_state_changes_only_with_a_greater_version() {
    with_table(open::<Note, _>, async |notes, ctx| {
        notes.update(ctx, "", |own| *own = note(2, "held")).await?;

        let ties = [note(2, ""), note(2, "hold"), note(2, "held for longer")];
        for refused in ties.into_iter().chain([note(1, "older"), Note::default()]) {
            assert_fails(notes.update(ctx, "", |own| *own = refused).await, NO_MERGE);
        }

        // A client may write back a tie.
        let tie = note(2, "held for longer");
        notes.update(ctx, "", |own| own.merge_with(&tie)).await?;
        assert_eq!(notes.get(ctx, "").await?, note(2, "held"));
        Ok(())
    });
}

#[test]
fn slot_changes_its_proposal_only_with_a_greater_ballot() {
    with_table(open::<Slot, _>, async |slots, ctx| {
        let without_ballot = Slot {
            value: 1,
            ..Slot::default()
        };
        assert_fails(
            slots
                .update(ctx, "", |own| own.accept(without_ballot))
                .await,
            NO_MERGE,
        );

        slots
            .update(ctx, "", |own| own.accept(abd::slot("", 1, 5)))
            .await?;

        for value in [0, 4, 6] {
            let rival = Slot {
                value,
                ..abd::slot("", 1, 5)
            };
            assert_fails(
                slots.update(ctx, "", |own| own.accept(rival)).await,
                NO_MERGE,
            );
            assert_fails(
                slots.update(ctx, "", |own| own.value = value).await,
                NO_MERGE,
            );
        }
        Ok(())
    });
}

#[test]
fn unchanged_state_passes_and_adds_no_key() {
    with_table(open::<Lease, AddsTerms>, async |leases, ctx| {
        assert_eq!(leases.update(ctx, "key", |lease| lease.term).await?, 0);
        assert_eq!(leases.range(ctx, b"", None, 1).await?.pairs, []);
        Ok(())
    });
}

#[derive(Clone, PartialEq, prost::Message)]
#[prost(prost_path = "gorums_runtime::prost")]
struct Reading {
    #[prost(uint64, tag = "1")]
    time: u64,
    #[prost(double, tag = "2")]
    value: f64,
    #[prost(bytes = "vec", tag = "3")]
    raw: Vec<u8>,
}

impl Versioned for Reading {
    type Version = u64;

    fn version(&self) -> u64 {
        self.time
    }
}

#[test]
fn state_may_hold_a_nan() {
    with_table(open::<Reading, _>, async |readings, ctx| {
        let measure = |reading: &mut Reading| (reading.time, reading.value) = (1, f64::NAN);
        readings.update(ctx, "key", measure).await?;
        readings.update(ctx, "key", |_| {}).await?;

        assert!(readings.get(ctx, "key").await?.value.is_nan());
        Ok(())
    });
}

#[test]
fn state_that_no_copy_could_carry_is_refused() {
    with_table(open::<Reading, _>, async |readings, ctx| {
        let measure = |reading: &mut Reading| (reading.time, reading.raw) = (1, vec![0; 256 << 20]);
        let error = readings.update(ctx, "key", measure).await.unwrap_err();
        assert_eq!(error.code(), Code::OutOfRange, "{error}");
        Ok(())
    });
}

#[derive(Clone, PartialEq, prost::Message)]
#[prost(prost_path = "gorums_runtime::prost")]
struct Chain {
    #[prost(uint64, tag = "1")]
    length: u64,
    #[prost(message, optional, boxed, tag = "2")]
    rest: Option<Box<Chain>>,
}

impl Versioned for Chain {
    type Version = u64;

    fn version(&self) -> u64 {
        self.length
    }
}

/// The member could not start with such a state on its disk.
#[test]
fn state_that_is_too_deep_to_decode_is_refused() {
    with_table(open::<Chain, _>, async |chains, ctx| {
        let extend = |chain: &mut Chain| {
            chain.rest = Some(Box::new(chain.clone()));
            chain.length += 1;
        };
        for _ in 0..100 {
            chains.update(ctx, "key", extend).await?;
        }

        assert_fails(chains.update(ctx, "key", extend).await, "could not be read");
        assert_eq!(chains.get(ctx, "key").await?.length, 100);
        Ok(())
    });
}

#[test]
fn panic_in_an_update_leaves_the_table_as_it_was() {
    with_table(open::<Note, _>, async |notes, ctx| {
        let fail = |own: &mut Note| {
            own.version = 7;
            panic!("a bug")
        };
        let update = std::panic::AssertUnwindSafe(|| drop(notes.update(ctx, "key", fail)));
        assert!(std::panic::catch_unwind(update).is_err());

        assert_eq!(notes.get(ctx, "key").await?, Note::default());
        Ok(())
    });
}

#[test]
fn range_has_pages_of_at_least_one_pair() {
    with_table(open::<Note, _>, async |notes, ctx| {
        for key in ["", "a", "ab", "b", "c"] {
            notes.update(ctx, key, |own| *own = note(1, key)).await?;
        }
        let page = async |start: &str, end: Option<&str>, max_bytes| {
            let page = notes.range(ctx, start.as_bytes(), end.map(str::as_bytes), max_bytes);
            let page = page.await.unwrap();
            let texts = page.pairs.into_iter().map(|(_, note)| note.text);
            (Vec::from_iter(texts).join(","), page.next)
        };

        assert_eq!(page("", None, 1000).await, (",a,ab,b,c".into(), None));
        assert_eq!(page("a", Some("b"), 1000).await, ("a,ab".into(), None));
        assert_eq!(page("a", None, 0).await, ("a".into(), Some("ab".into())));
        assert_eq!(page("aa", Some("b"), 0).await, ("ab".into(), None));
        assert_eq!(page("c", Some("a"), 1000).await, (String::new(), None));
        Ok(())
    });
}

/// A handler that acknowledges through a call of its own would otherwise lose its write.
#[test]
fn handler_of_an_older_view_neither_reads_nor_changes_a_table() {
    founded(Abd, 3, async |lab| {
        let late = lab.notes_at(1).await?;
        lab.add(&lab.client(1).await, 4).await?;

        assert_fails(late.put("key", note(1, "late")).await, "has ended the call");
        assert_fails(late.get("key").await, "has ended the call");
        assert_fails(late.all().await, "has ended the call");
        assert_eq!(lab.notes_at(1).await?.all().await?, []);
        Ok(())
    });
}

#[test]
fn handler_without_a_guard_cannot_use_a_table() -> Result<(), Failure> {
    simulate(async {
        let (sender, mut contexts) = mpsc::unbounded_channel();
        let lender = move |_| AcceptorsReplicaServer::new(Lender(sender.clone()));
        let replicas = testing::replicas(1, lender).await?;
        let unguarded = AcceptorsConfiguration::new(replicas.configuration());
        unguarded.prepare(Slot::default()).all().await?;

        let notes: Table<Note> = open(&mut Tables::load(Disk::in_memory())?);
        let update = notes.update(&contexts.try_recv()?, "key", |own| own.version = 1);
        assert_fails(update.await, "is not guarded");
        Ok(())
    })
}
