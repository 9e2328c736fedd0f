//! Enables the runtime's metrics, in builds with the `metrics` feature.

use gorums_runtime::server::Router;
use gorums_runtime::{ManagerBuilder, Server};

use crate::error::Error;

/// Enables metrics on a client. Fails without the `metrics` feature.
pub(crate) fn client(manager: ManagerBuilder) -> Result<ManagerBuilder, Error> {
    #[cfg(feature = "metrics")]
    return Ok(manager.metrics(&gorums_runtime::metrics::Metrics::new()));
    #[cfg(not(feature = "metrics"))]
    no_metrics(&manager)
}

/// Enables metrics on a server. Fails without the `metrics` feature.
pub(crate) fn server(router: Router) -> Result<Router, Error> {
    #[cfg(feature = "metrics")]
    return Ok(router.metrics(&gorums_runtime::metrics::Metrics::new()));
    #[cfg(not(feature = "metrics"))]
    no_metrics(&router)
}

/// A server's request counter. It counts only with the `metrics` feature.
#[derive(Default)]
pub(crate) struct Requests {
    #[cfg(feature = "metrics")]
    metrics: gorums_runtime::metrics::Metrics,
}

impl Requests {
    /// Whether this build counts requests.
    pub(crate) const COUNTED: bool = cfg!(feature = "metrics");

    /// Attaches the counter to `server`.
    pub(crate) fn of(&self, server: Server) -> Server {
        #[cfg(feature = "metrics")]
        return server.metrics(&self.metrics);
        #[cfg(not(feature = "metrics"))]
        server
    }

    /// Returns the number of requests so far, including those from the same process.
    pub(crate) fn so_far(&self) -> Option<u64> {
        #[cfg(feature = "metrics")]
        {
            use gorums_runtime::metrics::Value;

            let families = self.metrics.snapshot().into_iter();
            let handled = families.filter(|it| it.description.name == "rpc.server.call.duration");
            let durations = handled.flat_map(|it| it.samples).map(|it| it.value);
            let counts = durations.map(|durations| match durations {
                Value::Histogram(durations) => durations.count(),
                _ => 0,
            });
            Some(counts.sum())
        }
        #[cfg(not(feature = "metrics"))]
        None
    }
}

#[cfg(not(feature = "metrics"))]
fn no_metrics<T>(_: &T) -> Result<T, Error> {
    Err(Error::NoMetrics)
}
