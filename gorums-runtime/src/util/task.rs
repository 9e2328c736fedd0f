//! Groups of background tasks that close together.

use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::runtime::Handle;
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
