//! The runtime, the log, the signals and the exit of a command.

use std::process::{self, ExitCode};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};
use std::{io, thread};

use futures::FutureExt;
use gorums_runtime::Server;
use tokio::runtime::Runtime;
use tracing_subscriber::filter::LevelFilter;

use super::{Failure, output};
use crate::Error;
use crate::member::OpenFiles;

/// The time that the runtime gets at the exit to drop its tasks.
const MAX_RUNTIME_SHUTDOWN_TIME: Duration = Duration::from_millis(500);

/// The time from a signal, or from the end of a command, to the end of the process.
const MAX_SHUTDOWN_TIME: Duration = Duration::from_secs(Server::DEFAULT_GRACE.as_secs() + 5);

/// The exit code that clap uses for invalid arguments.
const USAGE_EXIT_CODE: u8 = 2;

/// The resources of a command that outlive its runtime.
pub(super) struct Process {
    pub(super) files: OpenFiles,
    /// A message starts the limit on the shutdown, and closing the channel ends it. This is declared
    /// after `files`, so that the limit covers their closing.
    watchdog: mpsc::Sender<()>,
}

impl Process {
    /// Runs `command`, prints its error, and returns its exit code.
    pub(super) fn run(command: impl AsyncFnOnce(&Self) -> Result<ExitCode, Failure>) -> ExitCode {
        // This fails if the program has a subscriber of its own.
        let _ = tracing_subscriber::fmt()
            .with_max_level(LevelFilter::INFO)
            .with_writer(io::stderr)
            // Otherwise, logging panics if stderr is a full disk or a closed pipe.
            .log_internal_errors(false)
            .try_init();

        let (process, runtime) = match Self::start() {
            Ok(started) => started,
            Err(error) => return fail(format!("cannot start the runtime: {error}").into()),
        };

        let code = runtime.block_on(command(&process)).unwrap_or_else(fail);
        let _ = process.watchdog.send(());

        // Dropping the runtime would wait for each lookup, for as long as the name servers are silent.
        runtime.shutdown_timeout(MAX_RUNTIME_SHUTDOWN_TIME);

        // The process has the last handles, so that timeout does not cut short the closing of a file.
        drop(process);
        code
    }

    fn start() -> io::Result<(Self, Runtime)> {
        let (watchdog, messages) = mpsc::channel();
        // A thread, because the runtime may shut down first.
        thread::Builder::new().spawn(move || enforce_shutdown(&messages))?;

        let files = OpenFiles::default();
        Ok((Self { files, watchdog }, Runtime::new()?))
    }

    /// Returns a future that completes when the process is told to stop. The signal starts the limit
    /// on the shutdown, even if the main thread is blocked.
    pub(super) fn stop_signal(&self) -> Result<impl Future<Output = ()> + Clone + use<>, Failure> {
        let signal = signal().map_err(|error| format!("cannot handle signals: {error}"))?;
        let signal = signal.shared();

        let watchdog = self.watchdog.clone();
        tokio::spawn(signal.clone().map(move |()| watchdog.send(())));
        Ok(signal)
    }
}

fn fail(error: Failure) -> ExitCode {
    output::warn(&error);
    match error.downcast_ref() {
        Some(Error::Usage(_)) => ExitCode::from(USAGE_EXIT_CODE),
        _ => ExitCode::FAILURE,
    }
}

/// Ends the process unless the channel closes soon after its first message. A stalled disk can block
/// the main thread while it opens or closes a file.
fn enforce_shutdown(messages: &mpsc::Receiver<()>) {
    if messages.recv().is_err() {
        return;
    }

    let deadline = Instant::now() + MAX_SHUTDOWN_TIME;
    loop {
        match messages.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
            Ok(()) => {}
            Err(RecvTimeoutError::Disconnected) => return,
            Err(RecvTimeoutError::Timeout) => break,
        }
    }

    output::warn(format_args!(
        "the shutdown did not complete within {MAX_SHUTDOWN_TIME:?}; check the disk and the host's load"
    ));
    process::exit(1);
}

/// Returns a future that completes on SIGINT or SIGTERM.
#[cfg(unix)]
fn signal() -> io::Result<impl Future<Output = ()>> {
    use tokio::signal::unix::{SignalKind, signal};

    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    })
}

/// Returns a future that completes on Ctrl-C.
#[cfg(windows)]
fn signal() -> io::Result<impl Future<Output = ()>> {
    let mut ctrl_c = tokio::signal::windows::ctrl_c()?;
    Ok(async move {
        ctrl_c.recv().await;
    })
}
