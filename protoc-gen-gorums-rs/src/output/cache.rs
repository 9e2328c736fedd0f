//! Keeps formatted code, so that merging units does not format their items again.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Formatted code, keyed by all of its inputs except for the parameters.
#[derive(Debug, Default)]
pub(crate) struct Cache(Mutex<BTreeMap<Arc<str>, Arc<str>>>);

impl Cache {
    pub(crate) fn union<'a>(caches: impl Iterator<Item = &'a Self>) -> Self {
        Self(Mutex::new(
            caches.flat_map(|cache| cache.lock().clone()).collect(),
        ))
    }

    /// Returns the code for `key`, and calls `format` if there is none yet.
    pub(crate) fn get_or_format(
        &self,
        key: String,
        format: impl FnOnce() -> Result<String, syn::Error>,
    ) -> Result<Arc<str>, syn::Error> {
        if let Some(code) = self.lock().get(&*key) {
            return Ok(Arc::clone(code));
        }

        let code: Arc<str> = format()?.into();
        self.lock().insert(key.into(), Arc::clone(&code));
        Ok(code)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Arc<str>, Arc<str>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
