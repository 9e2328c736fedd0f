//! Reports runs that hang in real time.

use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;
use std::{process, thread};

use crate::env;

const DEFAULT_HANG_SECONDS: u64 = 30;

/// The exit code of a Rust program that panics, and of a test binary that fails.
const PANIC_EXIT_CODE: i32 = 101;

/// Watches a run from another thread until it is dropped.
pub(crate) struct Watchdog {
    idle_seconds: Arc<AtomicU64>,
    _stop: mpsc::Sender<()>,
}

impl Watchdog {
    /// Exits the process unless [`feed`](Self::feed) is called regularly. A stuck thread cannot be
    /// interrupted.
    pub(crate) fn exit_on_hang(seed: u64) -> Self {
        Self::start(move |seconds| {
            report(&format!(
                "SEED={seed}: the run hangs: simulated time has not advanced for {seconds} s. Look for a loop that never \
                 yields, or a blocking call such as a deadlock on a mutex. Set HANG_SECONDS to wait longer"
            ));
            process::exit(PANIC_EXIT_CODE);
        })
    }

    /// Prints the seed if the run takes long. For runs whose progress cannot be observed.
    pub(crate) fn warn_if_slow(seed: u64) -> Self {
        Self::start(move |seconds| {
            report(&format!("SEED={seed} is still running after {seconds} s"))
        })
    }

    pub(crate) fn feed(&self) {
        self.idle_seconds.store(0, Ordering::Relaxed);
    }

    fn start(on_timeout: impl FnOnce(u64) + Send + 'static) -> Self {
        let limit = env::number("HANG_SECONDS")
            .unwrap_or(DEFAULT_HANG_SECONDS)
            .max(1);
        let (stop, stopped) = mpsc::channel();
        let idle_seconds = Arc::new(AtomicU64::new(0));

        let idle = Arc::clone(&idle_seconds);
        // Counts wake-ups instead of elapsed time, so that a stop in a debugger is not a hang.
        thread::spawn(move || {
            while stopped.recv_timeout(Duration::from_secs(1)) == Err(RecvTimeoutError::Timeout) {
                let seconds = idle.fetch_add(1, Ordering::Relaxed);
                if seconds >= limit {
                    on_timeout(limit);
                    return;
                }
            }
        });

        Self {
            idle_seconds,
            _stop: stop,
        }
    }
}

/// Writes directly to stderr. The test harness shows `eprintln!` output only when the test ends.
pub(crate) fn report(message: &str) {
    let _ = writeln!(io::stderr(), "{message}");
}
