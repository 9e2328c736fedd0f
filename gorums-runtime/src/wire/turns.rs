//! The order in which the reply streams of a node stream take turns.
//!
//! Each call has a place in a ring, which yields one turn per cycle. If each call used its own
//! turns, all calls of a burst would end last, and miss their timeouts together. So the *finished*
//! calls, whose ends are buffered, give their turns to the one among them that would end first.
//! Among calls of one size, that is the oldest.
//!
//! ```text
//! places:  a b c X  a b c X  a b c X     a, b and c are finished, and need three turns each
//! turns:   a a a X  b b b X  c c c X     X is an endless download
//! ```
//!
//! A call that ends early keeps its place until it has repaid the turns. No call therefore ends in
//! a later cycle than with its own turns, and the unfinished calls keep exactly their share. Only
//! the cancellation of a finished call ends the repayments early.

use std::collections::{BTreeSet, VecDeque};

use super::ids::CallId;

/// The ring of the calls with waiting replies.
#[derive(Debug, Default)]
pub(super) struct Turns {
    places: VecDeque<Place>,
    /// The cycle of the latest turn.
    cycle: u64,
    /// The finished calls that have not ended, by their last cycles.
    finished: BTreeSet<(u64, Option<CallId>)>,
}

#[derive(Debug)]
struct Place {
    call_id: Option<CallId>,
    next_cycle: u64,
    /// For a finished call, the cycle in which it would end with its own turns.
    last_cycle: Option<u64>,
    /// Whether the call has sent everything, and only repays turns.
    has_ended: bool,
}

impl Place {
    fn is_needed(&self) -> bool {
        !self.has_ended || self.last_cycle.is_some_and(|last| self.next_cycle <= last)
    }
}

impl Turns {
    /// Returns the number of turns in a cycle.
    pub(super) fn len(&self) -> usize {
        self.places.len()
    }

    pub(super) fn add(&mut self, call_id: Option<CallId>) {
        self.places.push_back(Place {
            call_id,
            next_cycle: self.cycle + 1,
            last_cycle: None,
            has_ended: false,
        });
    }

    /// Records that a call will end after this many `turns`.
    pub(super) fn finish(&mut self, call_id: Option<CallId>, turns: usize) {
        let Some(index) = self.position(call_id) else {
            return;
        };

        let place = &mut self.places[index];
        if place.last_cycle.is_none() {
            let last_cycle = place.next_cycle + turns as u64 - 1;
            place.last_cycle = Some(last_cycle);
            self.finished.insert((last_cycle, call_id));
        }
    }

    /// Returns the call that has the next turn.
    pub(super) fn next(&mut self) -> Option<Option<CallId>> {
        let mut place = self.places.pop_front()?;
        let recipient = match (place.last_cycle, self.finished.first()) {
            (Some(_), Some(&(_, first_to_end))) => first_to_end,
            _ => place.call_id,
        };

        self.cycle = place.next_cycle;
        place.next_cycle += 1;
        if place.is_needed() {
            self.places.push_back(place);
        }
        Some(recipient)
    }

    /// Records that a call has no waiting replies left. Returns whether it was finished.
    pub(super) fn end(&mut self, call_id: Option<CallId>) -> bool {
        let Some(index) = self.position(call_id) else {
            return false;
        };

        let place = &mut self.places[index];
        let last_cycle = place.last_cycle;
        place.has_ended = true;
        if !place.is_needed() {
            self.places.remove(index);
        }

        let Some(last_cycle) = last_cycle else {
            return false;
        };
        self.finished.remove(&(last_cycle, call_id));
        true
    }

    /// Removes a call whose waiting replies were dropped.
    pub(super) fn cancel(&mut self, call_id: Option<CallId>) {
        let was_finished = self.end(call_id);
        if was_finished {
            // The ended calls may owe their turns to this one. Their places would otherwise pile
            // up.
            self.places.retain(|place| !place.has_ended);
        }
    }

    fn position(&self, call_id: Option<CallId>) -> Option<usize> {
        // The call has usually just been added, or had its turn.
        self.places
            .iter()
            .rposition(|place| place.call_id == call_id && !place.has_ended)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// Runs calls that arrive at random, and returns the cycle in which each ends.
    fn end_cycles(seed: u64, shares_turns: bool) -> BTreeMap<Option<CallId>, u64> {
        let mut rng = fastrand::Rng::with_seed(seed);
        let mut turns = Turns::default();
        let mut needed_turns = BTreeMap::new();
        let mut end_cycles = BTreeMap::new();

        for step in 1..3000 {
            if step < 300 && rng.u8(..6) == 0 {
                let call_id = Some(CallId::call(step));
                let needed = 1 << rng.u8(..6);
                let is_finished = rng.u8(..4) > 0;
                needed_turns.insert(call_id, needed);
                turns.add(call_id);
                if is_finished && shares_turns {
                    turns.finish(call_id, needed);
                }
            }

            if let Some(call_id) = turns.next() {
                let needed = needed_turns.get_mut(&call_id).expect("a known call");
                *needed -= 1;
                if *needed == 0 {
                    turns.end(call_id);
                    end_cycles.insert(call_id, turns.cycle);
                }
            }
        }

        assert_eq!((turns.len(), turns.finished.len()), (0, 0), "seed {seed}");
        end_cycles
    }

    #[test]
    fn some_calls_end_sooner_than_with_their_own_turns_and_none_later() {
        for seed in 0..200 {
            let with_own_turns = end_cycles(seed, false);
            let with_shared_turns = end_cycles(seed, true);

            assert_ne!(with_shared_turns, with_own_turns, "seed {seed}");
            for (call_id, cycle) in with_own_turns {
                assert!(with_shared_turns[&call_id] <= cycle, "seed {seed}");
            }
        }
    }

    #[test]
    fn cancelled_calls_leave_no_place_behind() {
        let mut turns = Turns::default();
        let [first, second] = [1, 2].map(|number| Some(CallId::call(number)));
        for call_id in [first, second] {
            turns.add(call_id);
            turns.finish(call_id, 2);
        }

        assert_eq!([turns.next(), turns.next()], [Some(first); 2]);
        turns.end(first);
        assert_eq!(turns.len(), 2);

        turns.cancel(second);
        assert_eq!(turns.next(), None);
    }
}
