//! Delays rejections to slow down clients that reopen streams in a tight loop.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::util::Mutex;

/// The first delay. It doubles with each further rejection.
const MIN_DELAY: Duration = Duration::from_millis(20);

const MAX_DELAY: Duration = Duration::from_secs(2);

/// The rejection back-off of one connection. Some clients retry without back-off, such as a Go
/// client whose id was taken by a newer process.
#[derive(Clone, Debug, Default)]
pub(crate) struct RejectDelay(Arc<Mutex<Option<LastRejection>>>);

#[derive(Clone, Copy, Debug)]
struct LastRejection {
    delay: Duration,
    /// When the rejection is sent.
    send_at: Instant,
}

impl RejectDelay {
    /// Records a rejection and returns when to send it. The delay grows until the client pauses for
    /// as long as the previous delay.
    pub(crate) fn record(&self) -> Instant {
        let now = Instant::now();
        let mut last = self.0.lock();
        let delay = match *last {
            // Concurrent streams share one delay.
            Some(last) if now < last.send_at => return last.send_at,
            Some(last) if now - last.send_at < last.delay.max(MIN_DELAY) => {
                (2 * last.delay).clamp(MIN_DELAY, MAX_DELAY)
            }
            _ => Duration::ZERO,
        };

        let send_at = now + delay;
        *last = Some(LastRejection { delay, send_at });
        send_at
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{advance, sleep_until};

    use super::*;

    /// Returns the delay of each rejection for a client that waits for `pause` between attempts.
    async fn waits(rejections: usize, pause: Duration) -> Vec<Duration> {
        let connection = RejectDelay::default();
        let mut waits = Vec::new();
        for _ in 0..rejections {
            let start = Instant::now();
            sleep_until(connection.record()).await;
            waits.push(start.elapsed());
            advance(pause).await;
        }
        waits
    }

    #[tokio::test(start_paused = true)]
    async fn delay_grows_for_client_without_backoff() {
        let waits = waits(20, Duration::ZERO).await;
        assert_eq!(waits[0], Duration::ZERO);
        assert!(waits.is_sorted());
        assert!(
            waits[5] > 10 * MIN_DELAY && waits[19] >= MAX_DELAY,
            "{waits:?}"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn client_with_backoff_is_not_delayed() {
        let waits = waits(20, MIN_DELAY).await;
        assert_eq!(waits, [Duration::ZERO; 20]);
    }

    #[tokio::test(start_paused = true)]
    async fn concurrent_rejections_share_one_delay() {
        let connection = RejectDelay::default();
        connection.record();
        let together = [0; 10].map(|_| connection.record());
        assert_eq!(together, [Instant::now() + MIN_DELAY; 10]);
    }
}
