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
    /// The ratio of memory use to size, for the frames before those.
    amplification: usize,
    /// The round trip of the handshake, and the time of the latest measurement.
    round_trip: Option<(Duration, Instant)>,
    /// A server's budget.
    memory: Option<Arc<MemoryBudget>>,
    /// Charges the growth of the window, once the round trip is known.
    reservation: Option<Reservation>,
}

impl Default for Pacer {
    fn default() -> Self {
        Self::new(None)
    }
}

impl Pacer {
    pub(super) fn new(memory: Option<Arc<MemoryBudget>>) -> Self {
        let base = memory
            .as_ref()
            .map_or(CLIENT_BASE_BYTES, |it| it.base_window());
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

    /// Returns the size that the window should have.
    pub(super) fn size(&self) -> usize {
        let growth = match (&self.memory, &self.reservation) {
            (None, _) => usize::MAX,
            (Some(_), None) => 0,
            (Some(_), Some(reservation)) => reservation.budget().max_bytes(),
        };
        let affordable = self.sizer.min_bytes().saturating_add(growth) / self.amplification;
        self.sizer.window().min(affordable.max(MIN_WINDOW_BYTES))
    }

    /// Returns the growth of the window that the budget does not cover, as after an idle period.
    #[inline]
    pub(super) fn uncharged(&self) -> usize {
        let charged = self.reservation.as_ref().map_or(0, Reservation::bytes);
        (self.window.max(0) as usize).saturating_sub(self.sizer.min_bytes() + charged)
    }

    /// Returns the sizing period, which is at least one round trip.
    pub(super) fn period(&self) -> Duration {
        self.sizer.period
    }

    /// Returns how many bytes the peer has sent beyond the window.
    pub(super) fn overrun(&self) -> i64 {
        -self.window
    }

    pub(super) fn round_trip(&self) -> Option<Duration> {
        self.round_trip.map(|(round_trip, _)| round_trip)
    }

    pub(super) fn needs_round_trip(&self) -> bool {
        (self.round_trip).is_some_and(|(_, at)| at.elapsed() >= MEASUREMENT_INTERVAL)
    }

    pub(super) fn record_round_trip(&mut self, measured: Duration) {
        let first = self.round_trip().unwrap_or(measured);
        self.round_trip = Some((first, Instant::now()));
        // With half of the round trip, the window still fills the link.
        let remeasured = (measured / 2).min(MAX_REMEASURED_PERIOD);
        self.sizer.period = first.max(remeasured).clamp(MIN_PERIOD, MAX_PERIOD);
        if let (Some(memory), None) = (&self.memory, &self.reservation) {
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
        // Small messages need no look at the clock or at the shared budget.
        if self.received >= MIN_WINDOW_BYTES / 2 {
            self.amplification = 1 + std::mem::take(&mut self.frames) * FRAME_BYTES / self.received;
            self.sizer.record(std::mem::take(&mut self.received));
        } else if self.window > base - base / 4 {
            let is_idle =
                |it: &&mut Reservation| it.bytes() > 0 && self.sizer.idle_for() >= IDLE_TIME;
            if let Some(reservation) = self.reservation.as_mut().filter(is_idle) {
                reservation.set(0);
            }
            return None;
        }
        let size = (self.size() as i64).min(self.ceiling).max(0);
        // A client gives each increment to one request, so large ones would make a small call wait
        // long for its turn. Small ones would interleave a server's replies so evenly that they all
        // end late.
        let min_increment = size / if self.memory.is_some() { 16 } else { 4 };
        let increment = Some(size - self.window).filter(|it| *it > min_increment);
        self.window += increment.unwrap_or(0);
        if let Some(reservation) = &mut self.reservation {
            let growth = (self.window.min(size) - base).max(0) as usize;
            reservation.set_coarse(growth);
        }
        increment.and_then(|it| it.try_into().ok())
    }
}
