//! An open loop: calls at a fixed rate.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use tokio::runtime::Handle;

use crate::client::Load;
use crate::proto::Payload;
use crate::stats::Tally;
use crate::usage;

/// How many calls may be in flight. Beyond that, the system is overloaded and further calls are
/// errors.
const MAX_IN_FLIGHT: usize = 20_000;

/// The number of tallies among which calls are distributed.
const TALLIES: usize = 64;

/// A load that starts calls at a fixed rate, whether or not earlier calls have completed.
///
/// Latency is measured from a call's scheduled start, to avoid coordinated omission.
pub(crate) struct Open {
    pub(crate) rate: u64,
    pub(crate) payload: Arc<Payload>,
    /// Whether completed calls are recorded.
    pub(crate) counts: Arc<AtomicBool>,
}

impl Load for Open {
    type Output = Vec<Tally>;

    fn of<C, F>(self, call: C) -> Vec<Tally>
    where
        C: Fn(&Payload) -> F + Clone + Send + Sync + 'static,
        F: Future<Output = Result<(), String>> + Send + 'static,
    {
        let tallies: Vec<_> = (0..TALLIES).map(|_| Tally::new()).collect();
        let runtime = Handle::current();
        let own = tallies.clone();
        // Pace the calls from a thread: tokio's timers have millisecond resolution, and most calls
        // take less. The thread runs until the process exits.
        thread::spawn(move || self.start_calls(&call, &own, &runtime));
        tallies
    }
}

impl Open {
    fn start_calls<C, F>(self, call: &C, tallies: &[Tally], runtime: &Handle)
    where
        C: Fn(&Payload) -> F + Clone + Send + 'static,
        F: Future<Output = Result<(), String>> + Send + 'static,
    {
        usage::wake_on_time();
        let between = Duration::from_secs_f64(1.0 / self.rate as f64);
        let in_flight = Arc::new(AtomicUsize::new(0));
        let mut due = Instant::now();
        for tally in tallies.iter().cycle() {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            let (tally, counts) = (tally.clone(), Arc::clone(&self.counts));
            if in_flight.load(Ordering::Relaxed) >= MAX_IN_FLIGHT {
                if counts.load(Ordering::Relaxed) {
                    let error = format!("{MAX_IN_FLIGHT} calls are in flight");
                    tally.take(Duration::ZERO, Err(error));
                }
            } else {
                in_flight.fetch_add(1, Ordering::Relaxed);
                let in_flight = Arc::clone(&in_flight);
                let (call, payload) = (call.clone(), Arc::clone(&self.payload));
                runtime.spawn(async move {
                    let outcome = call(&payload).await;
                    if counts.load(Ordering::Relaxed) {
                        tally.take(due.elapsed(), outcome);
                    }
                    in_flight.fetch_sub(1, Ordering::Relaxed);
                });
            }
            due += between;
        }
    }
}
