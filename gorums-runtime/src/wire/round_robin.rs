//! The order in which the reply streams of a node stream send.
//!
//! Each call has a place in a ring, which yields one *quantum* of bytes per cycle. If each call
//! used its own quanta, all calls of a burst would end last, and miss their timeouts together. So
//! the *finished* calls, whose ends are buffered, give their quanta to the one among them that
//! would end first. Among calls of one size, that is the oldest.
//!
//! ```text
//! places:  a b c X  a b c X  a b c X     a, b and c are finished, and need three quanta each
//! quanta:  a a a X  b b b X  c c c X     X is an endless download
//! ```
//!
//! A call that ends early keeps its place until it has repaid the quanta. No call therefore ends in
//! a later cycle than with its own quanta, and the unfinished calls keep exactly their bandwidth.
//! Only the cancellation of a finished call ends the repayments early.

use std::collections::{BTreeSet, VecDeque};

use super::ids::CallId;

/// The ring of the calls with waiting replies.
#[derive(Debug, Default)]
pub(super) struct RoundRobin {
    places: VecDeque<Place>,
    /// The cycle of the latest quantum.
    cycle: u64,
    /// The finished calls that have not ended, by their last cycles.
    finished: BTreeSet<(u64, Option<CallId>)>,
}

#[derive(Debug)]
struct Place {
    call_id: Option<CallId>,
    next_cycle: u64,
    /// For a finished call, the cycle in which it would end with its own quanta.
    last_cycle: Option<u64>,
    /// Whether the call has sent everything, and only repays quanta.
    has_ended: bool,
}

impl Place {
    fn is_needed(&self) -> bool {
        !self.has_ended || self.last_cycle.is_some_and(|last| self.next_cycle <= last)
    }
}

impl RoundRobin {
    /// Returns the number of quanta in a cycle.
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

    /// Records that a call will end after this many `quanta`.
    pub(super) fn finish(&mut self, call_id: Option<CallId>, quanta: usize) {
        let Some(index) = self.position(call_id) else {
            return;
        };

        let place = &mut self.places[index];
        if place.last_cycle.is_none() {
            let last_cycle = place.next_cycle + quanta as u64 - 1;
            place.last_cycle = Some(last_cycle);
            self.finished.insert((last_cycle, call_id));
        }
    }

    /// Returns the call that has the next quantum.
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
            // The ended calls may owe their quanta to this one. Their places would otherwise pile
            // up.
            self.places.retain(|place| !place.has_ended);
        }
    }

    fn position(&self, call_id: Option<CallId>) -> Option<usize> {
        // The call has usually just been added, or had its quantum.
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
    fn end_cycles(seed: u64, pools_quanta: bool) -> BTreeMap<Option<CallId>, u64> {
        let mut rng = fastrand::Rng::with_seed(seed);
        let mut order = RoundRobin::default();
        let mut needed_quanta = BTreeMap::new();
        let mut end_cycles = BTreeMap::new();

        for step in 1..3000 {
            if step < 300 && rng.u8(..6) == 0 {
                let call_id = Some(CallId::call(step));
                let needed = 1 << rng.u8(..6);
                let is_finished = rng.u8(..4) > 0;
                needed_quanta.insert(call_id, needed);
                order.add(call_id);
                if is_finished && pools_quanta {
                    order.finish(call_id, needed);
                }
            }

            if let Some(call_id) = order.next() {
                let needed = needed_quanta.get_mut(&call_id).expect("a known call");
                *needed -= 1;
                if *needed == 0 {
                    order.end(call_id);
                    end_cycles.insert(call_id, order.cycle);
                }
            }
        }

        assert_eq!((order.len(), order.finished.len()), (0, 0), "seed {seed}");
        end_cycles
    }

    #[test]
    fn some_calls_end_sooner_than_with_their_own_quanta_and_none_later() {
        for seed in 0..200 {
            let with_own_quanta = end_cycles(seed, false);
            let with_pooled_quanta = end_cycles(seed, true);

            assert_ne!(with_pooled_quanta, with_own_quanta, "seed {seed}");
            for (call_id, cycle) in with_own_quanta {
                assert!(with_pooled_quanta[&call_id] <= cycle, "seed {seed}");
            }
        }
    }

    #[test]
    fn cancelled_calls_leave_no_place_behind() {
        let mut order = RoundRobin::default();
        let [first, second] = [1, 2].map(|number| Some(CallId::call(number)));
        for call_id in [first, second] {
            order.add(call_id);
            order.finish(call_id, 2);
        }

        assert_eq!([order.next(), order.next()], [Some(first); 2]);
        order.end(first);
        assert_eq!(order.len(), 2);

        order.cancel(second);
        assert_eq!(order.next(), None);
    }
}
