//! Detects and logs handlers that block their thread.

use std::ptr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::observe::telemetry;
use crate::rpc::MethodDescriptor;
use crate::util::WarningLimits;

/// A poll that takes this long is logged, because it starves the other tasks on its thread.
const SLOW_POLL_THRESHOLD: Duration = Duration::from_millis(100);

/// Runs `poll`, and logs `method` if the poll is slow.
pub(crate) fn timed_poll<T>(
    warnings: &WarningLimits,
    method: &MethodDescriptor,
    poll: impl FnOnce() -> T,
) -> T {
    let start = Instant::now();
    let polled = poll();
    report(warnings, method, start.elapsed());
    polled
}

fn report(warnings: &WarningLimits, method: &MethodDescriptor, time: Duration) {
    if time >= SLOW_POLL_THRESHOLD {
        telemetry::blocked(warnings, method, time);
    }
}

/// Detector of slow polls among handlers that one task polls in sequence.
///
/// Many handlers take under a microsecond, so timing each poll is too expensive. The detector times
/// whole batches, and switches to single polls after a slow batch that involved several methods.
#[derive(Debug, Default)]
pub(crate) struct SlowPollDetector {
    since: Option<Instant>,
    polled: Polled,
    measures_each: bool,
    warnings: Arc<WarningLimits>,
}

/// The methods polled in the current batch.
#[derive(Clone, Copy, Debug, Default)]
enum Polled {
    #[default]
    None,
    One(&'static MethodDescriptor),
    Several,
}

impl SlowPollDetector {
    pub(crate) fn new(warnings: &Arc<WarningLimits>) -> Self {
        Self {
            warnings: Arc::clone(warnings),
            ..Self::default()
        }
    }

    pub(crate) fn warnings(&self) -> &Arc<WarningLimits> {
        &self.warnings
    }

    /// Starts timing a batch.
    #[inline]
    pub(crate) fn start(&mut self) {
        self.since = Some(Instant::now());
        self.polled = Polled::None;
    }

    /// Records that a handler of `method` was polled.
    #[inline]
    pub(crate) fn record(&mut self, method: &'static MethodDescriptor) {
        self.polled = match self.polled {
            Polled::None => Polled::One(method),
            Polled::One(other) if ptr::eq(other, method) => return,
            _ => Polled::Several,
        };

        if self.measures_each {
            self.stop();
            self.start();
        }
    }

    /// Ends the batch, and logs its method if the batch was slow.
    #[inline]
    pub(crate) fn stop(&mut self) {
        let time = self
            .since
            .take()
            .map_or(Duration::ZERO, |since| since.elapsed());

        match self.polled {
            Polled::One(method) => report(&self.warnings, method, time),
            Polled::Several => self.measures_each |= time >= SLOW_POLL_THRESHOLD,
            Polled::None => {}
        }
    }
}
