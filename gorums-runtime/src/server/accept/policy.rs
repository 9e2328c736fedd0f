//! The signals and timeouts that close a server's connections.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::FutureExt;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

use super::limit::Ticket;
use crate::net::flow::Announced;
use crate::net::io::PingSettings;
use crate::observe::metrics::ServerMeter;
use crate::rpc::{Deadline, DeadlineTimer};
use crate::util::{MemoryBudget, WarningLimits};

/// The default limit of hyper 1 on the headers of a request.
pub(super) const DEFAULT_MAX_HEADER_BYTES: u32 = 16 * 1024;

pub(super) type Cancelled = Pin<Box<WaitForCancellationFutureOwned>>;

/// The two events that close a connection whose handshakes are incomplete.
pub(super) struct Handshake {
    timeout: DeadlineTimer,
    stopping: Cancelled,
}

impl Handshake {
    pub(super) fn start(policy: &ClosePolicy) -> Self {
        Self {
            timeout: after(policy.handshake_timeout),
            stopping: cancelled(&policy.stopping),
        }
    }

    pub(super) fn poll_aborted(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.timeout.poll_unpin(cx).is_ready() {
            return Poll::Ready(());
        }
        self.stopping.poll_unpin(cx)
    }
}

/// The signals, timeouts and limits that all connections of a server share.
#[derive(Clone, Debug)]
pub(crate) struct ClosePolicy {
    /// Cancelled when all connections have to close.
    pub(crate) close: CancellationToken,
    /// Cancelled when the server shuts down, which closes connections whose handshakes are
    /// incomplete.
    pub(crate) stopping: CancellationToken,
    pub(crate) memory: Arc<MemoryBudget>,
    /// Max duration of the TLS handshake and the preface, and of a direct stream until it is
    /// accepted.
    pub(crate) handshake_timeout: Duration,
    /// Max time that a write may stay blocked, or its bytes in the socket of a closed connection.
    pub(crate) stall_timeout: Duration,
    /// `None` if pings are off, or hyper enforces their timeout.
    pub(crate) keep_alive: Option<PingSettings>,
    /// How long a client that sends keepalives may be silent.
    pub(crate) silence_timeout: Option<Duration>,
    /// How long clients may stay on a connection after its GOAWAY.
    pub(crate) grace: Duration,
    /// `None` leaves h2's settings as they are.
    pub(crate) announced: Option<Announced>,
    pub(crate) warnings: Arc<WarningLimits>,
    pub(crate) meter: ServerMeter,
}

impl ClosePolicy {
    /// Waits until the server closes the connection with this `ticket`, or all of them.
    pub(super) fn closed(&self, ticket: Option<&Ticket>) -> Cancelled {
        cancelled(ticket.map_or(&self.close, |ticket| &ticket.close))
    }

    /// Returns how long a connection discards input after the server's last write.
    ///
    /// TCP resets a closed socket that receives data, such as a WINDOW_UPDATE or a keepalive. The
    /// reset destroys replies that the client has not read yet.
    pub(super) fn linger_time(&self) -> Duration {
        self.grace.max(self.stall_timeout)
    }
}

fn cancelled(token: &CancellationToken) -> Cancelled {
    Box::pin(token.clone().cancelled_owned())
}

pub(super) fn after(time: Duration) -> DeadlineTimer {
    Deadline::after(Some(time)).timer()
}
