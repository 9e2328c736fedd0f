//! How long the clients of refused streams wait for the refusal.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::util::Mutex;

/// How long a client that does not pause waits at first. Then it waits twice as long each time.
const SHORTEST: Duration = Duration::from_millis(20);

const LONGEST: Duration = Duration::from_secs(2);

/// The streams of one connection that were refused. Some clients open the next one at once, again and again: those in Go, for
/// example, whose id a newer process has.
#[derive(Clone, Debug, Default)]
pub(crate) struct RefusedStreams(Arc<Mutex<Option<Refusal>>>);

#[derive(Clone, Copy, Debug)]
struct Refusal {
    /// How long the client was kept waiting.
    delay: Duration,
    /// When it is told.
    told: Instant,
}

impl RefusedStreams {
    /// Notes that a stream is refused now, and returns when to tell the client: later each time, until it has paused for as
    /// long as it waited last.
    pub(crate) fn note(&self) -> Instant {
        let now = Instant::now();
        let mut last = self.0.lock();
        let delay = match *last {
            // It was opened beside the one before.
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

    /// How long the client waits for this many refusals, between which it makes a `pause`.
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
    async fn a_client_that_does_not_pause_waits_for_longer_and_longer() {
        let waits = waits(20, Duration::ZERO).await;
        assert_eq!(waits[0], Duration::ZERO);
        assert!(waits.is_sorted());
        assert!(
            waits[5] > 10 * SHORTEST && waits[19] >= LONGEST,
            "{waits:?}"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_pauses_does_not_wait() {
        let waits = waits(20, SHORTEST).await;
        assert_eq!(waits, [Duration::ZERO; 20]);
    }

    #[tokio::test(start_paused = true)]
    async fn streams_that_are_refused_together_do_not_wait_for_each_other() {
        let connection = RefusedStreams::default();
        connection.note();
        let together = [0; 10].map(|_| connection.note());
        assert_eq!(together, [Instant::now() + SHORTEST; 10]);
    }
}
