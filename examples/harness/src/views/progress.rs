//! Shows the progress of a long copy.

use std::cell::Cell;
use std::fmt;
use std::pin::pin;
use std::time::Duration;

use gorums_members::Views;
use tokio::time::timeout;

use super::{BoxError, Example};
use crate::output;

/// The time before the first line, and between two lines.
const INTERVAL: Duration = Duration::from_secs(1);

/// The state of one copy.
#[derive(Debug, Default)]
pub struct Progress {
    /// The numbers of copied keys and of all keys, once the copy has listed them.
    keys: Cell<Option<(usize, usize)>>,
}

impl Progress {
    /// Records that `copied` of `total` keys are done.
    pub fn set(&self, copied: usize, total: usize) {
        self.keys.set(Some((copied, total)));
    }

    /// Awaits `copy`, and passes a line to `show` after each interval. A copy that has shown any
    /// line also shows its last state.
    async fn follow<T>(&self, copy: impl Future<Output = T>, mut show: impl FnMut(String)) -> T {
        let mut copy = pin!(copy);
        if let Ok(outcome) = timeout(INTERVAL, &mut copy).await {
            return outcome;
        }

        loop {
            show(self.to_string());
            if let Ok(outcome) = timeout(INTERVAL, &mut copy).await {
                show(self.to_string());
                return outcome;
            }
        }
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.keys.get() {
            Some((copied, total)) => write!(f, "copied {copied} of {total} keys"),
            None => write!(f, "listing the keys"),
        }
    }
}

/// Runs the example's copy. Its progress goes to standard error in whole lines, which also suit a
/// log.
pub(super) async fn copy<E: Example>(replicas: Views<E::Handle>) -> Result<(), BoxError> {
    let progress = Progress::default();
    progress
        .follow(E::copy(replicas, &progress), output::warn)
        .await
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    /// Returns the lines of a copy of two keys, whose scan and keys each take `step`.
    async fn lines_of_copy(step: Duration) -> Vec<String> {
        let progress = Progress::default();
        let copy = async {
            for copied in 0..=2 {
                sleep(step).await;
                progress.set(copied, 2);
            }
        };

        let mut lines = Vec::new();
        progress.follow(copy, |line| lines.push(line)).await;
        lines
    }

    #[tokio::test(start_paused = true)]
    async fn short_copy_shows_nothing() {
        assert_eq!(lines_of_copy(INTERVAL / 4).await, [""; 0]);
    }

    #[tokio::test(start_paused = true)]
    async fn long_copy_shows_each_interval_and_its_end() {
        let expected = [
            "listing the keys",
            "copied 0 of 2 keys",
            "copied 1 of 2 keys",
            "copied 2 of 2 keys",
        ];
        assert_eq!(lines_of_copy(INTERVAL.mul_f64(1.1)).await, expected);
    }
}
