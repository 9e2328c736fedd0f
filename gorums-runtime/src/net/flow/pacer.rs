//! The receive window of a connection.
//!
//! On a slow link, a large window only lengthens the queue in front of the link. A ping in that
//! queue is late, and a peer that does not allow for this closes the connection.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::FRAME_BYTES;
use super::sizer::WindowSizer;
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

/// The round trip from which a link counts as long.
const LONG_ROUND_TRIP: Duration = Duration::from_millis(5);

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
    /// The time of the first write, which carries the SETTINGS frame.
    opened_at: Option<Instant>,
    /// The time until that frame was acknowledged.
    round_trip: Option<Duration>,
    /// A server's budget.
    memory: Option<Arc<MemoryBudget>>,
    /// Charges the growth of the window, once the round trip is known.
    reservation: Option<Reservation>,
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
            opened_at: None,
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

    #[inline]
    pub(super) fn record_write(&mut self) {
        self.opened_at.get_or_insert_with(Instant::now);
    }

    /// Records an acknowledgement of SETTINGS. Returns whether the link is long, if it is the first
    /// one.
    pub(super) fn record_ack(&mut self) -> Option<bool> {
        let opened_at = self.opened_at.filter(|_| self.round_trip.is_none())?;
        let round_trip = *self.round_trip.insert(opened_at.elapsed());
        self.sizer.period = round_trip.clamp(MIN_PERIOD, MAX_PERIOD);
        let is_long = round_trip >= LONG_ROUND_TRIP;
        let account = self
            .memory
            .as_ref()
            .map(|it| it.account(Purpose::Window { is_long }));
        self.reservation = account.map(|account| Reservation::new(&account, 0));
        Some(is_long)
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
        let size = (self.size() as i64).min(self.ceiling);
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
