//! An interceptor that records call latencies.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use hdrhistogram::Histogram;
use tokio::time::Instant;
use tonic::Status;

use crate::client::options::{CallWatch, ClientCall, ClientInterceptor};
use crate::rpc::{AnyMessage, CallOutcome};
use crate::server::handler::{Next, ServerCall, ServerInterceptor};
use crate::util::Mutex;

/// An interceptor that records a latency histogram for each method.
///
/// On a server, it measures from the dispatch of a call to its result. On a client, it measures
/// from the start of a call to its end. Both successful and failed calls are recorded.
///
/// Clones are cheap and share their histograms. The histograms have three significant digits and
/// cover one microsecond to one hour; longer calls are recorded as one hour. Requires the
/// `histogram` feature.
///
/// ```
/// # fn example(router: gorums_runtime::server::Router) -> gorums_runtime::Server {
/// use gorums_runtime::Server;
/// use gorums_runtime::interceptors::Latencies;
///
/// let latencies = Latencies::default();
/// let server = Server::new(router).intercept(latencies.clone());
/// // ... later:
/// for method in latencies.methods() {
///     println!("{method}: {:?}", latencies.quantile(&method, 0.99));
/// }
/// # server
/// # }
/// ```
#[derive(Clone, Default)]
pub struct Latencies(Arc<Mutex<BTreeMap<String, Histogram<u64>>>>);

/// The upper bound of the histograms: one hour.
const MAX_LATENCY_MICROS: u64 = 3_600_000_000;

const SIGNIFICANT_DIGITS: u8 = 3;

impl Latencies {
    /// Returns the names of the recorded methods, such as `register.Register/Read`. On a server,
    /// all unknown methods are recorded as `unknown`.
    pub fn methods(&self) -> Vec<String> {
        self.0.lock().keys().cloned().collect()
    }

    /// Returns the number of completed calls to `method`.
    pub fn count(&self, method: &str) -> u64 {
        self.0.lock().get(method).map_or(0, Histogram::len)
    }

    /// Returns a latency quantile of `method`, or `None` if no calls were recorded.
    ///
    /// `share` ranges from 0 to 1; 0.5 is the median.
    pub fn quantile(&self, method: &str, share: f64) -> Option<Duration> {
        let histograms = self.0.lock();
        let histogram = histograms.get(method)?;
        Some(Duration::from_micros(histogram.value_at_quantile(share)))
    }

    /// Clears all histograms.
    pub fn reset(&self) {
        self.0.lock().clear();
    }

    fn record(&self, method: &str, latency: Duration) {
        let micros = u64::try_from(latency.as_micros()).unwrap_or(MAX_LATENCY_MICROS);

        let mut histograms = self.0.lock();
        if !histograms.contains_key(method) {
            // This only fails for invalid bounds, and these constants are valid.
            let Ok(histogram) =
                Histogram::new_with_bounds(1, MAX_LATENCY_MICROS, SIGNIFICANT_DIGITS)
            else {
                return;
            };
            histograms.insert(method.to_owned(), histogram);
        }

        if let Some(histogram) = histograms.get_mut(method) {
            histogram.saturating_record(micros);
        }
    }
}

impl ServerInterceptor for Latencies {
    fn admit_client(&self, _: &crate::Context) -> Result<(), Status> {
        Ok(())
    }

    async fn intercept(&self, call: ServerCall, next: Next<'_>) -> Result<AnyMessage, Status> {
        let started = Instant::now();
        // Clients choose the names of unknown methods, so using them would make the map unbounded.
        let method = call.method().map_or("unknown", |method| method.full_name());

        let outcome = next.run(call).await;
        self.record(method, started.elapsed());
        outcome
    }
}

impl ClientInterceptor for Latencies {
    fn start(&self, call: &mut ClientCall<'_>) -> Result<Option<Box<dyn CallWatch>>, Status> {
        Ok(Some(Box::new(LatencyRecorder {
            latencies: self.clone(),
            method: call.method().full_name(),
        })))
    }
}

/// Observer that records the latency of a client call when it ends.
struct LatencyRecorder {
    latencies: Latencies,
    method: &'static str,
}

impl CallWatch for LatencyRecorder {
    fn end(&mut self, _: CallOutcome, elapsed: Duration) {
        self.latencies.record(self.method, elapsed);
    }
}

/// Shows the median latency of each method.
impl fmt::Debug for Latencies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let histograms = self.0.lock();
        let medians = histograms.iter().map(|(method, histogram)| {
            let median = Duration::from_micros(histogram.value_at_quantile(0.5));
            (method, median)
        });
        f.debug_map().entries(medians).finish()
    }
}
