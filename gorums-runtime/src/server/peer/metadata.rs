//! Merges the metadata of a call with the headers of its node stream.

use std::sync::Arc;

use tonic::metadata::MetadataMap;

use crate::util::Mutex;
use crate::wire::{RawMetadata, replace_entries};

/// Larger metadata is not cached, because no memory budget covers the cache.
const MAX_CACHED_BYTES: usize = 2048;

/// The last merged metadata of one stream. A merge costs more than the rest of a small call, and
/// consecutive calls often have the same entries, such as a token and a timeout.
#[derive(Debug, Default)]
pub(super) struct MetadataCache(Mutex<Option<Arc<MergedMetadata>>>);

/// A stream's headers, overridden by the entries of a call.
#[derive(Debug)]
pub(crate) struct MergedMetadata {
    /// The call's entries, if they are small enough for the cache.
    key: Option<RawMetadata>,
    pub(crate) map: MetadataMap,
}

impl MetadataCache {
    /// Merges `entries` with the stream's `headers`, which must be the same in every call.
    pub(super) fn merge(
        &self,
        headers: &MetadataMap,
        entries: &RawMetadata,
    ) -> Arc<MergedMetadata> {
        if let Some(last) = &*self.0.lock()
            && last.key.as_ref() == Some(entries)
        {
            return Arc::clone(last);
        }

        let mut map = headers.clone();
        replace_entries(&mut map, entries.iter());

        let key = (entries.len() <= MAX_CACHED_BYTES).then(|| entries.iter().to_entries());
        let merged = Arc::new(MergedMetadata { key, map });
        if merged.key.is_some() {
            *self.0.lock() = Some(Arc::clone(&merged));
        }
        merged
    }
}
