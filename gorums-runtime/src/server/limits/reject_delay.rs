//! Delays rejections to slow down clients that reopen streams in a tight loop.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::util::Mutex;

/// The first delay. It doubles with each further rejection.
const SHORTEST: Duration = Duration::from_millis(20);

const LONGEST: Duration = Duration::from_secs(2);

/// The rejection back-off of one connection. Some clients retry without back-off, such as a Go client whose id was
/// taken by a newer process.
#[derive(Clone, Debug, Default)]
pub(crate) struct RefusedStreams(Arc<Mutex<Option<Refusal>>>);

#[derive(Clone, Copy, Debug)]
struct Refusal {
    delay: Duration,
    /// When the rejection is sent.
    told: Instant,
}

impl RefusedStreams {
    /// Records a rejection and returns when to send it. The delay grows until the client pauses for as long as the
    /// previous delay.
    pub(crate) fn note(&self) -> Instant {
        let now = Instant::now();
        let mut last = self.0.lock();
        let delay = match *last {
            // Concurrent streams share one delay.
            Some(last) if now < last.told => return last.told,
            Some(last) if now - last.told < last.delay.max(SHORTEST) => {
                (2 * last.delay).clamp(SHORTEST, LONGEST)
            }
            _ => Duration::ZERO,
        };
        let told = now + delay;
        *last = Some(Refusal { delay, told });
        told
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{advance, sleep_until};

    use super::*;

    /// Returns the delay of each rejection for a client that waits for `pause` between attempts.
    async fn waits(refusals: usize, pause: Duration) -> Vec<Duration> {
        let connection = RefusedStreams::default();
        let mut waits = Vec::new();
        for _ in 0..refusals {
            let start = Instant::now();
            sleep_until(connection.note()).await;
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
            waits[5] > 10 * SHORTEST && waits[19] >= LONGEST,
            "{waits:?}"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn client_with_backoff_is_not_delayed() {
        let waits = waits(20, SHORTEST).await;
        assert_eq!(waits, [Duration::ZERO; 20]);
    }

    #[tokio::test(start_paused = true)]
    async fn concurrent_rejections_share_one_delay() {
        let connection = RefusedStreams::default();
        connection.note();
        let together = [0; 10].map(|_| connection.note());
        assert_eq!(together, [Instant::now() + SHORTEST; 10]);
    }
}
