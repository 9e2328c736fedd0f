//! A process that is a member of a system.

use std::io;
use std::time::Duration;

use gorums_runtime::{Backoff, ManagerBuilder, System, SystemBuilder};

/// How often the members say something to each other.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(1);

/// Sets up the member `id` of a system. It notices within three seconds if one of the others hangs.
pub fn builder<A: Into<String>>(
    id: u32,
    members: impl IntoIterator<Item = (u32, A)>,
) -> SystemBuilder {
    System::builder(id, members).manager(attentive)
}

/// The manager notices within three seconds if a member hangs, and soon when it is back.
pub fn attentive(manager: ManagerBuilder) -> ManagerBuilder {
    let backoff = Backoff::new(Duration::from_millis(50), Duration::from_millis(500));
    manager
        .stream_keep_alive(KEEPALIVE_INTERVAL)
        .backoff(backoff)
}

/// Completes when the process is interrupted or terminated.
///
/// # Errors
///
/// If the process cannot wait for signals.
pub fn told_to_end() -> io::Result<impl Future<Output = ()> + Send> {
    #[cfg(unix)]
    let mut terminated = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::terminate())?;
    Ok(async move {
        #[cfg(unix)]
        let terminated = terminated.recv();
        #[cfg(not(unix))]
        let terminated = std::future::pending::<()>();
        tokio::select! {
            _ = tokio::signal::ctrl_c() => {}
            _ = terminated => {}
        }
    })
}
