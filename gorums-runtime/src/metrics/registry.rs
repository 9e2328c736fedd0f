//! The metrics registry.

use std::fmt;
use std::sync::Arc;

use super::client::ClientMetrics;
use super::server::ServerMetrics;
use super::snapshot::{Family, Samples};
use super::sources::{Source, Sources};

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
    ///     for sample in &family.samples {
    ///         match &sample.value {
    ///             Value::Counter(n) | Value::Gauge(n) => println!("{} {n}", family.description.name),
    ///             Value::Histogram(it) => println!("{} {} x", family.description.name, it.count()),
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

    pub(super) fn server(&self) -> &ServerMetrics {
        &self.0.server
    }
}

impl fmt::Debug for Metrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Metrics").finish_non_exhaustive()
    }
}
