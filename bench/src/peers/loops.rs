//! Measurement loops.

use std::time::{Duration, Instant};

use gorums_runtime::errors::NodeError;
use hdrhistogram::Histogram;

use crate::error::Error;
use crate::proto::Payload;
use crate::stats::histogram;

/// The parameters of a measurement loop.
pub(super) struct Loops {
    pub(super) duration: Duration,
    pub(super) warmup: Duration,
    pub(super) payload: Payload,
}

impl Loops {
    /// Makes sequential calls, and returns the latencies after the warm-up in nanoseconds.
    pub(super) async fn run<F>(&self, call: impl Fn(Payload) -> F) -> Result<Histogram<u64>, Error>
    where
        F: Future<Output = Result<(), NodeError>>,
    {
        let begin = Instant::now();
        let mut taken = histogram();
        let mut start = begin;
        while start - begin < self.warmup + self.duration {
            let outcome = call(self.payload.clone()).await;
            outcome.map_err(|error| Error::NoCall {
                system: "peers",
                error: error.to_string(),
            })?;
            let end = Instant::now();
            if end - begin > self.warmup {
                let nanoseconds = u64::try_from((end - start).as_nanos()).unwrap_or(u64::MAX);
                taken.saturating_record(nanoseconds);
            }
            start = end;
            tokio::task::coop::consume_budget().await;
        }
        Ok(taken)
    }
}

/// Returns the rate at which `count` increases after the warm-up.
pub(super) async fn per_second(loops: &Loops, count: impl Fn() -> u64) -> f64 {
    tokio::time::sleep(loops.warmup).await;
    let (before, start) = (count(), Instant::now());
    tokio::time::sleep(loops.duration).await;
    (count() - before) as f64 / start.elapsed().as_secs_f64()
}
