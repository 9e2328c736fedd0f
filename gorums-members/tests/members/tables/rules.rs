//! The two rules that the library ships.

use std::fmt::Debug;

use fastrand::Rng;
use gorums_faults::models::registers::Outcome;
use gorums_members::{Merge, Operator, PaxosSlot};

use crate::copies::creation;
use crate::lab::Protocol::CasPaxos;
use crate::lab::{ACCEPT, KEY, Note, PREPARE, assert_fails, founded, note};
use crate::proposer;
use crate::proto::{Ballot, Slot};

fn check_laws<T: Merge<Rule> + Debug, Rule>(draw: fn(&mut Rng) -> T) {
    let merged = |left: &T, right: &T| {
        let mut left = left.clone();
        left.merge_copy(right);
        left
    };

    for seed in 0..5000 {
        let mut rng = Rng::with_seed(seed);
        let [a, b, c] = [(); 3].map(|()| draw(&mut rng));

        assert_eq!(merged(&a, &a), a, "SEED={seed}");
        assert_eq!(merged(&T::default(), &a), a, "SEED={seed}");
        assert_eq!(merged(&a, &b), merged(&b, &a), "SEED={seed}");
        let from_left = merged(&merged(&a, &b), &c);
        assert_eq!(from_left, merged(&a, &merged(&b, &c)), "SEED={seed}");
    }
}

fn draw_text(rng: &mut Rng) -> String {
    (0..rng.usize(..3)).map(|_| rng.char('a'..='b')).collect()
}

fn ballot(round: u64) -> Option<Ballot> {
    (round > 0).then_some(Ballot { round, proposer: 1 })
}

fn slot(promised: u64, accepted: u64, value: u64) -> Slot {
    Slot {
        key: String::new(),
        promised: ballot(promised),
        accepted: ballot(accepted),
        value,
    }
}

#[test]
fn versioned_states_obey_the_laws_despite_ties() {
    check_laws(|rng| Note {
        author: draw_text(rng),
        ..note(rng.u64(..3), &draw_text(rng))
    });
}

#[test]
fn paxos_slots_obey_the_laws_despite_ties() {
    check_laws(|rng| Slot {
        key: draw_text(rng),
        ..slot(rng.u64(..4), rng.u64(..3), rng.u64(..3))
    });
}

#[test]
fn state_wins_against_its_copy_without_a_field() {
    let signed = Note {
        author: "a".to_owned(),
        ..note(1, "text")
    };
    let mut unsigned = note(1, "text");

    unsigned.merge_copy(&signed);
    assert_eq!(unsigned, signed);
}

#[test]
fn slot_takes_a_merged_proposal_below_its_promise_but_accepts_none() {
    let mut merged = slot(5, 1, 10);
    merged.merge_with(&slot(3, 3, 30));
    assert_eq!(merged, slot(5, 3, 30));
    assert!(!merged.has_accepted(&(3, 1)));

    merged.accept(slot(0, 4, 40));
    assert_eq!(merged, slot(5, 3, 30));

    merged.accept(slot(9, 6, 60));
    assert_eq!(merged, slot(6, 6, 60));
    assert!(merged.has_accepted(&(6, 1)));
}

/// Member 2 has promised the winner's ballot, and then gets the loser's proposal from a copy.
#[test]
fn copied_proposal_is_no_vote() {
    founded(CasPaxos, 3, async |lab| {
        let client = lab.client(1).await;
        let loser = lab.history.invoke(9, creation(9));
        let winner = lab.history.invoke(7, creation(7));

        lab.block(&[(3, PREPARE)]);
        let mut losing = proposer::prepare(&client, KEY, 10).await?;
        losing.value = 9;
        lab.block(&[(1, PREPARE)]);
        let mut winning = proposer::prepare(&client, KEY, 20).await?;
        winning.value = 7;

        lab.block(&[(2, ACCEPT), (3, ACCEPT)]);
        assert!(proposer::accept(&client, &losing).await.is_err());
        lab.isolate(&[3]);
        Operator::new(client.clone()).repair(2).await?;
        assert_eq!(lab.value_at(&client, 2).await?, 9);

        assert_fails(proposer::accept(&client, &losing).await, "higher ballot");
        loser.lost();
        lab.isolate(&[1]);
        proposer::accept(&client, &winning).await?;
        winner.returned(Outcome::Swapped(true));
        assert_eq!(lab.read(&client).await?, 7);
        Ok(())
    });
}
