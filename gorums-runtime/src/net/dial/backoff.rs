//! Exponential back-off between connection attempts.

use std::time::Duration;

use tokio::time::Instant;

use crate::util::MAX_TIMER;

/// The exponential back-off between failed attempts to connect to a node.
///
/// The delay starts at `initial` and doubles with each consecutive failure, up to `max`. Random
/// jitter shortens each delay by up to half, so that clients do not all reconnect at once. During
/// the delay, calls to the node fail immediately with `Unavailable` and the cause of the last
/// failure. Only calls trigger attempts.
///
/// A long delay must not cost a quorum, as it would in a rolling restart. The delay therefore stays
/// at `initial` while quorum calls depend on the node: either they fail, or one more failure could
/// leave no quorum. That is judged by the quorum system if the call uses one, and otherwise by the
/// number of replies that decided it. The same holds while calls retry the node. It does not hold
/// after TLS errors, or for streams that the node rejects.
///
/// The lookups of a host name that does not resolve slow down in any case. Each waits for a tenth of
/// the time since the first failed one, up to `max`. So a name that returns soon is found at once.
///
/// ```
/// use std::time::Duration;
/// use gorums_runtime::Backoff;
///
/// let backoff = Backoff::new(Duration::from_millis(10), Duration::from_secs(1));
/// assert_eq!(backoff.max(), Duration::from_secs(1));
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    initial: Duration,
    max: Duration,
}

impl Backoff {
    /// Creates a back-off from `initial` to `max`. `initial` is raised to at least 1 ms, and `max`
    /// to at least `initial`.
    pub fn new(initial: Duration, max: Duration) -> Self {
        let initial = initial.max(Duration::from_millis(1));
        Self {
            initial,
            max: max.max(initial),
        }
    }

    /// Returns the delay after the first failure.
    pub fn initial(&self) -> Duration {
        self.initial
    }

    /// Returns the maximum delay.
    pub fn max(&self) -> Duration {
        self.max
    }

    /// Returns a jittered delay for this number of consecutive failures.
    pub(crate) fn delay(&self, failures: u32) -> Duration {
        let factor = 2u32.saturating_pow(failures.saturating_sub(1));
        let delay = self.initial.saturating_mul(factor).min(self.max);

        // Shorten the delay by up to half, so that clients do not all reconnect at once.
        let jitter = 0.5 + fastrand::f64() / 2.0;
        delay.min(MAX_TIMER).mul_f64(jitter)
    }
}

/// From 100 ms to 2 s: short enough that calls soon reach a node that has recovered.
impl Default for Backoff {
    fn default() -> Self {
        Self::new(Duration::from_millis(100), Duration::from_secs(2))
    }
}

/// A run of consecutive failures, and the delay that the last one started.
#[derive(Debug)]
pub(crate) struct BackoffState<E> {
    failures: u32,
    /// The last error, and the earliest time of the next attempt.
    last: Option<(E, Instant)>,
}

impl<E> Default for BackoffState<E> {
    fn default() -> Self {
        Self {
            failures: 0,
            last: None,
        }
    }
}

impl<E: Clone> BackoffState<E> {
    pub(crate) fn failures(&self) -> u32 {
        self.failures
    }

    /// Returns the last error until its delay has passed.
    pub(crate) fn check(&self) -> Result<(), E> {
        match &self.last {
            Some((error, until)) if Instant::now() < *until => Err(error.clone()),
            _ => Ok(()),
        }
    }

    /// Returns a future that completes when the current delay has passed.
    pub(crate) fn wait(&self) -> impl Future<Output = ()> + use<E> {
        let until = self.last.as_ref().map(|(_, until)| *until);
        async move {
            if let Some(until) = until {
                tokio::time::sleep_until(until).await;
            }
        }
    }

    /// Records a failure, and returns the delay that it starts.
    pub(crate) fn fail(&mut self, error: E, backoff: Backoff) -> Duration {
        self.failures = self.failures.saturating_add(1);
        let delay = backoff.delay(self.failures);
        self.last = Some((error, Instant::now() + delay));
        delay
    }

    /// Shortens the remaining delay to at most `remaining`.
    pub(crate) fn shorten(&mut self, remaining: Duration) {
        if let Some((_, until)) = &mut self.last {
            let now = Instant::now();
            *until = now + remaining.min(*until - now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delay_doubles_up_to_max_with_jitter() {
        let backoff = Backoff::new(Duration::from_millis(10), Duration::from_millis(50));
        for (failures, longest) in [(1, 10), (2, 20), (3, 40), (4, 50), (u32::MAX, 50)] {
            let longest = Duration::from_millis(longest);
            for _ in 0..100 {
                let delay = backoff.delay(failures);
                assert!((longest / 2..=longest).contains(&delay), "{delay:?}");
            }
        }
    }

    #[test]
    fn delays_differ() {
        let delay = || Backoff::default().delay(1);
        assert!((0..100).any(|_| delay() != delay()));
    }

    #[test]
    fn bounds_are_clamped() {
        let backoff = Backoff::new(Duration::ZERO, Duration::ZERO);
        assert_eq!(backoff.initial(), Duration::from_millis(1));
        assert_eq!(backoff.max(), backoff.initial());

        let longest = Backoff::new(Duration::MAX, Duration::MAX);
        assert!(longest.delay(1) <= MAX_TIMER);
    }
}
