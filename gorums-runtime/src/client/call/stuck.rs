//! Ends the waits for a stuck node that would otherwise do harm.
//!
//! | Call | The harm of its wait |
//! |---|---|
//! | a multicast | Its caller sends nothing more to the other nodes. |
//! | a detached call to one node | No caller feels backpressure, so the requests pile up. |

use std::task::{Context, Poll, ready};

use tokio::time::Instant;

use super::one_way_send::PendingSend;
use crate::client::fan_out::{CallTimer, FanOut, IS_DETACHED};
use crate::client::node::Node;
use crate::rpc::STUCK_AFTER;

/// The timer with which an awaited multicast notices stuck nodes.
pub(super) struct MulticastWatch {
    timer: CallTimer,
    checks_at: Instant,
    /// Any node of the call, for the timer.
    node: Node,
}

impl MulticastWatch {
    /// Creates the watch of a call that started at `started_at`, unless no request is left.
    pub(super) fn new(sending: &[PendingSend], started_at: Instant) -> Option<Self> {
        let stuck_times = sending.iter().filter_map(PendingSend::stuck_at);
        Some(Self {
            timer: CallTimer::for_limit(),
            checks_at: stuck_times.fold(started_at + STUCK_AFTER, Instant::min),
            node: sending.first()?.node().without_guard(),
        })
    }

    /// Fails the requests to stuck nodes, and wakes the task when another node may be stuck.
    pub(super) fn fail_stuck(&mut self, sending: &[PendingSend], cx: &mut Context<'_>) {
        while self
            .timer
            .poll_limit(self.checks_at, &self.node, cx)
            .is_ready()
        {
            let now = Instant::now();
            self.checks_at = now + STUCK_AFTER;

            for request in sending {
                match request.stuck_at() {
                    Some(stuck_at) if stuck_at <= now => request.fail_as_stuck(),
                    Some(stuck_at) => self.checks_at = self.checks_at.min(stuck_at),
                    None => {}
                }
            }
        }
    }
}

impl Drop for MulticastWatch {
    fn drop(&mut self) {
        self.timer.release(Some(&self.node));
    }
}

/// The timer with which a started call to one node notices, once it is detached, that its request
/// waits for a stuck node.
pub(super) struct DetachedWatch(CallTimer);

impl DetachedWatch {
    pub(super) fn new() -> Self {
        Self(CallTimer::for_limit())
    }

    /// Polls for the time at which the call must fail.
    pub(super) fn poll_stuck(&mut self, fan_out: &mut FanOut, cx: &mut Context<'_>) -> Poll<()> {
        ready!(
            IS_DETACHED
                .try_with(|flag| flag.poll_set(cx))
                .unwrap_or(Poll::Pending)
        );
        let Some(stuck_at) = fan_out.stuck_at() else {
            return Poll::Pending;
        };

        // At the default limit, the call would leave its request waiting without this watch.
        fan_out.restart_default_limit();
        self.0.poll_limit(stuck_at, &fan_out.nodes()[0], cx)
    }
}
