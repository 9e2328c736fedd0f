//! Ties the background tasks of a manager to its runtime, and to the end of the program.

use std::sync::{Arc, mpsc};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use futures::FutureExt;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::oneshot;
use tokio::task::coop::poll_proceed;

use super::sync::Mutex;
use super::task::Tasks;

/// The time for which a node's background tasks continue after its last handle is dropped.
pub(crate) const DROP_GRACE_PERIOD: Duration = Duration::from_secs(2);

/// A guard that closes a task group when its runtime shuts down, which wakes callers on other
/// runtimes. Every user of the group holds a clone.
#[derive(Clone, Debug)]
pub(crate) struct RuntimeWatch(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    tasks: Tasks,
    _held: oneshot::Sender<!>,
    /// Each task of [`RuntimeWatch::finish_before_exit`] holds a clone.
    unfinished: Option<mpsc::Sender<!>>,
    finished: Mutex<mpsc::Receiver<!>>,
}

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

        let (unfinished, finished) = mpsc::channel();
        Self(Arc::new(Shared {
            tasks: tasks.clone(),
            _held: held,
            unfinished: Some(unfinished),
            finished: Mutex::new(finished),
        }))
    }

    /// Runs `work` in `tasks`, and makes the drop of the last clone wait for it. Does nothing unless
    /// this thread may be about to end the runtime.
    pub(crate) fn finish_before_exit(
        &self,
        tasks: &Tasks,
        work: impl Future<Output = ()> + Send + 'static,
    ) {
        if may_wait_for(tasks) {
            let unfinished = self.0.unfinished.clone();
            tasks.spawn(work.map(|()| drop(unfinished)));
        }
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        self.unfinished = None;
        if may_wait_for(&self.tasks) {
            // No message can arrive, so this returns when the last sender is dropped.
            let Err(_) = self.finished.get_mut().recv_timeout(DROP_GRACE_PERIOD);
        }
    }
}

/// Returns whether this thread can wait for `tasks` without holding up any task or other executor.
/// That is so in the `block_on` of their multi-threaded runtime, as in `#[tokio::main]`.
fn may_wait_for(tasks: &Tasks) -> bool {
    let runtime = tasks.runtime();
    !tasks.is_closed()
        && runtime.runtime_flavor() == RuntimeFlavor::MultiThread
        && Handle::try_current().is_ok_and(|current| current.id() == runtime.id())
        && tokio::task::try_id().is_none()
        && is_polled_by_tokio()
}

/// Returns whether tokio is polling a future on this thread. A thread that has only entered a
/// runtime has its handle too, but no cooperative budget that could run out.
fn is_polled_by_tokio() -> bool {
    let mut cx = Context::from_waker(Waker::noop());
    let Poll::Ready(_restores_budget) = poll_proceed(&mut cx) else {
        return true;
    };

    // tokio 1 counts its budget in a byte.
    for _ in 0..u8::MAX {
        match poll_proceed(&mut cx) {
            Poll::Ready(unit) => unit.made_progress(),
            Poll::Pending => return true,
        }
    }
    false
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
