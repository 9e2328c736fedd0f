//! Infers from other operations whether lost register operations took effect.

use std::collections::{BTreeMap, HashMap};
use std::hash::Hash;

use super::{Operation, Outcome};
use crate::history::{self, History, Returned};

type Entry<K, V> = history::Entry<Operation<K, V>, Outcome<V>>;

/// Returns an equivalent history with fewer lost operations.
///
/// If a lost operation is the only writer of an observed value, it took effect before the observer
/// returned. If its value cannot have been observed, it is removed.
pub(super) fn settle<K: Clone + Ord, V: Clone + Eq + Hash>(
    history: History<Operation<K, V>, Outcome<V>>,
    initial: &V,
) -> History<Operation<K, V>, Outcome<V>> {
    let mut entries = history.entries().to_vec();
    // A settled compare-and-swap has itself observed a value, so repeat until nothing changes.
    loop {
        let seen = Observations::of(&entries, initial);
        let settled: Vec<_> = entries.iter().map(|entry| seen.settle(entry)).collect();
        if settled.iter().all(Option::is_none) {
            let kept = entries.iter().filter(|entry| seen.is_needed(entry));
            return kept.cloned().collect();
        }

        for (entry, returned) in entries.iter_mut().zip(settled) {
            if returned.is_some() {
                entry.returned = returned;
            }
        }
    }
}

/// The values that clients observed.
struct Observations<'a, K, V> {
    registers: BTreeMap<&'a K, Register<'a, V>>,
}

struct Register<'a, V> {
    values: HashMap<&'a V, Value>,
    /// Whether a compare-and-swap failed. It may have observed any value except the expected one.
    has_failed_swap: bool,
}

#[derive(Default)]
struct Value {
    /// The number of operations that may have written the value.
    writes: usize,
    /// The earliest return of an operation that observed the value.
    first_observed: Option<u64>,
    /// Whether a lost compare-and-swap may have observed the value.
    maybe_observed: bool,
}

impl<'a, K: Ord, V: Clone + Eq + Hash> Observations<'a, K, V> {
    fn of(entries: &'a [Entry<K, V>], initial: &'a V) -> Self {
        let mut registers = BTreeMap::new();
        for entry in entries {
            let operation = &entry.operation;
            let register = registers
                .entry(operation.key())
                .or_insert_with(|| Register::new(initial));

            if let Some((value, _)) = operation.effect() {
                register.value(value).writes += 1;
            }
            match (operation, &entry.returned) {
                (Operation::CompareAndSwap { expected, .. }, None) => {
                    register.value(expected).maybe_observed = true;
                }
                (_, None) => {}
                (operation, Some(returned)) => register.observe(operation, returned),
            }
        }
        Self { registers }
    }

    /// Infers the return of a lost operation that must have taken effect.
    fn settle(&self, entry: &Entry<K, V>) -> Option<Returned<Outcome<V>>> {
        if entry.returned.is_some() {
            return None;
        }

        let (written, outcome) = entry.operation.effect()?;
        let value = &self.registers[entry.operation.key()].values[written];
        // A value seen before it was written is a violation, which the checker reports.
        let at = value.first_observed.filter(|at| *at > entry.invoked)?;
        (value.writes == 1).then_some(Returned { at, outcome })
    }

    /// Returns whether the operation returned or may explain another outcome.
    fn is_needed(&self, entry: &Entry<K, V>) -> bool {
        if entry.returned.is_some() {
            return true;
        }
        let Some((written, _)) = entry.operation.effect() else {
            return false;
        };

        let register = &self.registers[entry.operation.key()];
        let value = &register.values[written];
        register.has_failed_swap || value.first_observed.is_some() || value.maybe_observed
    }
}

impl<'a, V: Clone + Eq + Hash> Register<'a, V> {
    fn new(initial: &'a V) -> Self {
        let written = Value {
            writes: 1,
            ..Value::default()
        };
        Self {
            values: HashMap::from([(initial, written)]),
            has_failed_swap: false,
        }
    }

    fn value(&mut self, value: &'a V) -> &mut Value {
        self.values.entry(value).or_default()
    }

    fn observe<K>(&mut self, operation: &'a Operation<K, V>, returned: &'a Returned<Outcome<V>>) {
        let seen = match (operation, &returned.outcome) {
            (_, Outcome::Read(value)) => value,
            (Operation::CompareAndSwap { expected, .. }, Outcome::Swapped(true)) => expected,
            (_, Outcome::Swapped(false)) => {
                self.has_failed_swap = true;
                return;
            }
            _ => return,
        };

        let value = self.value(seen);
        if value.first_observed.is_none_or(|first| returned.at < first) {
            value.first_observed = Some(returned.at);
        }
    }
}
