//! The time at which a call stops waiting for its nodes.

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::time::Instant;

use super::call_timer::CallTimer;
use super::in_flight::CancelReason;
use crate::client::node::Node;
use crate::client::options::CallOptions;
use crate::rpc::{Deadline, MethodDescriptor, StreamCounting};
use crate::util::Flag;

/// The limit of a call that has no timeout.
pub(crate) const DEFAULT_WAIT: Duration = Duration::from_secs(30);

const TOTAL_EXCEEDED: &str = "the call has no timeout, so it waited for the default of 30 s; \
                              change that with `with_timeout` or `default_timeout`";
const SILENCE_EXCEEDED: &str = "the call has no timeout, and no node replied for the default of \
                                30 s; change that with `with_timeout` or `default_timeout`";

tokio::task_local! {
    /// Whether the started call that is being polled has been detached.
    pub(crate) static IS_DETACHED: Arc<Flag>;
}

/// A timer for a call's deadline, or for the default limit of a call that has none.
///
/// The default is no deadline. It reaches neither servers nor stragglers, because a slow replica
/// would then miss the writes of decided calls.
pub(super) struct WaitLimit {
    timer: CallTimer,
    kind: Kind,
    cancels_rest: bool,
    is_decided: bool,
}

#[derive(Clone, Copy)]
enum Kind {
    /// The call's deadline, if it has one.
    Deadline,
    /// The default, from this time: the start of the call, or its decision.
    Total(Instant),
    /// The default, from the latest reply, which arrived at this time.
    Silence(Instant),
}

impl WaitLimit {
    #[inline(always)]
    pub(super) fn new(
        method: &MethodDescriptor,
        options: &CallOptions,
        deadline: Deadline,
        started_at: Instant,
    ) -> Self {
        let kind = if deadline.instant().is_some() || options.has_timeout() {
            Kind::Deadline
        } else if !method.streams_requests() && !method.streams_replies() {
            Kind::Total(started_at)
        } else if options.stream_counting() == Some(StreamCounting::WholeStreams) {
            Kind::Silence(started_at)
        } else {
            Kind::Deadline
        };

        let timer = match kind {
            Kind::Deadline => CallTimer::for_deadline(deadline),
            Kind::Total(_) | Kind::Silence(_) => CallTimer::for_limit(),
        };
        Self {
            timer,
            kind,
            cancels_rest: options.cancel_rest,
            is_decided: false,
        }
    }

    /// Records a streamed reply, or the end of a stream.
    pub(super) fn record_activity(&mut self) {
        if let Kind::Silence(since) = &mut self.kind {
            *since = Instant::now();
        }
    }

    /// Restarts the default limit for the rest of a decided call.
    pub(super) fn record_decision(&mut self) {
        self.is_decided = true;
        self.restart_default();
    }

    pub(super) fn restart_default(&mut self) {
        if let Kind::Total(since) | Kind::Silence(since) = &mut self.kind {
            *since = Instant::now();
        }
    }

    /// Returns the time of the decision, if the default limit counts from it.
    pub(super) fn decided_at(&self) -> Option<Instant> {
        match self.kind {
            Kind::Total(since) if self.is_decided => Some(since),
            _ => None,
        }
    }

    /// Returns whether the call is decided or detached, and allows stragglers.
    pub(super) fn leaves_stragglers(&self) -> bool {
        let is_detached = IS_DETACHED.try_with(|flag| flag.is_set()).unwrap_or(false);
        (self.is_decided || is_detached) && !self.cancels_rest
    }

    /// Names the default limit, if that is the `reason` for a cancellation.
    pub(super) fn explain<'a>(&self, reason: CancelReason<'a>) -> CancelReason<'a> {
        match (reason, self.kind) {
            (CancelReason::Deadline, Kind::Total(_)) => CancelReason::Default(TOTAL_EXCEEDED),
            (CancelReason::Deadline, Kind::Silence(_)) => CancelReason::Default(SILENCE_EXCEEDED),
            _ => reason,
        }
    }

    /// Polls for the limit. `node` is any node of the call.
    #[inline]
    pub(super) fn poll(&mut self, node: Option<&Node>, cx: &mut Context<'_>) -> Poll<()> {
        let Some(node) = node else {
            return Poll::Pending;
        };

        match self.kind {
            Kind::Deadline => self.timer.poll_deadline(node, cx),
            Kind::Total(since) | Kind::Silence(since) => {
                self.timer.poll_limit(since + DEFAULT_WAIT, node, cx)
            }
        }
    }

    /// Leaves the timer to the next call of the manager of `node`.
    #[inline]
    pub(super) fn release(&mut self, node: Option<&Node>) {
        self.timer.release(node);
    }
}
