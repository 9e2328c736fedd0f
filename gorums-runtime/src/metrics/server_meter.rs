//! Recorders for servers. They do nothing when metrics are disabled.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::time::Instant;
use tonic::{Code, Status};

use super::Metrics;
use super::server::{ServerMethodMetrics, UNKNOWN_METHOD};
use super::sources::Source;

/// Recorder for the calls to one server.
#[derive(Clone, Debug, Default)]
pub(crate) struct ServerMeter(Option<Metrics>);

impl ServerMeter {
    pub(crate) fn new(metrics: &Metrics) -> Self {
        Self(Some(metrics.clone()))
    }

    /// Creates a recorder for the named method.
    pub(crate) fn method(&self, name: &'static str) -> HandlerMeter {
        let metrics = self.0.as_ref();
        HandlerMeter {
            method: metrics.map(|metrics| metrics.server().method(name)),
        }
    }

    /// Counts a call to an unknown method.
    pub(crate) fn refuse_unknown(&self) {
        if let Some(metrics) = &self.0 {
            metrics
                .server()
                .method(UNKNOWN_METHOD)
                .refuse(Code::Unimplemented);
        }
    }

    /// Records that the number of queued requests on one stream changed from `before` to `now`.
    #[inline]
    pub(crate) fn note_waiting(&self, before: &mut usize, now: usize) {
        if let Some(metrics) = &self.0
            && *before != now
        {
            let waiting = &metrics.server().waiting;
            // Wrapping addition also handles a decrease.
            waiting.fetch_add(now.wrapping_sub(*before), Ordering::Relaxed);
            *before = now;
        }
    }

    /// Includes `server` in snapshots until it is dropped.
    pub(crate) fn watch(&self, server: &Arc<impl Source + 'static>) {
        if let Some(metrics) = &self.0 {
            metrics.watch(server);
        }
    }
}

/// Recorder for incoming calls to one method.
#[derive(Clone, Debug, Default)]
pub(crate) struct HandlerMeter {
    pub(super) method: Option<Arc<ServerMethodMetrics>>,
}

impl HandlerMeter {
    /// Starts timing a request's wait for dispatch.
    #[inline]
    pub(crate) fn wait(&self) -> WaitTimer {
        WaitTimer(self.method.is_some().then(Instant::now))
    }

    /// Records how long a request waited for dispatch.
    #[inline]
    pub(crate) fn waited(&self, timer: &WaitTimer) {
        if let (Some(method), WaitTimer(Some(since))) = (&self.method, timer) {
            method.waits.record(since.elapsed());
        }
    }

    /// Counts a call that was rejected before it reached a handler.
    #[inline]
    pub(crate) fn refuse(&self, status: &Status) {
        if let Some(method) = &self.method {
            method.refuse(status.code());
        }
    }
}

/// The time at which a request was queued.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct WaitTimer(Option<Instant>);
