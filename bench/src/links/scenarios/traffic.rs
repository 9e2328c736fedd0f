//! Reads and writes of a given size, and callers that repeat them.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::Stream;
use futures::channel::mpsc;
use tokio::time::{Instant, sleep};

use crate::links::cluster::{Call, Client};

pub(super) const KIB: usize = 1 << 10;
pub(super) const MIB: usize = 1 << 20;

/// The pause after a failed call. Without it, calls that fail at once would stop the simulated
/// clock.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The usual time between the starts of two callers. Multiplexed calls that start together also end
/// together, and would then leave the link idle for a round trip.
pub(super) const START_INTERVAL: Duration = Duration::from_millis(2);

/// Determines whether the request or the reply carries the payload.
#[derive(Clone, Copy)]
pub(super) enum Operation {
    Write,
    Read,
}

impl Operation {
    pub(super) const ALL: [Self; 2] = [Self::Write, Self::Read];

    pub(super) fn of(self, bytes: usize) -> Call {
        let mut call = Call::default();
        match self {
            Self::Write => call.work.data = vec![0; bytes].into(),
            Self::Read => call.work.reply_bytes = bytes as u32,
        }
        call
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Write => "writes",
            Self::Read => "reads",
        })
    }
}

/// Starts callers that make the calls from `next_call` until the returned stream is dropped. The
/// stream yields the time and the payload bytes of each success.
pub(super) fn closed_loop<F: FnMut() -> Call + Send + 'static>(
    client: &Client,
    callers: usize,
    start_interval: Duration,
    next_call: F,
) -> impl Stream<Item = (Instant, usize)> + use<F> {
    let (sender, successes) = mpsc::unbounded();
    let next_call = Arc::new(Mutex::new(next_call));
    for caller in 0..callers as u32 {
        let (client, next_call, sender) = (client.clone(), Arc::clone(&next_call), sender.clone());
        tokio::spawn(async move {
            sleep(caller * start_interval).await;
            while !sender.is_closed() {
                let call = next_call.lock().unwrap_or_else(PoisonError::into_inner)();
                let bytes = call.work.data.len() + call.work.reply_bytes as usize;
                match client.call(&call).await {
                    Ok(()) => _ = sender.unbounded_send((Instant::now(), bytes)),
                    Err(_) => sleep(RETRY_DELAY).await,
                }
            }
        });
    }
    successes
}

/// Returns the latency of one call, or `None` if it fails.
pub(super) async fn latency(client: &Client, call: &Call) -> Option<Duration> {
    let start = Instant::now();
    client.call(call).await.ok()?;
    Some(start.elapsed())
}
