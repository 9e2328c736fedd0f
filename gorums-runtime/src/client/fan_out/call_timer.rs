//! The timer of a call, which reuses those of its manager's earlier calls.

use std::future::pending;
use std::task::{Context, Poll, ready};

use futures::FutureExt;
use futures::future::{BoxFuture, MaybeDone, maybe_done};
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep_until};
use tokio_util::task::AbortOnDropHandle;

use crate::client::node::Node;
use crate::rpc::{Deadline, DeadlineTimer};

/// A timer for a call's deadline, or for a limit that the runtime has chosen.
///
/// The `node` that its methods take is any node of the call.
pub(crate) struct CallTimer {
    /// For a limit, it is unset until the first poll, and may fire early.
    timer: DeadlineTimer,
    /// Replaces the timer of a limit while the caller is outside the manager's runtime.
    remote: Option<Box<MaybeDone<BoxFuture<'static, ()>>>>,
}

impl CallTimer {
    /// Creates a timer for [`poll_deadline`](Self::poll_deadline).
    #[inline(always)]
    pub(super) fn for_deadline(deadline: Deadline) -> Self {
        Self {
            timer: deadline.timer(),
            remote: None,
        }
    }

    /// Creates a timer for [`poll_limit`](Self::poll_limit).
    #[inline(always)]
    pub(crate) fn for_limit() -> Self {
        Self {
            timer: DeadlineTimer::Never,
            remote: None,
        }
    }

    #[inline]
    pub(super) fn poll_deadline(&mut self, node: &Node, cx: &mut Context<'_>) -> Poll<()> {
        node.manager_options().spare_timers.lend(&mut self.timer);
        self.timer.poll_unpin(cx)
    }

    /// Polls for the time `at`, which must not be earlier than in the last poll. This works on any
    /// executor, because a caller that has asked for no timeout may have no timers.
    #[inline]
    pub(crate) fn poll_limit(
        &mut self,
        at: Instant,
        node: &Node,
        cx: &mut Context<'_>,
    ) -> Poll<()> {
        let spares = &node.manager_options().spare_timers;
        if let DeadlineTimer::Set(_) = self.timer {
            ready!(self.timer.poll_unpin(cx));
        } else if let Some(remote) = &mut self.remote {
            ready!(remote.poll_unpin(cx));
        } else if spares.lend_running(&mut self.timer, at, cx) {
            return Poll::Pending;
        }
        self.restart(at, node, cx)
    }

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

    /// Moves the timer to the manager's `runtime`, unless that is the current one.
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

    /// Leaves the timer to the next call of the manager.
    #[inline]
    pub(crate) fn release(&mut self, node: Option<&Node>) {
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
