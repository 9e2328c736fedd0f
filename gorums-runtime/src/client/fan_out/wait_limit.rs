//! The time at which a call stops waiting for its nodes.

use std::future::pending;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, MaybeDone, maybe_done};
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep_until};
use tokio_util::task::AbortOnDropHandle;

use super::in_flight::CancelReason;
use super::scope::CallScope;
use crate::client::node::Node;
use crate::client::options::CallOptions;
use crate::rpc::{DeadlineTimer, MethodDescriptor, StreamCounting};

/// The limit of a call that has no timeout.
const DEFAULT_WAIT: Duration = Duration::from_secs(30);

const TOTAL_EXCEEDED: &str = "the call has no timeout, so it waited for the default of 30 s; \
                              change that with `with_timeout` or `default_timeout`";
const SILENCE_EXCEEDED: &str = "the call has no timeout, and no node replied for the default of \
                                30 s; change that with `with_timeout` or `default_timeout`";

/// A timer for a call's deadline, or for the default limit of a call that has none.
///
/// The default is no deadline. It reaches neither servers nor stragglers, because a slow replica
/// would then miss the writes of decided calls.
pub(super) struct WaitLimit {
    timer: DeadlineTimer,
    kind: Kind,
    /// Replaces the default's timer while the caller is outside the manager's runtime.
    remote: Option<Box<MaybeDone<BoxFuture<'static, ()>>>>,
}

#[derive(Clone, Copy)]
enum Kind {
    /// The call's deadline, if it has one.
    Deadline,
    /// The default, from the start of the call.
    Total,
    /// The default, from the latest reply, which arrived at this time.
    Silence(Instant),
}

impl WaitLimit {
    #[inline]
    pub(super) fn new(method: &MethodDescriptor, options: &CallOptions, scope: &CallScope) -> Self {
        let kind = if scope.deadline.instant().is_some() || options.has_timeout() {
            Kind::Deadline
        } else if !method.streams_requests() && !method.streams_replies() {
            Kind::Total
        } else if options.stream_counting() == Some(StreamCounting::WholeStreams) {
            Kind::Silence(scope.started_at)
        } else {
            Kind::Deadline
        };

        let timer = match kind {
            Kind::Deadline => scope.deadline.timer(),
            Kind::Total | Kind::Silence(_) => DeadlineTimer::At(scope.started_at + DEFAULT_WAIT),
        };
        Self {
            timer,
            kind,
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

    /// Names the default limit, if that is the `reason` for a cancellation.
    pub(super) fn explain<'a>(&self, reason: CancelReason<'a>) -> CancelReason<'a> {
        match (reason, self.kind) {
            (CancelReason::Deadline, Kind::Total) => CancelReason::Default(TOTAL_EXCEEDED),
            (CancelReason::Deadline, Kind::Silence(_)) => CancelReason::Default(SILENCE_EXCEEDED),
            _ => reason,
        }
    }

    /// Polls for the limit. `node` is any node of the call.
    #[inline]
    pub(super) fn poll(&mut self, node: Option<&Node>, cx: &mut Context<'_>) -> Poll<()> {
        loop {
            ready!(self.poll_timer(node, cx));

            let Kind::Silence(since) = self.kind else {
                return Poll::Ready(());
            };
            if since.elapsed() >= DEFAULT_WAIT {
                return Poll::Ready(());
            }
            self.timer = DeadlineTimer::At(since + DEFAULT_WAIT);
            self.remote = None;
        }
    }

    #[inline]
    fn poll_timer(&mut self, node: Option<&Node>, cx: &mut Context<'_>) -> Poll<()> {
        if let DeadlineTimer::At(_) = self.timer
            && let Some(node) = node
        {
            node.manager_options().spare_timers.lend(&mut self.timer);
            if let DeadlineTimer::At(at) = self.timer
                && !matches!(self.kind, Kind::Deadline)
            {
                self.move_if_foreign(at, node.tasks().runtime());
            }
        }

        match &mut self.remote {
            None => self.timer.poll_unpin(cx),
            Some(remote) => remote.poll_unpin(cx),
        }
    }

    /// Moves the timer to the manager's `runtime`, unless that is the current one. A caller that
    /// has asked for no timeout may run on an executor without timers.
    #[cold]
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
