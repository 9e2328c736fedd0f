//! A map whose keys are call ids.

use std::collections::HashMap;

use crate::wire::{CallId, HashCallId};

/// The bounds on the number of slots. Both are powers of two.
const MIN_SLOTS: usize = 8;
const MAX_SLOTS: usize = 1024;

/// The slots double when the overflow holds more than one value for this many slots.
const SLOTS_PER_OVERFLOW_VALUE: usize = 16;

/// A map from locally assigned call ids to values.
///
/// The calls in flight have nearly consecutive ids, so the low bits of an id select a slot that is
/// usually free. That takes a third of the instructions of a hash map, which holds the remaining
/// values.
#[derive(Debug)]
pub(super) struct CallMap<T> {
    slots: Vec<Option<(CallId, T)>>,
    overflow: HashMap<CallId, T, HashCallId>,
}

impl<T> CallMap<T> {
    pub(super) fn new() -> Self {
        Self {
            slots: Vec::new(),
            overflow: HashMap::default(),
        }
    }

    /// Returns the index of the slot for `call_id`. It is out of bounds while there are no slots.
    #[inline]
    fn index(&self, call_id: CallId) -> usize {
        call_id.get() as usize & self.slots.len().wrapping_sub(1)
    }

    /// Adds a value. The map must not contain `call_id`.
    #[inline]
    pub(super) fn insert(&mut self, call_id: CallId, value: T) {
        debug_assert!(!self.contains(call_id), "call ids are never reused");

        let index = self.index(call_id);
        match self.slots.get_mut(index) {
            Some(slot @ None) => *slot = Some((call_id, value)),
            _ => self.insert_overflow(call_id, value),
        }
    }

    /// Adds a value whose slot is taken, and doubles the slots if that happens often.
    #[inline(never)]
    fn insert_overflow(&mut self, call_id: CallId, value: T) {
        self.overflow.insert(call_id, value);

        let slots = self.slots.len();
        if slots < MAX_SLOTS && self.overflow.len() > slots / SLOTS_PER_OVERFLOW_VALUE {
            self.resize((2 * slots).max(MIN_SLOTS));
        }
    }

    /// Distributes all values over a new number of `slots`.
    fn resize(&mut self, slots: usize) {
        let old = std::mem::replace(self, Self::new());
        self.slots.resize_with(slots, || None);

        for (call_id, value) in old.slots.into_iter().flatten().chain(old.overflow) {
            let index = self.index(call_id);
            let displaced = self.slots[index].replace((call_id, value));
            if let Some((call_id, value)) = displaced {
                self.overflow.insert(call_id, value);
            }
        }
    }

    #[inline]
    pub(super) fn get(&self, call_id: CallId) -> Option<&T> {
        match self.slots.get(self.index(call_id)) {
            Some(Some((key, value))) if *key == call_id => Some(value),
            _ => self.overflow.get(&call_id),
        }
    }

    #[inline]
    pub(super) fn get_mut(&mut self, call_id: CallId) -> Option<&mut T> {
        let index = self.index(call_id);
        match self.slots.get_mut(index) {
            Some(Some((key, value))) if *key == call_id => Some(value),
            _ => self.overflow.get_mut(&call_id),
        }
    }

    pub(super) fn contains(&self, call_id: CallId) -> bool {
        self.get(call_id).is_some()
    }

    #[inline]
    pub(super) fn remove(&mut self, call_id: CallId) -> Option<T> {
        let index = self.index(call_id);
        let slot = self.slots.get_mut(index)?;
        match slot.take_if(|(key, _)| *key == call_id) {
            Some((_, value)) => Some(value),
            None => self.remove_overflow(call_id),
        }
    }

    #[inline(never)]
    fn remove_overflow(&mut self, call_id: CallId) -> Option<T> {
        let value = self.overflow.remove(&call_id)?;
        if self.overflow.is_empty() {
            // Frees the memory of a burst.
            self.overflow.shrink_to(MAX_SLOTS);
        }
        Some(value)
    }

    /// Removes and returns the entries whose values are `selected`.
    pub(super) fn remove_if(&mut self, selected: impl Fn(&T) -> bool) -> Vec<(CallId, T)> {
        let in_slots = self
            .slots
            .iter_mut()
            .filter_map(|slot| slot.take_if(|(_, value)| selected(value)));
        let in_overflow = self.overflow.extract_if(|_, value| selected(value));
        let removed = in_slots.chain(in_overflow).collect();

        if self.iter().next().is_none() {
            *self = Self::new();
        }
        removed
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (CallId, &T)> {
        let slots = self.slots.iter().flatten().map(|(key, value)| (key, value));
        slots
            .chain(&self.overflow)
            .map(|(key, value)| (*key, value))
    }

    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        let slots = self.slots.iter_mut().flatten().map(|(_, value)| value);
        slots.chain(self.overflow.values_mut())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn call_map_behaves_like_a_btree_map() {
        for seed in 0..40 {
            let mut rng = fastrand::Rng::with_seed(seed);
            let mut map = CallMap::new();
            let mut model = BTreeMap::new();
            // A stride that is a power of two makes the ids collide.
            let stride = 1 << rng.u64(..12);
            let insertions = rng.u32(30..90);

            for step in 1..4000 {
                let earlier = CallId::call(stride * (step - rng.u64(..step.min(200))));
                match rng.u32(..100) {
                    choice if choice < insertions => {
                        let call_id = CallId::call(stride * step);
                        map.insert(call_id, step);
                        model.insert(call_id, step);
                    }
                    99 if rng.u8(..8) == 0 => {
                        let divisor = rng.u64(1..4);
                        let removed = map.remove_if(|value| value % divisor == 0);
                        let (expected, kept) =
                            model.iter().partition(|&(_, value)| value % divisor == 0);
                        assert_eq!(BTreeMap::from_iter(removed), expected, "seed {seed}");
                        model = kept;
                    }
                    _ => assert_eq!(map.remove(earlier), model.remove(&earlier), "seed {seed}"),
                }

                assert_eq!(map.get(earlier), model.get(&earlier), "seed {seed}");
                assert_eq!(map.get_mut(earlier), model.get_mut(&earlier), "seed {seed}");
            }

            let entries = map.iter().map(|(call_id, value)| (call_id, *value));
            assert_eq!(BTreeMap::from_iter(entries), model, "seed {seed}");
            assert_eq!(map.values_mut().count(), model.len(), "seed {seed}");
            assert!(map.slots.len() <= MAX_SLOTS, "seed {seed}");
        }
    }

    #[test]
    fn consecutive_calls_need_no_overflow() {
        let mut map = CallMap::new();
        for index in 0..10_000 {
            map.insert(CallId::call(index + 100), ());
            map.remove(CallId::call(index));
        }
        assert_eq!((map.slots.len(), map.overflow.len()), (128, 0));
    }
}
