//! Objects whose state is read when a snapshot is taken.

use std::fmt;
use std::sync::{Arc, Weak};

use super::snapshot::Samples;
use crate::support::Mutex;

/// An object, such as a node or server, that contributes samples to snapshots.
pub(crate) trait Source: Send + Sync {
    /// Adds the current values to `samples`.
    fn sample(&self, samples: &mut Samples);
}

/// The minimum list length at which dropped sources are purged.
const MIN_PURGE_LEN: usize = 16;

/// Weak references to the registered sources.
#[derive(Default)]
pub(super) struct Sources(Mutex<SourceList>);

#[derive(Default)]
struct SourceList {
    sources: Vec<Weak<dyn Source>>,
    /// The list length that triggers the next purge of dropped sources.
    purge_at: usize,
}

impl Sources {
    pub(super) fn add(&self, source: Weak<dyn Source>) {
        let mut list = self.0.lock();
        if list.sources.len() >= list.purge_at {
            list.sources.retain(|source| source.strong_count() > 0);
            list.purge_at = MIN_PURGE_LEN.max(2 * list.sources.len());
        }
        list.sources.push(source);
    }

    pub(super) fn sample(&self, samples: &mut Samples) {
        // This may drop the last reference to a source, so release the lock first.
        let alive: Vec<Arc<dyn Source>> = {
            let list = self.0.lock();
            list.sources.iter().filter_map(Weak::upgrade).collect()
        };
        for source in alive {
            source.sample(samples);
        }
    }
}

impl fmt::Debug for Sources {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sources").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::super::catalogue::SERVER_STREAMS;
    use super::*;

    struct One;

    impl Source for One {
        fn sample(&self, samples: &mut Samples) {
            samples.gauge(&SERVER_STREAMS, Vec::new(), 1);
        }
    }

    #[test]
    fn dropped_sources_are_purged() {
        let sources = Sources::default();
        let live: Arc<dyn Source> = Arc::new(One);
        sources.add(Arc::downgrade(&live));
        for _ in 0..1000 {
            let dropped: Arc<dyn Source> = Arc::new(One);
            sources.add(Arc::downgrade(&dropped));
        }
        assert!(sources.0.lock().sources.len() <= MIN_PURGE_LEN);
        let mut samples = Samples::default();
        sources.sample(&mut samples);
        let families = samples.into_families();
        assert_eq!(families[0].samples[0].value, super::super::Value::Gauge(1));
    }
}
