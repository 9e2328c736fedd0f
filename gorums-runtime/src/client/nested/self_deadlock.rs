//! The turn that a handler keeps, as the calls that it makes see it.

use std::cell::Cell;
use std::future::poll_fn;
use std::panic::RefUnwindSafe;
use std::pin::pin;
use std::sync::{Arc, MutexGuard};

use futures::task::AtomicWaker;
use tonic::Status;

use super::parent::is_nested;
use crate::rpc::NodeId;
use crate::util::Mutex;

thread_local! {
    /// The call whose handler is being polled on this thread, if it has long kept others waiting.
    static CURRENT: Cell<Option<KeptTurn>> = const { Cell::new(None) };
}

/// A call whose handler keeps its turn while later requests of the same caller wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct KeptTurn {
    /// The member that has made the call.
    pub(crate) caller: NodeId,
    /// The call's number there.
    pub(crate) number: u64,
}

impl KeptTurn {
    /// Polls the handler that keeps the turn. What a handler has spawned does not see it, but for calls with a [`Waiter`]:
    /// nothing tells whether the handler waits for that.
    pub(crate) fn poll<T>(self, poll: impl FnOnce() -> T) -> T {
        let _reset = Reset(Self::replace(Some(self)));
        poll()
    }

    /// The turn that the handler keeps that is being polled, and so waits for whoever asks.
    #[inline]
    pub(crate) fn current() -> Option<Self> {
        // The thread-local is gone while the thread ends.
        CURRENT.try_with(Cell::get).ok().flatten()
    }

    /// Notes that the handler that is being polled has released its turn.
    pub(crate) fn release() {
        Self::replace(None);
    }

    /// The status of a call that waits behind the handler that waits for it.
    pub(crate) fn status() -> Status {
        Status::failed_precondition(
            "the handler that waits for this call keeps its turn, and the call can only be handled after it: call ctx.release() first",
        )
    }

    fn replace(next: Option<Self>) -> Option<Self> {
        CURRENT
            .try_with(|current| current.replace(next))
            .ok()
            .flatten()
    }
}

/// Shows a call that runs in a task of its own the turn that the handler keeps that waits for it. Does nothing for calls that
/// no handler makes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Waiter(Option<Arc<Waiting>>);

#[derive(Debug, Default)]
struct Waiting {
    turn: Mutex<Option<KeptTurn>>,
    /// Wakes the task.
    task: AtomicWaker,
}

// Programs catch panics around calls. None leaves the waker half set.
impl RefUnwindSafe for Waiting {}

impl Waiter {
    /// Whoever waits for a call that is made now.
    pub(crate) fn new() -> Self {
        Self(is_nested().then(Arc::default))
    }

    /// Notes that the handler that is being polled waits for the call.
    #[inline]
    pub(crate) fn note(&self) {
        if let Some(waiting) = &self.0
            && let Some(turn) = KeptTurn::current()
        {
            *waiting.turn() = Some(turn);
            waiting.task.wake();
        }
    }

    /// Awaits `result`, which comes from the call's task.
    pub(crate) async fn wait<F: Future>(&self, result: F) -> F::Output {
        let mut result = pin!(result);
        poll_fn(|cx| {
            self.note();
            result.as_mut().poll(cx)
        })
        .await
    }

    /// Runs the call in its task.
    pub(crate) async fn run<F: Future>(self, call: F) -> F::Output {
        let Some(waiting) = self.0 else {
            return call.await;
        };
        let mut call = pin!(call);
        poll_fn(|cx| {
            waiting.task.register(cx.waker());
            let turn = waiting.turn().take();
            match turn {
                Some(turn) => turn.poll(|| call.as_mut().poll(cx)),
                None => call.as_mut().poll(cx),
            }
        })
        .await
    }
}

impl Waiting {
    fn turn(&self) -> MutexGuard<'_, Option<KeptTurn>> {
        self.turn.lock()
    }
}

/// Puts back what was current, also after a panic.
struct Reset(Option<KeptTurn>);

impl Drop for Reset {
    fn drop(&mut self) {
        KeptTurn::replace(self.0);
    }
}
