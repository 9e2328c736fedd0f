//! The metrics registry, and the sources that it samples for a snapshot.

use std::fmt;
use std::sync::{Arc, Weak};

use super::nodes::NodeTable;
use super::series::{ClientMetrics, ServerMetrics};
use super::snapshot::{Family, Samples};
use crate::util::Mutex;

/// A registry that collects the metrics of managers and servers.
///
/// See the [module documentation](crate::metrics) for the list of metrics.
///
/// Clones are cheap and share the same registry, which lives until the last clone is dropped.
#[derive(Clone, Default)]
pub struct Metrics(Arc<Registry>);

#[derive(Default)]
struct Registry {
    client: ClientMetrics,
    nodes: Arc<NodeTable>,
    server: ServerMetrics,
    /// The live nodes and servers.
    sources: Sources,
}

impl Metrics {
    /// Creates an empty registry.
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the current values of all metrics, in the order of the table in the module
    /// documentation. Metrics without samples are omitted.
    ///
    /// ```
    /// use gorums_runtime::metrics::{Metrics, Value};
    ///
    /// # let metrics = Metrics::new();
    /// for family in metrics.snapshot() {
    ///     let name = family.description.name;
    ///     for sample in &family.samples {
    ///         match &sample.value {
    ///             Value::Counter(value) | Value::Gauge(value) => println!("{name} {value}"),
    ///             Value::Histogram(buckets) => println!("{name} {} x", buckets.count()),
    ///             _ => {}
    ///         }
    ///     }
    /// }
    /// ```
    pub fn snapshot(&self) -> Vec<Family> {
        let mut samples = Samples::default();
        self.0.client.sample(&mut samples);
        self.0.server.sample(&mut samples);
        self.0.sources.sample(&mut samples);
        // Last, because the sources list the nodes.
        self.0.nodes.sample(&mut samples);
        samples.into_families()
    }

    /// Includes `source` in snapshots until it is dropped.
    pub(super) fn watch(&self, source: &Arc<impl Source + 'static>) {
        let source = Arc::downgrade(source);
        self.0.sources.add(source);
    }

    pub(super) fn client(&self) -> &ClientMetrics {
        &self.0.client
    }

    pub(super) fn nodes(&self) -> &Arc<NodeTable> {
        &self.0.nodes
    }

    pub(super) fn server(&self) -> &ServerMetrics {
        &self.0.server
    }
}

impl fmt::Debug for Metrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Metrics").finish_non_exhaustive()
    }
}

/// An object, such as a node or server, that contributes samples to snapshots.
pub(crate) trait Source: Send + Sync {
    /// Adds the current values to `samples`.
    fn sample(&self, samples: &mut Samples);
}

/// The minimum list length at which dropped sources are purged.
const MIN_PURGE_LEN: usize = 16;

/// Weak references to the registered sources.
#[derive(Default)]
struct Sources(Mutex<SourceList>);

#[derive(Default)]
struct SourceList {
    sources: Vec<Weak<dyn Source>>,
    /// The list length that triggers the next purge of dropped sources.
    purge_at: usize,
}

impl Sources {
    fn add(&self, source: Weak<dyn Source>) {
        let mut list = self.0.lock();
        if list.sources.len() >= list.purge_at {
            list.sources.retain(|source| source.strong_count() > 0);
            // Waiting for the list to double keeps the average cost of an addition constant.
            list.purge_at = MIN_PURGE_LEN.max(2 * list.sources.len());
        }
        list.sources.push(source);
    }

    fn sample(&self, samples: &mut Samples) {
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
    use super::*;
    use crate::observe::metrics::descriptors::SERVER_STREAMS;
    use crate::observe::metrics::snapshot::Value;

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
        assert_eq!(families[0].samples[0].value, Value::Gauge(1));
    }
}
