//! Shows the progress of a long command.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// The time before the first line, and between two lines.
const INTERVAL: Duration = Duration::from_secs(1);

struct Pace {
    next_line: Instant,
    /// Whether the latest line shows a copy that has not ended.
    owes_end: bool,
}

/// Returns a function that takes a line about a copy, and whether that copy has ended. It passes a line
/// to `print` after each interval. A copy that has shown any line also shows its end.
pub(super) fn show(print: impl Fn(String) + Send + Sync) -> impl Fn(String, bool) + Send + Sync {
    let pace = Mutex::new(Pace {
        next_line: Instant::now() + INTERVAL,
        owes_end: false,
    });

    move |line, has_ended| {
        let mut pace = pace.lock().unwrap_or_else(PoisonError::into_inner);
        if Instant::now() >= pace.next_line || (has_ended && pace.owes_end) {
            pace.next_line = Instant::now() + INTERVAL;
            pace.owes_end = !has_ended;
            print(line);
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    /// Returns the lines of a copy of four keys, each of which takes `step`.
    async fn lines_of_copy(step: Duration) -> Vec<String> {
        let lines = Mutex::new(Vec::new());
        let report = show(|line| lines.lock().unwrap().push(line));

        for copied_keys in 1..=4 {
            sleep(step).await;
            report(format!("copied {copied_keys} of 4 keys"), copied_keys == 4);
        }

        drop(report);
        lines.into_inner().unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn short_copy_shows_nothing() {
        assert_eq!(lines_of_copy(INTERVAL / 5).await, [""; 0]);
    }

    #[tokio::test(start_paused = true)]
    async fn long_copy_shows_each_interval_and_its_end() {
        let lines = lines_of_copy(INTERVAL.mul_f64(0.4)).await;
        assert_eq!(lines, ["copied 3 of 4 keys", "copied 4 of 4 keys"]);
    }
}
