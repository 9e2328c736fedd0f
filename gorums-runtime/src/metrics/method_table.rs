//! A map from method names to their metrics.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use crate::support::Mutex;

/// The size of the lookup cache. Must be a power of two.
const CACHE_SLOTS: usize = 128;

/// The number of slots to probe before falling back to the locked map.
const MAX_PROBES: usize = 8;

/// A map keyed by static method names.
///
/// Most lookups hit a lock-free cache keyed by the address of the name. The compiler may emit
/// several copies of a name, so one method may occupy several slots.
#[derive(Debug)]
pub(super) struct MethodTable<T> {
    slots: [OnceLock<(&'static str, Arc<T>)>; CACHE_SLOTS],
    all: Mutex<BTreeMap<&'static str, Arc<T>>>,
}

impl<T> Default for MethodTable<T> {
    fn default() -> Self {
        Self {
            slots: [const { OnceLock::new() }; CACHE_SLOTS],
            all: Mutex::default(),
        }
    }
}

impl<T: Default> MethodTable<T> {
    /// Calls `f` with the entry for `name`, creating the entry if needed.
    #[inline]
    pub(super) fn with<R>(&self, name: &'static str, f: impl FnOnce(&Arc<T>) -> R) -> R {
        // The upper bits of the product depend on all bits of the address.
        let hash = (name.as_ptr().addr() as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let first = (hash >> (u64::BITS - CACHE_SLOTS.ilog2())) as usize;
        for probe in 0..MAX_PROBES {
            let slot = &self.slots[(first + probe) % CACHE_SLOTS];
            let (key, value) = slot.get_or_init(|| (name, self.get_or_insert(name)));
            if std::ptr::eq(*key, name) {
                return f(value);
            }
        }
        f(&self.get_or_insert(name))
    }

    #[cold]
    fn get_or_insert(&self, name: &'static str) -> Arc<T> {
        Arc::clone(self.all.lock().entry(name).or_default())
    }
}

impl<T> MethodTable<T> {
    /// Returns all entries, sorted by method name.
    pub(super) fn all(&self) -> BTreeMap<&'static str, Arc<T>> {
        self.all.lock().clone()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    #[test]
    fn equal_names_at_different_addresses_share_an_entry() {
        let table = MethodTable::<AtomicUsize>::default();
        let names = (0..400).map(|number| format!("p.S/M{}", number % 200));
        let names: Vec<&'static str> = names.map(|name| &*name.leak()).collect();
        for name in names.iter().chain(&names) {
            table.with(name, |count| count.fetch_add(1, Ordering::Relaxed));
        }
        let all = table.all();
        assert_eq!(all.len(), 200);
        assert!(all.values().all(|count| count.load(Ordering::Relaxed) == 4));
    }
}
