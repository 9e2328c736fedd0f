//! Delays the end of `main` until a manager's last requests have finished.

use std::sync::{Arc, mpsc};
use std::task::{Context, Poll, Waker};

use futures::FutureExt;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::task::coop::poll_proceed;

use super::sync::Mutex;
use super::task::{DROP_GRACE_PERIOD, Tasks};

/// A guard whose last clone waits for unfinished work when it is dropped, if its thread may be about
/// to end the runtime. Only the user's handles hold one, because a task cannot wait.
#[derive(Clone, Debug)]
pub(crate) struct ExitWait(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    tasks: Tasks,
    /// Each task of [`ExitWait::finish`] holds a clone.
    unfinished: Option<mpsc::Sender<!>>,
    finished: Mutex<mpsc::Receiver<!>>,
}

impl ExitWait {
    /// Creates the guard of the manager that owns `tasks`.
    pub(crate) fn new(tasks: &Tasks) -> Self {
        let (unfinished, finished) = mpsc::channel();
        Self(Arc::new(Shared {
            tasks: tasks.clone(),
            unfinished: Some(unfinished),
            finished: Mutex::new(finished),
        }))
    }

    /// Runs `work` in `tasks`, and makes the last clone wait for it. Does nothing if this thread
    /// could not wait.
    pub(crate) fn finish(&self, tasks: &Tasks, work: impl Future<Output = ()> + Send + 'static) {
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
