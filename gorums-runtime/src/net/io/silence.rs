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

use super::frames::{ACK, FrameKind, FrameScanner, SETTINGS_ACK};
use crate::rpc::{Deadline, DeadlineTimer};
use crate::util::Flag;

/// The number of silent intervals after which a server counts as gone.
const MAX_SILENT_INTERVALS: u32 = 3;

const EMPTY_SETTINGS: &[u8] = &[0, 0, 0, FrameKind::SETTINGS.0, 0, 0, 0, 0, 0];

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

    /// Returns how long the server may be silent.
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
pub(super) struct Probe {
    timer: SilenceTimer,
    last_progress: Instant,
    state: State,
    /// The server's own empty SETTINGS frames that were hidden from h2, and are not yet
    /// acknowledged.
    owed_acks: usize,
    has_failed: Arc<Flag>,
    /// If present, the check runs only while this is set. Progress clears it.
    pub(super) trigger: Option<Arc<Flag>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Idle,
    AwaitingAck,
    /// An empty SETTINGS frame is being hidden. The next byte tells whether it is the
    /// acknowledgement.
    AwaitingFlags,
}

impl Probe {
    pub(super) fn new(interval: Duration, has_failed: Arc<Flag>) -> Self {
        Self {
            timer: SilenceTimer::new(interval),
            last_progress: Instant::now(),
            state: State::Idle,
            owed_acks: 0,
            has_failed,
            trigger: None,
        }
    }

    #[inline]
    pub(super) fn record_progress(&mut self) {
        self.last_progress = Instant::now();
        if let Some(trigger) = &self.trigger {
            trigger.clear();
        }
    }

    /// Fails if the server has been silent for too long. Wakes the task when a frame becomes due.
    #[inline]
    pub(super) fn check(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        let is_suspended = (self.trigger.as_ref()).is_some_and(|it| it.poll_set(cx).is_pending());
        if is_suspended || self.timer.poll(self.last_progress, cx).is_pending() {
            return Ok(());
        }
        self.has_failed.set();
        let message = format!("the node sent nothing for {:?}", self.timer.timeout());
        Err(io::Error::new(io::ErrorKind::TimedOut, message))
    }

    /// Returns the frame that is due, if any. While h2 awaits an acknowledgement itself, that
    /// serves as the probe.
    #[inline]
    pub(super) fn next_frame(&mut self, is_h2_waiting: bool) -> Option<&'static [u8]> {
        if self.owed_acks > 0 {
            self.owed_acks -= 1;
            return Some(SETTINGS_ACK);
        }
        let is_overdue = self.timer.overdue == Some(self.last_progress);
        (is_overdue && self.state == State::Idle && !is_h2_waiting).then(|| {
            self.state = State::AwaitingAck;
            EMPTY_SETTINGS
        })
    }

    /// Passes received `bytes` to `input`, and gives the acknowledgement a frame type that h2
    /// ignores. h2 0.4 treats an acknowledgement that it does not expect as a protocol error.
    #[inline]
    pub(super) fn scan(&mut self, input: &mut FrameScanner, mut bytes: &mut [u8]) {
        while self.state != State::Idle
            && let Some(byte) = bytes.split_off_first_mut()
        {
            match self.state {
                State::AwaitingFlags if *byte & ACK != 0 => self.state = State::Idle,
                State::AwaitingFlags => {
                    self.owed_acks += 1;
                    self.state = State::AwaitingAck;
                }
                // The flags may arrive only with the next read.
                _ if FrameKind(*byte) == FrameKind::SETTINGS
                    && input.is_at_type_of_empty_frame() =>
                {
                    *byte = FrameKind::UNASSIGNED.0;
                    self.state = State::AwaitingFlags;
                }
                _ => {}
            }
            input.scan(&[*byte]);
        }
        input.scan(bytes);
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_the_probes_acknowledgement_is_hidden_however_reads_are_split() {
        const INTERVAL: Duration = Duration::from_secs(5);
        let data = [&[0, 0, 9, 0, 0, 0, 0, 0, 1], SETTINGS_ACK].concat();
        let received = [&data, EMPTY_SETTINGS, SETTINGS_ACK, SETTINGS_ACK].concat();
        let mut expected = received.clone();
        (expected[data.len() + 3], expected[data.len() + 12]) =
            (FrameKind::UNASSIGNED.0, FrameKind::UNASSIGNED.0);
        for size in 1..=received.len() {
            let mut probe = Probe::new(INTERVAL, Arc::default());
            assert_eq!(probe.next_frame(false), None);
            tokio::time::sleep(2 * INTERVAL).await;
            let checked = probe.check(&mut Context::from_waker(Waker::noop()));
            checked.expect("one interval is left");
            assert_eq!(probe.next_frame(true), None);
            assert_eq!(probe.next_frame(false), Some(EMPTY_SETTINGS));
            assert_eq!(probe.next_frame(false), None);

            let (mut input, mut bytes) = (FrameScanner::default(), received.clone());
            for chunk in bytes.chunks_mut(size) {
                probe.scan(&mut input, chunk);
                probe.record_progress();
            }
            assert_eq!(bytes, expected);
            assert_eq!(input.settings_acks, 1);
            assert_eq!(probe.next_frame(false), Some(SETTINGS_ACK));
            assert_eq!(probe.next_frame(false), None);
        }
    }
}
