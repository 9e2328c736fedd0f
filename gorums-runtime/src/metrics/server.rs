//! Storage for server-side metrics.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tonic::Code;

use super::catalogue::{CODE, ERROR, METHOD, SERVER_CALLS, SERVER_WAITING, SERVER_WAITS, SYSTEM};
use super::codes::ByCode;
use super::failures::{code_name, is_error_of_server};
use super::histogram::Histogram;
use super::method_table::MethodTable;
use super::snapshot::Samples;

/// The label for all unknown methods. Clients choose those names, so using them as labels would
/// allow unbounded cardinality.
pub(super) const UNKNOWN_METHOD: &str = "_OTHER";

/// Metrics for incoming calls.
#[derive(Debug, Default)]
pub(super) struct ServerMetrics {
    methods: MethodTable<ServerMethodMetrics>,
    pub(super) waiting: AtomicUsize,
}

/// Metrics for incoming calls to one method.
#[derive(Debug, Default)]
pub(super) struct ServerMethodMetrics {
    /// Handler durations by status code, allocated on first use.
    durations: ByCode<OnceLock<Box<Histogram>>>,
    pub(super) waits: Histogram,
}

impl ServerMetrics {
    pub(super) fn method(&self, name: &'static str) -> Arc<ServerMethodMetrics> {
        self.methods.with(name, Arc::clone)
    }

    pub(super) fn sample(&self, samples: &mut Samples) {
        let methods = self.methods.all();
        if !methods.is_empty() {
            let waiting = self.waiting.load(Ordering::Relaxed);
            samples.gauge(&SERVER_WAITING, Vec::new(), waiting);
        }
        for (method, series) in methods {
            series.sample(method, samples);
        }
    }
}

impl ServerMethodMetrics {
    /// Records the status code and duration of a finished handler.
    #[inline]
    pub(super) fn record(&self, code: Code, duration: Duration) {
        let durations = self.durations.of(code);
        durations.get_or_init(Box::default).record(duration);
    }

    /// Counts a call that was rejected before it reached a handler.
    pub(super) fn refuse(&self, code: Code) {
        self.record(code, Duration::ZERO);
    }

    fn sample(&self, method: &str, samples: &mut Samples) {
        let labels = || vec![(METHOD, method.to_owned())];
        let waits = self.waits.read();
        if waits.count() > 0 {
            samples.histogram(&SERVER_WAITS, labels(), waits);
        }
        for (code, durations) in self.durations.iter() {
            if let Some(durations) = durations.get() {
                let name = code_name(code);
                let mut labels = vec![
                    (SYSTEM, "grpc".to_owned()),
                    (METHOD, method.to_owned()),
                    (CODE, name.to_owned()),
                ];
                if is_error_of_server(code) {
                    labels.push((ERROR, name.to_owned()));
                }
                samples.histogram(&SERVER_CALLS, labels, durations.read());
            }
        }
    }
}
