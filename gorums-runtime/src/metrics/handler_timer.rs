//! Sampled timing of handlers. It does nothing when metrics are disabled.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::Instant;
use tonic::{Code, Status};

use super::server::ServerMethodMetrics;
use super::server_meter::HandlerMeter;

/// Only one in this many handlers is timed when they complete back to back without yielding.
/// Reading the clock costs as much as the rest of the recording.
const SAMPLING_INTERVAL: u32 = 8;

/// Timer for one handler.
#[derive(Debug, Default)]
pub(crate) struct HandlerTimer {
    running: Option<TimerState>,
}

#[derive(Debug)]
struct TimerState {
    method: Arc<ServerMethodMetrics>,
    /// Whether to time the handler even if it completes without yielding.
    is_timed: bool,
    /// The duration of the last timed handler, which is also recorded for untimed ones.
    last_nanos: AtomicU64,
}

/// The start time of a handler.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Began {
    At(Instant),
    /// The handler is only timed if it yields.
    Untimed,
}

impl HandlerTimer {
    /// Prepares to time the next handler. `burst` is given for calls on a node stream.
    #[inline]
    pub(crate) fn begin(&mut self, meter: &HandlerMeter, burst: Option<&mut HandlerBurst>) {
        match (&mut self.running, &meter.method) {
            (running, None) => *running = None,
            // Calls on a stream reuse one timer and usually have the same method.
            (Some(running), Some(method)) if Arc::ptr_eq(&running.method, method) => {
                running.is_timed = burst.is_none_or(HandlerBurst::next_is_timed);
            }
            (running, Some(method)) => {
                *running = Some(TimerState {
                    method: Arc::clone(method),
                    is_timed: true,
                    last_nanos: AtomicU64::new(0),
                });
            }
        }
    }

    /// Returns the start time for a handler that starts now, or `None` if metrics are disabled.
    #[inline]
    pub(crate) fn began(&self) -> Option<Began> {
        let running = self.running.as_ref()?;
        Some(if running.is_timed {
            Began::At(Instant::now())
        } else {
            Began::Untimed
        })
    }

    /// Records the duration and status code of a finished handler.
    #[inline]
    pub(crate) fn end(&self, began: Began, code: Code) {
        if let Some(running) = &self.running {
            let duration = match began {
                Began::At(began) => {
                    let duration = began.elapsed();
                    let nanoseconds = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
                    running.last_nanos.store(nanoseconds, Ordering::Relaxed);
                    duration
                }
                Began::Untimed => Duration::from_nanos(running.last_nanos.load(Ordering::Relaxed)),
            };
            running.method.record(code, duration);
        }
    }

    /// Counts a call that was rejected before it reached a handler.
    #[inline]
    pub(crate) fn refuse(&self, status: &Status) {
        if let Some(running) = &self.running {
            running.method.refuse(status.code());
        }
    }
}

/// A batch of handlers that run back to back on one stream, without yielding.
#[derive(Debug, Default)]
pub(crate) struct HandlerBurst {
    /// The position in the sampling interval. At 0, the next handler is timed.
    untimed: u32,
}

impl HandlerBurst {
    /// Ends the batch because the stream is about to wait.
    #[inline]
    pub(crate) fn end(&mut self) {
        self.untimed = 0;
    }

    #[inline]
    fn next_is_timed(&mut self) -> bool {
        let is_timed = self.untimed == 0;
        self.untimed = (self.untimed + 1) % SAMPLING_INTERVAL;
        is_timed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_eighth_handler_of_a_batch_is_timed() {
        let mut burst = HandlerBurst::default();
        let mut timed = |handlers: usize| {
            let timed = (0..handlers).filter(|_| burst.next_is_timed()).count();
            burst.end();
            timed
        };
        assert_eq!([1, 1, 8, 9, 24, 25].map(&mut timed), [1, 1, 1, 2, 3, 4]);
    }
}
