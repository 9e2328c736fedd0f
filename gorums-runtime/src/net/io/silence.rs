//! Detects a silent server without pings.
//!
//! gRPC servers disconnect clients that send many pings. An empty SETTINGS frame changes nothing,
//! but every HTTP/2 server must acknowledge it (RFC 9113, section 6.5.3), however busy its handlers
//! are.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::time::Instant;

use super::transfers::TransferWatch;
use crate::rpc::{Deadline, DeadlineTimer};
use crate::util::Flag;

/// The number of silent intervals after which the other end counts as gone.
pub(crate) const MAX_SILENT_INTERVALS: u32 = 3;

/// A timer that expires after three silent intervals.
#[derive(Debug)]
pub(crate) struct SilenceTimer {
    interval: Duration,
    sleep: DeadlineTimer,
    /// The last receive time, saved when the final interval began.
    overdue: Option<Instant>,
}

impl SilenceTimer {
    pub(crate) fn new(interval: Duration) -> Self {
        Self {
            interval,
            sleep: Deadline::after(Some(interval * (MAX_SILENT_INTERVALS - 1))).timer(),
            overdue: None,
        }
    }

    pub(crate) fn interval(&self) -> Duration {
        self.interval
    }

    /// Returns how long the other end may be silent.
    pub(crate) fn timeout(&self) -> Duration {
        self.interval * MAX_SILENT_INTERVALS
    }

    /// Completes once the timeout has passed since `last`, the last receive time.
    pub(crate) fn poll(&mut self, last: Instant, cx: &mut Context<'_>) -> Poll<()> {
        loop {
            ready!(Pin::new(&mut self.sleep).poll(cx));

            let now = Instant::now();
            let overdue = last + self.interval * (MAX_SILENT_INTERVALS - 1);
            if now < overdue {
                self.sleep = Deadline::at(overdue).timer();
            } else if self.overdue == Some(last) {
                return Poll::Ready(());
            } else {
                // The process may have been suspended while data arrived. Wait one more full
                // interval so that it can read that data.
                self.overdue = Some(last);
                self.sleep = Deadline::at(now + self.interval).timer();
            }
        }
    }
}

/// A liveness check that sends an empty SETTINGS frame after two silent intervals, and fails the
/// connection after the third.
pub(crate) struct Probe {
    timer: SilenceTimer,
    last_progress: Instant,
    has_failed: Arc<Flag>,
    /// `None` if the check always runs.
    pub(crate) transfers: Option<Box<TransferWatch>>,
}

impl Probe {
    pub(crate) fn new(interval: Duration, has_failed: Arc<Flag>) -> Self {
        Self {
            timer: SilenceTimer::new(interval),
            last_progress: Instant::now(),
            has_failed,
            transfers: None,
        }
    }

    #[inline]
    pub(crate) fn record_progress(&mut self) {
        self.last_progress = Instant::now();
        if let Some(transfers) = &mut self.transfers {
            transfers.record_progress();
        }
    }

    /// Fails if the server has been silent for too long. Wakes the task when a frame becomes due.
    /// Up to `unconfirmed_bytes` may be queued ahead of that frame.
    #[inline]
    pub(crate) fn check(
        &mut self,
        unconfirmed_bytes: usize,
        cx: &mut Context<'_>,
    ) -> io::Result<()> {
        if self.poll_silence(unconfirmed_bytes, cx).is_pending() {
            return Ok(());
        }

        self.has_failed.set();
        if let Some(transfers) = &self.transfers {
            transfers.record_silence();
        }

        let message = format!("the node sent nothing for {:?}", self.timer.timeout());
        Err(io::Error::new(io::ErrorKind::TimedOut, message))
    }

    #[inline]
    fn poll_silence(&mut self, unconfirmed_bytes: usize, cx: &mut Context<'_>) -> Poll<()> {
        let Some(transfers) = &mut self.transfers else {
            return self.timer.poll(self.last_progress, cx);
        };
        if transfers.poll_suspicion(cx).is_ready() {
            return self.timer.poll(self.last_progress, cx);
        }

        loop {
            // The server owed no answer before the watch began.
            let since = ready!(transfers.poll_watched_since(cx));
            self.last_progress = self.last_progress.max(since);
            ready!(self.timer.poll(self.last_progress, cx));

            let is_extended = ready!(transfers.poll_extension(unconfirmed_bytes, cx));
            if !is_extended {
                return Poll::Ready(());
            }
            self.last_progress = Instant::now();
        }
    }

    /// Returns whether the server must be asked for an acknowledgement.
    #[inline]
    pub(crate) fn is_due(&self) -> bool {
        self.timer.overdue == Some(self.last_progress)
    }
}
