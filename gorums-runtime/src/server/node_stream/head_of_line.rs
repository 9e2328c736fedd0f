//! Detects head-of-line blocking: a slow handler that holds up the requests behind it.

use std::task;
use std::time::Duration;

use crate::observe::telemetry;
use crate::rpc::DeadlineTimer;
use crate::server::handler::Context;

/// Time between checks while requests are queued.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The check from which the client is notified. The first one runs as soon as a request waits.
const CHECKS_BEFORE_NOTICE: u32 = 2;

/// The check from which the stream counts as stalled.
const CHECKS_BEFORE_STALL: u32 = 3;

/// The check at which a blocking handler is logged, one second after the first.
const CHECKS_BEFORE_LOG: u32 = 11;

/// The check from which a deadlock is likelier than a slow peer, five seconds after the first.
const CHECKS_BEFORE_DEADLOCK: u32 = 51;

/// Monitor for the handler in a stream's dispatch slot. That handler deadlocks if it waits, through
/// a peer, for a request queued behind it.
#[derive(Debug, Default)]
pub(super) struct BlockingDetector {
    /// Timer for the next check, while requests are queued.
    next: Option<DeadlineTimer>,
    /// The number of checks that found the same handler blocking.
    checks: u32,
    /// The backlog length when the client was last notified.
    notified: usize,
}

/// The result of a check.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Blocking {
    /// Whether a notice for the client is due.
    pub(super) should_notify: bool,
    /// Whether no handler has started for several checks.
    pub(super) is_stalled: bool,
}

impl BlockingDetector {
    /// Resets the counters when a new handler starts.
    #[inline]
    pub(super) fn reset(&mut self) {
        self.checks = 0;
        self.notified = 0;
    }

    /// Returns whether the handler has blocked the stream long enough to be logged.
    #[inline]
    pub(super) fn is_reported(&self) -> bool {
        self.checks >= CHECKS_BEFORE_LOG
    }

    /// Returns whether the handler has blocked the stream for so long that it may be deadlocked.
    #[inline]
    pub(super) fn suspects_deadlock(&self) -> bool {
        self.checks >= CHECKS_BEFORE_DEADLOCK
    }

    /// Runs a check if one is due, and schedules the next. `holder` blocks `waiting` requests.
    /// Call this before the stream's task goes idle.
    #[inline]
    pub(super) fn check(
        &mut self,
        holder: Option<&Context>,
        waiting: usize,
        cx: &mut task::Context<'_>,
    ) -> Blocking {
        match (&self.next, holder) {
            (None, None) => Blocking::default(),
            (Some(next), _) if !next.has_fired() => Blocking::default(),
            (Some(_), None) => {
                *self = Self::default();
                Blocking::default()
            }
            (_, Some(holder)) => {
                self.next = Some(DeadlineTimer::wake_after(CHECK_INTERVAL, cx));

                self.checks = self.checks.saturating_add(1);
                // A call that waits at the gate has no handler to blame.
                if self.checks == CHECKS_BEFORE_LOG && !holder.is_gated() {
                    report(holder, waiting, cx);
                }

                // Notify again only if the backlog has grown.
                let should_notify = self.checks >= CHECKS_BEFORE_NOTICE && waiting > self.notified;
                if should_notify {
                    self.notified = waiting;
                }

                let is_stalled = self.checks >= CHECKS_BEFORE_STALL;
                Blocking {
                    should_notify,
                    is_stalled,
                }
            }
        }
    }
}

/// Logs a blocking handler, with a remedy.
fn report(holder: &Context, waiting: usize, cx: &mut task::Context<'_>) {
    let hint = if holder.poll_released(cx).is_ready() {
        "the client has reached its limit of concurrent handlers: raise StreamLimits::handlers"
    } else {
        "call ctx.release() before the handler waits for others"
    };

    let caller = holder.peer();
    let address = holder.peer_address();
    telemetry::handler_blocks_stream(holder.method(), caller, address, waiting, hint);
}
