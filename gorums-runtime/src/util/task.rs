//! Background task groups, and the guards that bound their lifetime.

use std::convert::Infallible;
use std::future::{poll_fn, ready};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::task::AbortHandle;
use tokio_util::sync::CancellationToken;

use super::poll_on_wake::Seldom;

/// Spawns the tasks of one manager, or of one of its nodes: connections, and calls that nobody awaits.
#[derive(Clone, Debug)]
pub(crate) struct Tasks {
    runtime: Handle,
    closed: CancellationToken,
    close: Arc<Close>,
}

/// Whether tasks have to end, readable without a lock.
#[derive(Debug, Default)]
struct Close {
    is_set: AtomicBool,
    /// The flag of the parent, whose end also ends these tasks.
    parent: Option<Arc<Close>>,
}

impl Close {
    fn is_set(&self) -> bool {
        self.is_set.load(Ordering::Acquire)
            || self.parent.as_ref().is_some_and(|parent| parent.is_set())
    }
}

impl Tasks {
    /// Creates a spawner on the current tokio runtime.
    pub(crate) fn new() -> Self {
        Self {
            runtime: Handle::current(),
            closed: CancellationToken::new(),
            close: Arc::default(),
        }
    }

    /// Creates a spawner whose tasks end when those of this one do, or before.
    pub(crate) fn child(&self) -> Self {
        Self {
            runtime: self.runtime.clone(),
            closed: self.closed.child_token(),
            close: Arc::new(Close {
                is_set: AtomicBool::new(false),
                parent: Some(Arc::clone(&self.close)),
            }),
        }
    }

    /// Runs `task` until it completes or the tasks are closed.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) -> AbortHandle {
        self.spawn_boxed(task.boxed())
    }

    /// Tokio's part of a task is compiled again for each type of future, so there is one.
    fn spawn_boxed(&self, mut task: BoxFuture<'static, ()>) -> AbortHandle {
        let closed = self.closed.clone();
        let until_closed = async move {
            let mut closed = pin!(Seldom::new(closed.cancelled()));
            poll_fn(|cx| match closed.as_mut().poll(cx) {
                Poll::Ready(()) => Poll::Ready(()),
                Poll::Pending => task.as_mut().poll(cx),
            })
            .await;
        };
        self.runtime.spawn(until_closed).abort_handle()
    }

    /// Like [`spawn`](Self::spawn), but polls `task` once before it returns.
    pub(crate) fn start(&self, task: impl Future<Output = ()> + Send + 'static) -> AbortHandle {
        let mut task = task.boxed();
        // If the runtime made the first poll, a task that is started later could overtake this one. A closed runtime's
        // timers would panic.
        let ended = !self.is_closed() && {
            let _runtime = self.runtime.enter();
            task.as_mut().now_or_never().is_some()
        };
        self.spawn_boxed(if ended { ready(()).boxed() } else { task })
    }

    /// The runtime that the manager was created on.
    pub(crate) fn runtime(&self) -> &Handle {
        &self.runtime
    }

    /// Ends all tasks, including those that are spawned later.
    pub(crate) fn close(&self) {
        self.close.is_set.store(true, Ordering::Release);
        self.closed.cancel();
    }

    /// Ends all tasks after `grace`. If their runtime ends before, so do they.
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

    /// Whether all tasks have to end: the manager is closed, or the node was removed.
    pub(crate) fn is_closed(&self) -> bool {
        self.close.is_set()
    }

    /// Cancelled when all tasks have to end: the manager closes, or the node is removed.
    pub(crate) fn closed(&self) -> &CancellationToken {
        &self.closed
    }
}

impl hyper::rt::Executor<BoxFuture<'static, ()>> for Tasks {
    fn execute(&self, task: BoxFuture<'static, ()>) {
        self.spawn_boxed(task);
    }
}
/// A task that nobody needs any more once this is dropped.
pub(crate) struct AbortOnDrop(pub(crate) AbortHandle);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// How long a node's background work goes on once nobody holds a handle to the node.
const GRACE: Duration = Duration::from_secs(2);

/// Keeps the background work of one node alive. The work ends some time after the last clone is dropped, so it must not
/// hold a clone itself.
#[derive(Clone, Debug)]
pub(crate) struct Keep(#[expect(dead_code, reason = "it is held to be dropped")] Arc<Kept>);

#[derive(Debug)]
struct Kept {
    tasks: Tasks,
    _manager: RuntimeWatch,
}

impl Keep {
    pub(crate) fn new(tasks: Tasks, manager: RuntimeWatch) -> Self {
        Self(Arc::new(Kept {
            tasks,
            _manager: manager,
        }))
    }
}

impl Drop for Kept {
    fn drop(&mut self) {
        self.tasks.close_after(GRACE);
    }
}

/// Closes the tasks of a manager when their runtime ends, for those who wait for them on another runtime. Everything
/// that needs the tasks holds a clone.
#[derive(Clone, Debug)]
pub(crate) struct RuntimeWatch(
    #[expect(dead_code, reason = "it is held to be dropped")] Arc<oneshot::Sender<Infallible>>,
);

impl RuntimeWatch {
    pub(crate) fn new(tasks: &Tasks) -> Self {
        let (held, dropped) = oneshot::channel();
        let on_end = CloseOnDrop(Some(tasks.clone()));
        let closed = tasks.closed().clone();
        tasks.runtime().spawn(async move {
            tokio::select! {
                biased;
                _ = dropped => {}
                () = closed.cancelled() => {}
            }
            on_end.disarm();
        });
        Self(Arc::new(held))
    }
}

/// Closes tasks when dropped, unless disarmed.
struct CloseOnDrop(Option<Tasks>);

impl CloseOnDrop {
    fn disarm(mut self) {
        self.0 = None;
    }
}

impl Drop for CloseOnDrop {
    fn drop(&mut self) {
        if let Some(tasks) = &self.0 {
            tasks.close();
        }
    }
}
