//! Merges the metadata of a call with the headers of its node stream.
//!
//! A merge costs more than the rest of a small call. Consecutive calls often have the same entries,
//! such as a token and a timeout, or at least the same keys. So a stream keeps its latest maps, and
//! changes the values in one that no call uses any more.

use std::collections::VecDeque;
use std::sync::Arc;

use http::{HeaderMap, HeaderValue};
use tonic::metadata::MetadataMap;

use crate::util::{MemoryBudget, Mutex, Purpose, Reservation};
use crate::wire::{RawMetadata, replace_entries};

/// The limit on the entries of a call whose map is kept.
const MAX_ENTRIES_BYTES: usize = 2048;

/// The limit on the maps of one stream.
const MAX_KEPT_BYTES: usize = 512 * 1024;

/// The size of a header map's slot, apart from its text.
const SLOT_BYTES: usize = 112;

/// The merged metadata that one stream keeps.
#[derive(Debug, Default)]
pub(crate) struct MetadataCache(Mutex<KeptMaps>);

#[derive(Debug, Default)]
struct KeptMaps {
    /// Oldest first.
    maps: VecDeque<Arc<MergedMetadata>>,
    bytes: usize,
    /// `None` outside a node stream, where only the latest map is kept.
    reservation: Option<Reservation>,
}

/// A stream's headers, overridden by the entries of a call.
#[derive(Debug)]
pub(crate) struct MergedMetadata {
    /// The call's entries, if the map is kept.
    entries: RawMetadata,
    /// Whether each entry is the only value of its key in `map`.
    is_updatable: bool,
    pub(crate) map: MetadataMap,
}

impl MetadataCache {
    /// Creates a cache that keeps several maps if `memory` has room, and charges them to it.
    pub(crate) fn new(memory: &Arc<MemoryBudget>) -> Self {
        Self(Mutex::new(KeptMaps {
            reservation: Some(Reservation::new(&memory.account(Purpose::Cache), 0)),
            ..KeptMaps::default()
        }))
    }

    /// Merges `entries` with the stream's `headers`, which must be the same in every call.
    pub(super) fn merge(
        &self,
        headers: &MetadataMap,
        entries: &RawMetadata,
    ) -> Arc<MergedMetadata> {
        if entries.len() > MAX_ENTRIES_BYTES {
            return Arc::new(MergedMetadata::new(headers, entries));
        }

        let mut kept = self.0.lock();
        if let Some(latest) = kept.maps.back()
            && latest.entries == *entries
        {
            return Arc::clone(latest);
        }

        let merged = kept
            .update_unused(entries)
            .unwrap_or_else(|| Arc::new(MergedMetadata::kept(headers, entries)));
        kept.push(Arc::clone(&merged));
        merged
    }
}

impl KeptMaps {
    /// Removes the oldest map that no call uses, and returns it if it can take these `entries`.
    fn update_unused(&mut self, entries: &RawMetadata) -> Option<Arc<MergedMetadata>> {
        let is_unused = |map| Arc::strong_count(map) == 1;
        let index = self.maps.iter().position(is_unused)?;
        let mut unused = self.maps.remove(index)?;
        self.bytes -= unused.bytes();

        Arc::get_mut(&mut unused)?.update(entries)?;
        Some(unused)
    }

    /// Adds the `latest` map, and forgets the older ones for which there is no room.
    fn push(&mut self, latest: Arc<MergedMetadata>) {
        let account = self.reservation.as_ref().map(Reservation::budget);
        let max_bytes = account.map_or(0, |account| account.max_bytes().min(MAX_KEPT_BYTES));

        self.bytes += latest.bytes();
        while let Some(oldest) = self.maps.pop_front_if(|_| self.bytes > max_bytes) {
            self.bytes -= oldest.bytes();
        }
        self.maps.push_back(latest);

        if let Some(reservation) = &mut self.reservation {
            reservation.set_coarse(self.bytes);
        }
    }
}

impl MergedMetadata {
    fn new(headers: &MetadataMap, entries: &RawMetadata) -> Self {
        let mut map = headers.clone();
        replace_entries(&mut map, entries.iter());
        Self {
            entries: RawMetadata::default(),
            is_updatable: false,
            map,
        }
    }

    /// Creates a map that later calls can reuse.
    fn kept(headers: &MetadataMap, entries: &RawMetadata) -> Self {
        let map = Self::new(headers, entries).map;
        let is_only_value = |(key, value): (&str, &str)| {
            let values = map.as_ref().get_all(key).iter();
            values.map(HeaderValue::as_bytes).eq([value.as_bytes()])
        };

        Self {
            entries: entries.clone(),
            is_updatable: entries.iter().all(is_only_value),
            map,
        }
    }

    /// Changes the values that differ in `entries`. After a failure, the map must not be used.
    fn update(&mut self, entries: &RawMetadata) -> Option<()> {
        if !self.is_updatable {
            return None;
        }

        let map: &mut HeaderMap = self.map.as_mut();
        self.entries.update(entries, |key, value| {
            let slot = map.get_mut(str::from_utf8(key).ok()?)?;
            *slot = HeaderValue::from_bytes(value).ok()?;
            Some(())
        })
    }

    /// Estimates the map's memory. The text of the stream's headers is shared.
    fn bytes(&self) -> usize {
        let slots = self.map.capacity().max(self.map.len());
        slots * SLOT_BYTES + self.entries.memory() + self.entries.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entries(pairs: &[(&str, &str)]) -> RawMetadata {
        let mut entries = RawMetadata::default();
        for (key, value) in pairs {
            entries.push(key, value);
        }
        entries
    }

    fn headers() -> MetadataMap {
        let mut headers = MetadataMap::new();
        headers.append("a", "first".parse().expect("ASCII"));
        headers.append("a", "second".parse().expect("ASCII"));
        headers.append("b", "stream".parse().expect("ASCII"));
        headers
    }

    /// Returns the maps of calls that run at once, each with an id of its own.
    fn concurrent_calls(cache: &MetadataCache, calls: usize) -> Vec<Arc<MergedMetadata>> {
        let call = |id: usize| cache.merge(&headers(), &entries(&[("id", &id.to_string())]));
        (0..calls).map(call).collect()
    }

    #[test]
    fn no_call_sees_the_entry_of_another() {
        const KEYS: [&str; 5] = ["a", "A", "b", "c", "in valid"];
        const VALUES: [&str; 5] = ["", "x", "y", "stream", "in\nvalid"];

        for seed in 0..300 {
            let mut rng = fastrand::Rng::with_seed(seed);
            let cache = MetadataCache::new(&Arc::default());
            let mut keys = Vec::new();
            let mut running = Vec::new();

            for _ in 0..100 {
                if keys.is_empty() || rng.u8(..5) == 0 {
                    keys = (0..rng.usize(1..4)).map(|_| KEYS[rng.usize(..5)]).collect();
                }
                let pair = |key: &&'static str| (*key, VALUES[rng.usize(..5)]);
                let entries = entries(&keys.iter().map(pair).collect::<Vec<_>>());

                let expected = MergedMetadata::new(&headers(), &entries).map;
                running.push((cache.merge(&headers(), &entries), expected));
                for (merged, expected) in &running {
                    assert_eq!(merged.map.as_ref(), expected.as_ref(), "seed {seed}");
                }
                running.retain(|_| rng.bool());
            }
        }
    }

    #[test]
    fn long_call_does_not_keep_later_calls_from_reusing_a_map() {
        let cache = MetadataCache::new(&Arc::default());
        let _long = cache.merge(&headers(), &entries(&[("id", "long")]));

        let call = |id| Arc::as_ptr(&cache.merge(&headers(), &entries(&[("id", id)])));
        let first = call("1");
        assert_eq!([call("2"), call("3")], [first, first]);
        assert_eq!(cache.0.lock().maps.len(), 2);
    }

    #[test]
    fn kept_maps_are_bounded_for_each_stream_and_for_all_together() {
        const MIB: usize = 1 << 20;
        let memory = Arc::new(MemoryBudget::new(128 * MIB));
        let requests = memory.account(Purpose::Requests);
        let room_before = requests.max_bytes();

        let caches = [(); 20].map(|()| MetadataCache::new(&memory));
        for cache in &caches {
            drop(concurrent_calls(cache, 2000));
        }

        let sizes = caches.each_ref().map(|cache| cache.0.lock().bytes);
        assert!((MAX_KEPT_BYTES / 2..=MAX_KEPT_BYTES).contains(&sizes[0]));
        assert!(sizes.iter().sum::<usize>() < 4 * MIB, "{sizes:?}");
        assert!(requests.max_bytes() < room_before - MIB);

        drop(caches);
        assert_eq!(requests.max_bytes(), room_before);
    }
}
