//! Background task groups, and the guards that bound their lifetime.

use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::task::AbortHandle;
use tokio_util::sync::CancellationToken;

use super::delay::delayable;
use super::poll::poll_eagerly;
use super::until::until;

/// The background tasks of a manager or a node: connections and detached calls.
#[derive(Clone, Debug)]
pub(crate) struct Tasks {
    runtime: Handle,
    closed: CancellationToken,
    close: Arc<CloseFlag>,
}

/// A lock-free copy of a task group's cancellation state.
#[derive(Debug, Default)]
struct CloseFlag {
    is_set: AtomicBool,
    /// Closing the parent group also closes this one.
    parent: Option<Arc<CloseFlag>>,
}

impl CloseFlag {
    fn is_set(&self) -> bool {
        self.is_set.load(Ordering::Acquire)
            || self.parent.as_ref().is_some_and(|parent| parent.is_set())
    }
}

impl Tasks {
    /// Creates a task group on the current tokio runtime.
    pub(crate) fn new() -> Self {
        Self {
            runtime: Handle::current(),
            closed: CancellationToken::new(),
            close: Arc::default(),
        }
    }

    /// Creates a group that closes with this one, and can also be closed on its own.
    pub(crate) fn child(&self) -> Self {
        Self {
            runtime: self.runtime.clone(),
            closed: self.closed.child_token(),
            close: Arc::new(CloseFlag {
                is_set: AtomicBool::new(false),
                parent: Some(Arc::clone(&self.close)),
            }),
        }
    }

    /// Runs `task` until it completes or the group is closed.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) -> AbortHandle {
        self.spawn_boxed(delayable(task).boxed())
    }

    /// Spawns a boxed future, so that tokio's task code is instantiated only once.
    fn spawn_boxed(&self, task: BoxFuture<'static, ()>) -> AbortHandle {
        let closed = self.closed.clone();
        let until_closed = async move {
            until(closed.cancelled(), task).await;
        };
        self.runtime.spawn(delayable(until_closed)).abort_handle()
    }

    /// Like [`spawn`](Self::spawn), but polls `task` once first, so that tasks start in order.
    pub(crate) fn start(&self, task: impl Future<Output = ()> + Send + 'static) -> AbortHandle {
        let mut task = task.boxed();

        if !self.is_closed() {
            let has_ended = poll_eagerly(&mut task, &self.runtime).is_ready();
            if has_ended {
                // The caller still needs a handle.
                return self.spawn_boxed(ready(()).boxed());
            }
        }

        self.spawn_boxed(task)
    }

    /// Returns the runtime on which the group was created.
    pub(crate) fn runtime(&self) -> &Handle {
        &self.runtime
    }

    /// Cancels all tasks, including those spawned later.
    pub(crate) fn close(&self) {
        self.close.is_set.store(true, Ordering::Release);
        self.closed.cancel();
    }

    /// Closes the group after `grace`.
    pub(crate) fn close_after(&self, grace: Duration) {
        if self.is_closed() {
            return;
        }

        let tasks = self.clone();
        self.runtime.spawn(async move {
            let closed = tasks.closed.cancelled();
            if tokio::time::timeout(grace, closed).await.is_err() {
                tasks.close();
            }
        });
    }

    /// Returns whether the group is closed, because the manager was closed or the node was removed.
    pub(crate) fn is_closed(&self) -> bool {
        self.close.is_set()
    }

    /// Returns a token that is cancelled when the group closes.
    pub(crate) fn closed(&self) -> &CancellationToken {
        &self.closed
    }
}

impl hyper::rt::Executor<BoxFuture<'static, ()>> for Tasks {
    fn execute(&self, task: BoxFuture<'static, ()>) {
        self.spawn_boxed(task);
    }
}

/// The time for which a node's background tasks continue after its last handle is dropped.
pub(super) const DROP_GRACE_PERIOD: Duration = Duration::from_secs(2);

/// A guard that keeps a node's background tasks alive. They are cancelled a grace period after the
/// last clone is dropped, so they must not hold a clone themselves.
#[derive(Clone, Debug)]
pub(crate) struct TaskGuard(
    #[expect(dead_code, reason = "it is held to be dropped")] Arc<GuardState>,
);

#[derive(Debug)]
struct GuardState {
    tasks: Tasks,
    _manager: RuntimeWatch,
}

impl TaskGuard {
    pub(crate) fn new(tasks: Tasks, manager: RuntimeWatch) -> Self {
        Self(Arc::new(GuardState {
            tasks,
            _manager: manager,
        }))
    }
}

impl Drop for GuardState {
    fn drop(&mut self) {
        self.tasks.close_after(DROP_GRACE_PERIOD);
    }
}

/// A guard that closes a task group when its runtime shuts down, which wakes callers on other
/// runtimes. Every user of the group holds a clone.
#[derive(Clone, Debug)]
pub(crate) struct RuntimeWatch(
    #[expect(dead_code, reason = "it is held to be dropped")] Arc<oneshot::Sender<!>>,
);

impl RuntimeWatch {
    pub(crate) fn new(tasks: &Tasks) -> Self {
        Self::with_cleanup(tasks, || {})
    }

    /// Like [`new`](Self::new), but also runs `cleanup` if the group closes while it has users. The
    /// watch's task runs it, so it does not run under the locks of the caller of `close`.
    pub(crate) fn with_cleanup(tasks: &Tasks, cleanup: impl FnOnce() + Send + 'static) -> Self {
        let (held, dropped) = oneshot::channel();
        let close_on_drop = CloseOnDrop(Some((tasks.clone(), Box::new(cleanup))));
        let closed = tasks.closed().clone();

        // A runtime that shuts down drops this task before the task can disarm its guard.
        tasks.runtime().spawn(async move {
            tokio::select! {
                biased;
                () = closed.cancelled() => drop(close_on_drop),
                _ = dropped => close_on_drop.disarm(),
            }
        });

        Self(Arc::new(held))
    }
}

/// Closes tasks and runs their cleanup when dropped, unless disarmed.
struct CloseOnDrop(Option<(Tasks, Box<dyn FnOnce() + Send>)>);

impl CloseOnDrop {
    fn disarm(mut self) {
        self.0 = None;
    }
}

impl Drop for CloseOnDrop {
    fn drop(&mut self) {
        if let Some((tasks, cleanup)) = self.0.take() {
            tasks.close();
            cleanup();
        }
    }
}
