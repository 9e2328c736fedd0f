//! The time at which a call stops waiting for its nodes.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, MaybeDone, maybe_done};
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep_until};
use tokio_util::task::AbortOnDropHandle;

use super::in_flight::CancelReason;
use crate::client::node::Node;
use crate::client::options::CallOptions;
use crate::rpc::{Deadline, DeadlineTimer, MethodDescriptor, StreamCounting};

/// The limit of a call that has no timeout.
const DEFAULT_WAIT: Duration = Duration::from_secs(30);

const TOTAL_EXCEEDED: &str = "the call has no timeout, so it waited for the default of 30 s; \
                              change that with `with_timeout` or `default_timeout`";
const SILENCE_EXCEEDED: &str = "the call has no timeout, and no node replied for the default of \
                                30 s; change that with `with_timeout` or `default_timeout`";

tokio::task_local! {
    /// Whether the started call that is being polled has been detached.
    pub(crate) static IS_DETACHED: Arc<AtomicBool>;
}

/// A timer for a call's deadline, or for the default limit of a call that has none.
///
/// The default is no deadline. It reaches neither servers nor stragglers, because a slow replica
/// would then miss the writes of decided calls.
pub(super) struct WaitLimit {
    /// For the default, it is unset until the first poll, and may fire early.
    timer: DeadlineTimer,
    kind: Kind,
    cancels_rest: bool,
    /// Replaces the default's timer while the caller is outside the manager's runtime.
    remote: Option<Box<MaybeDone<BoxFuture<'static, ()>>>>,
}

#[derive(Clone, Copy)]
enum Kind {
    /// The call's deadline, if it has one.
    Deadline,
    /// The default, from the start of the call at this time.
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
            Kind::Deadline => deadline.timer(),
            Kind::Total(_) | Kind::Silence(_) => DeadlineTimer::Never,
        };
        Self {
            timer,
            kind,
            cancels_rest: options.cancel_rest,
            remote: None,
        }
    }

    /// Records a streamed reply, or the end of a stream.
    pub(super) fn record_activity(&mut self) {
        if let Kind::Silence(since) = &mut self.kind {
            *since = Instant::now();
        }
    }

    /// Removes the default limit, which does not apply to the stragglers of a decided call.
    pub(super) fn lift_default(&mut self, node: Option<&Node>) {
        if !matches!(self.kind, Kind::Deadline) {
            self.release(node);
            self.timer = DeadlineTimer::Never;
            self.kind = Kind::Deadline;
            self.remote = None;
        }
    }

    /// Returns whether the call is detached, and allows stragglers.
    pub(super) fn leaves_stragglers(&self) -> bool {
        let is_detached = IS_DETACHED.try_with(|flag| flag.load(Ordering::Relaxed));
        is_detached.unwrap_or(false) && !self.cancels_rest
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
        let spares = &node.manager_options().spare_timers;

        let (Kind::Total(since) | Kind::Silence(since)) = self.kind else {
            spares.lend(&mut self.timer);
            return self.timer.poll_unpin(cx);
        };

        if let DeadlineTimer::Set(_) = self.timer {
            ready!(self.timer.poll_unpin(cx));
        } else if let Some(remote) = &mut self.remote {
            ready!(remote.poll_unpin(cx));
        } else if spares.lend_running(&mut self.timer, since + DEFAULT_WAIT, cx) {
            return Poll::Pending;
        }
        self.restart(since + DEFAULT_WAIT, node, cx)
    }

    /// Starts a timer for the default, which ends `at` that time.
    #[inline(never)]
    fn restart(&mut self, at: Instant, node: &Node, cx: &mut Context<'_>) -> Poll<()> {
        if at <= Instant::now() {
            return Poll::Ready(());
        }

        self.timer = DeadlineTimer::At(at);
        self.remote = None;
        node.manager_options().spare_timers.lend(&mut self.timer);
        if let DeadlineTimer::At(_) = self.timer {
            self.move_if_foreign(at, node.tasks().runtime());
        }

        match &mut self.remote {
            None => self.timer.poll_unpin(cx),
            Some(remote) => remote.poll_unpin(cx),
        }
    }

    /// Moves the timer to the manager's `runtime`, unless that is the current one. A caller that
    /// has asked for no timeout may run on an executor without timers.
    fn move_if_foreign(&mut self, at: Instant, runtime: &Handle) {
        if Handle::try_current().is_ok_and(|current| current.id() == runtime.id()) {
            return;
        }

        let task = AbortOnDropHandle::new(runtime.spawn(async move { sleep_until(at).await }));
        let fired = async move {
            if task.await.is_err() {
                // The runtime has shut down, which fails the requests with that cause.
                pending().await
            }
        };
        self.remote = Some(Box::new(maybe_done(fired.boxed())));
        self.timer = DeadlineTimer::Never;
    }

    /// Leaves the timer to the next call of the manager of `node`.
    #[inline]
    pub(super) fn release(&mut self, node: Option<&Node>) {
        if let DeadlineTimer::Set(_) = self.timer
            && let Some(node) = node
            && !node.tasks().is_closed()
        {
            let timer = std::mem::replace(&mut self.timer, DeadlineTimer::Never);
            node.manager_options()
                .spare_timers
                .keep(timer, node.tasks().runtime());
        }
    }
}
