//! Sizes a window by the bandwidth-delay product.

use std::time::Duration;

use tokio::time::Instant;

/// The ratio of the window to the data of one period. A sender that fills its window thus triples
/// it in each round trip.
const GAIN: usize = 3;

/// The window shrinks by this fraction (1/n) in each period with traffic.
const DECAY_DIVISOR: usize = 8;

/// An estimate of the window that keeps a link busy.
#[derive(Debug)]
pub(crate) struct WindowSizer {
    /// Follows the round trip. A longer period gives a larger window, and a longer queue on a slow
    /// link.
    pub(crate) period: Duration,
    min_bytes: usize,
    window: usize,
    period_start: Instant,
    period_bytes: usize,
}

impl WindowSizer {
    pub(crate) fn new(min_bytes: usize, period: Duration) -> Self {
        Self {
            period,
            min_bytes,
            window: min_bytes,
            period_start: Instant::now(),
            period_bytes: 0,
        }
    }

    pub(crate) fn min_bytes(&self) -> usize {
        self.min_bytes
    }

    pub(crate) fn window(&self) -> usize {
        self.window
    }

    /// Records that `bytes` have just arrived. The window grows at once, and shrinks gradually.
    #[inline]
    pub(crate) fn record(&mut self, bytes: usize) {
        let now = Instant::now();
        if now - self.period_start >= self.period {
            self.period_start = now;
            self.period_bytes = 0;

            let decayed = self.window - self.window / DECAY_DIVISOR;
            self.window = decayed.max(self.min_bytes);
        }

        self.period_bytes = self.period_bytes.saturating_add(bytes);
        self.window = self.window.max(self.period_bytes.saturating_mul(GAIN));
    }

    /// Returns the time since the last period with traffic began.
    pub(crate) fn idle_for(&self) -> Duration {
        self.period_start.elapsed()
    }

    pub(crate) fn reset(&mut self) {
        self.window = self.min_bytes;
    }
}
