//! The receive window of a connection.
//!
//! On a slow link, a large window only lengthens the queue in front of the link. A ping in that
//! queue is late, and a peer that does not allow for this closes the connection.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::sizer::WindowSizer;
use super::{FRAME_BYTES, LONG_ROUND_TRIP};
use crate::net::io::DEFAULT_WINDOW_BYTES;
use crate::util::{MemoryBudget, Purpose, Reservation};

/// The window that a client starts with.
const CLIENT_BASE_BYTES: usize = 1024 * 1024;

/// The window that is left when memory is short and frames are tiny.
const MIN_WINDOW_BYTES: usize = 32 * 1024;

/// The data that must arrive between two updates of the sizer, so that a small message causes no
/// read of the clock or of the shared budget.
const MIN_SAMPLE_BYTES: usize = MIN_WINDOW_BYTES / 2;

/// With less data than [`MIN_SAMPLE_BYTES`], the window is left alone until it is this fraction
/// (1/n) below its base size.
const SLACK_DIVISOR: i64 = 4;

/// A server refills the window once this fraction (1/n) of it is used. Its client gives each
/// increment to one request, so large increments would make a small call wait long.
const SERVER_REFILL_DIVISOR: i64 = 16;

/// A client refills the window once this fraction (1/n) of it is used. Small increments would
/// interleave the server's replies so evenly that they all end late.
const CLIENT_REFILL_DIVISOR: i64 = 4;

/// The bounds on the sizing period. The lower one covers scheduling delays, and the upper one a
/// slow handshake.
const MIN_PERIOD: Duration = Duration::from_millis(25);
const MAX_PERIOD: Duration = Duration::from_secs(1);

/// The time without traffic after which a window is no longer charged. It cannot be taken back, but
/// the throttle limits its use.
const IDLE_TIME: Duration = Duration::from_secs(2);

/// The time between two measurements of the round trip, while data keeps arriving.
const MEASUREMENT_INTERVAL: Duration = Duration::from_secs(1);

/// The longest period that those measurements set. They include the queue in front of the link,
/// which a larger window lengthens.
const MAX_REMEASURED_PERIOD: Duration = Duration::from_millis(250);

/// The connection's window, as the peer and h2 see it.
#[derive(Debug)]
pub(super) struct Pacer {
    sizer: WindowSizer,
    /// The bytes that the peer may still send.
    window: i64,
    /// The bytes that h2 would still accept.
    ceiling: i64,
    /// The bytes and frames received since the last update of the sizer.
    received: usize,
    frames: usize,
    /// The ratio of h2's memory use to the size of the data, as of the last update of the sizer.
    amplification: usize,
    round_trip: Option<RoundTrip>,
    /// A server's budget. A client has none.
    memory: Option<Arc<MemoryBudget>>,
    /// Charges the growth of the window, once the round trip is known.
    reservation: Option<Reservation>,
}

#[derive(Clone, Copy, Debug)]
struct RoundTrip {
    /// The first measurement, which is that of the handshake.
    first: Duration,
    last_measured_at: Instant,
}

impl Default for Pacer {
    fn default() -> Self {
        Self::new(None)
    }
}

impl Pacer {
    pub(super) fn new(memory: Option<Arc<MemoryBudget>>) -> Self {
        let base = match &memory {
            Some(memory) => memory.base_window(),
            None => CLIENT_BASE_BYTES,
        };

        Self {
            sizer: WindowSizer::new(base, MIN_PERIOD),
            window: DEFAULT_WINDOW_BYTES,
            ceiling: DEFAULT_WINDOW_BYTES,
            received: 0,
            frames: 0,
            amplification: 1,
            round_trip: None,
            memory,
            reservation: None,
        }
    }

    fn is_server(&self) -> bool {
        self.memory.is_some()
    }

    /// Returns the size that the window should have.
    pub(super) fn size(&self) -> usize {
        let max_growth = match &self.reservation {
            Some(reservation) => reservation.budget().max_bytes(),
            // The growth cannot be charged until the round trip is known.
            None if self.is_server() => 0,
            None => usize::MAX,
        };

        let affordable = self.sizer.min_bytes().saturating_add(max_growth) / self.amplification;
        self.sizer.window().min(affordable.max(MIN_WINDOW_BYTES))
    }

    /// Returns the growth of the window that the budget does not cover, as after an idle period.
    #[inline]
    pub(super) fn uncharged(&self) -> usize {
        let charged = self.reservation.as_ref().map_or(0, Reservation::bytes);
        let window = self.window.max(0) as usize;
        window.saturating_sub(self.sizer.min_bytes() + charged)
    }

    /// Returns the sizing period, which follows the round trip.
    pub(super) fn period(&self) -> Duration {
        self.sizer.period
    }

    /// Returns how many bytes the peer has sent beyond the window.
    pub(super) fn overrun(&self) -> i64 {
        -self.window
    }

    pub(super) fn round_trip(&self) -> Option<Duration> {
        self.round_trip.map(|round_trip| round_trip.first)
    }

    pub(super) fn needs_round_trip(&self) -> bool {
        self.round_trip
            .is_some_and(|round_trip| round_trip.last_measured_at.elapsed() >= MEASUREMENT_INTERVAL)
    }

    pub(super) fn record_round_trip(&mut self, measured: Duration) {
        let first = self.round_trip().unwrap_or(measured);
        self.round_trip = Some(RoundTrip {
            first,
            last_measured_at: Instant::now(),
        });

        // The window holds the data of three periods, so it fills the link even if a period is only
        // half a round trip.
        let remeasured = (measured / 2).min(MAX_REMEASURED_PERIOD);
        self.sizer.period = first.max(remeasured).clamp(MIN_PERIOD, MAX_PERIOD);

        if let Some(memory) = &self.memory
            && self.reservation.is_none()
        {
            let is_long = first >= LONG_ROUND_TRIP;
            let account = memory.account(Purpose::Window { is_long });
            self.reservation = Some(Reservation::new(&account, 0));
        }
    }

    #[inline]
    pub(super) fn record_data(&mut self, bytes: usize) {
        self.window -= bytes as i64;
        self.ceiling -= bytes as i64;
        self.received += bytes;
        self.frames += 1;
    }

    /// Records a WINDOW_UPDATE frame of h2's.
    pub(super) fn raise_ceiling(&mut self, bytes: u32) {
        self.ceiling += i64::from(bytes);
    }

    /// Returns the increment of the next WINDOW_UPDATE frame, if one is due.
    #[inline]
    pub(super) fn update(&mut self) -> Option<u32> {
        let base = self.sizer.min_bytes() as i64;
        if self.received >= MIN_SAMPLE_BYTES {
            self.update_sizer();
        } else if self.window > base - base / SLACK_DIVISOR {
            self.release_if_idle();
            return None;
        }

        let size = (self.size() as i64).min(self.ceiling).max(0);
        let increment = self.refill(size);

        if let Some(reservation) = &mut self.reservation {
            let growth = (self.window.min(size) - base).max(0) as usize;
            reservation.set_coarse(growth);
        }
        increment
    }

    /// Passes the received data on to the sizer. There must be some.
    #[inline]
    fn update_sizer(&mut self) {
        let bytes = std::mem::take(&mut self.received);
        let frames = std::mem::take(&mut self.frames);

        self.amplification = 1 + frames * FRAME_BYTES / bytes;
        self.sizer.record(bytes);
    }

    /// Stops charging the window after [`IDLE_TIME`] without traffic.
    #[inline]
    fn release_if_idle(&mut self) {
        if let Some(reservation) = &mut self.reservation
            && reservation.bytes() > 0
            && self.sizer.idle_for() >= IDLE_TIME
        {
            reservation.set(0);
        }
    }

    /// Raises the window to `size` if that is worth a frame, and returns the increment.
    #[inline]
    fn refill(&mut self, size: i64) -> Option<u32> {
        let min_increment = if self.is_server() {
            size / SERVER_REFILL_DIVISOR
        } else {
            size / CLIENT_REFILL_DIVISOR
        };
        let increment = size - self.window;
        if increment <= min_increment {
            return None;
        }

        self.window = size;
        u32::try_from(increment).ok()
    }
}
