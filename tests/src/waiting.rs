//! Waits with a timeout, so that a test fails with a clear message instead of hanging.

use std::fmt::Display;
use std::panic::Location;
use std::pin::pin;
use std::time::{Duration, Instant};

use tokio::sync::mpsc;

/// The timeout on both tokio's clock and the wall clock. A paused clock does not advance in a busy
/// loop.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Awaits `future`. `what` describes the expected event for the panic message.
///
/// # Panics
///
/// Panics if the future takes longer than a minute.
#[track_caller]
pub fn soon<T>(what: impl Display, future: impl Future<Output = T>) -> impl Future<Output = T> {
    let caller = Location::caller();
    async move {
        let start = Instant::now();
        let mut future = pin!(tokio::time::timeout(TIMEOUT, future));
        let in_time = std::future::poll_fn(|cx| {
            let late = start.elapsed() > TIMEOUT;
            let polled = future.as_mut().poll(cx);
            assert!(
                !late || polled.is_ready(),
                "timed out waiting for {what} at {caller}"
            );
            polled
        });
        match in_time.await {
            Ok(output) => output,
            Err(_) => panic!("timed out waiting for {what} at {caller}"),
        }
    }
}

/// A receiver for the events that replicas report.
#[derive(Debug)]
pub struct Events<T>(mpsc::UnboundedReceiver<T>);

impl<T> Events<T> {
    /// Creates an event channel.
    pub fn channel() -> (mpsc::UnboundedSender<T>, Self) {
        let (send, events) = mpsc::unbounded_channel();
        (send, Self(events))
    }

    /// Waits for the next event.
    pub async fn next(&mut self) -> T {
        self.awaited("an event at a replica").await
    }

    /// Waits for the next event. `what` describes it for the panic message.
    pub async fn awaited(&mut self, what: impl Display) -> T {
        let event = soon(&what, self.0.recv()).await;
        event.unwrap_or_else(|| panic!("the replicas ended before {what}"))
    }

    /// Takes the events that the test has not read yet.
    pub fn past(&mut self) -> Vec<T> {
        std::iter::from_fn(|| self.0.try_recv().ok()).collect()
    }
}
