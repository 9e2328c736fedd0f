//! Detects a handler that awaits a call to its own process while it blocks that call's stream.

use std::cell::RefCell;
use std::future::poll_fn;
use std::panic::RefUnwindSafe;
use std::pin::pin;
use std::sync::Arc;

use futures::task::AtomicWaker;
use tonic::Status;

use super::parent::is_nested;
use crate::rpc::NodeId;
use crate::util::{Mutex, ThreadScope};

thread_local! {
    /// The call whose handler is being polled on this thread, if it has been blocking its stream.
    static CURRENT: RefCell<Option<BlockingCall>> = const { RefCell::new(None) };
}

/// A call whose handler holds the dispatch slot while later requests from the same caller wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BlockingCall {
    /// The member that made the call.
    pub(crate) caller: NodeId,
    /// The id that the caller assigned to the call.
    pub(crate) call_id: u64,
}

impl BlockingCall {
    /// Runs `poll` with this call as the current blocking call.
    ///
    /// Spawned tasks do not inherit it, because the handler may not be waiting for them. Spawned
    /// calls receive it through a [`Waiter`].
    pub(crate) fn poll<T>(self, poll: impl FnOnce() -> T) -> T {
        let mut slot = Some(self);
        let _scope = ThreadScope::enter(&CURRENT, &mut slot);
        poll()
    }

    /// Runs `poll` for a call that the current handler does not wait for.
    pub(crate) fn suspend<T>(poll: impl FnOnce() -> T) -> T {
        let mut slot = None;
        let _scope = ThreadScope::enter(&CURRENT, &mut slot);
        poll()
    }

    /// Returns the call whose handler is being polled, if that handler is blocking its stream.
    #[inline]
    pub(crate) fn current() -> Option<Self> {
        CURRENT.with_borrow(|current| *current)
    }

    /// Records that the current handler has released its dispatch slot.
    pub(crate) fn release() {
        CURRENT.set(None);
    }

    /// Returns the status for a call that is queued behind the handler that awaits it.
    pub(crate) fn status() -> Status {
        Status::failed_precondition(
            "deadlock: this call is queued behind the handler that awaits it; call ctx.release() first",
        )
    }
}

/// A link from a spawned call to the handler that awaits it, so that the call can detect a
/// self-deadlock. It is empty for calls made outside a handler.
#[derive(Clone, Debug, Default)]
pub(crate) struct Waiter(Option<Arc<Waiting>>);

#[derive(Debug, Default)]
struct Waiting {
    blocking: Mutex<Option<BlockingCall>>,
    /// Wakes the call's task.
    task: AtomicWaker,
}

// Call handles must stay usable with `catch_unwind`. A panic cannot corrupt the waker.
impl RefUnwindSafe for Waiting {}

impl Waiter {
    pub(crate) fn new() -> Self {
        Self(is_nested().then(Arc::default))
    }

    /// Records that the current handler awaits the call.
    #[inline]
    pub(crate) fn register(&self) {
        if let Some(waiting) = &self.0
            && let Some(blocking) = BlockingCall::current()
        {
            *waiting.blocking.lock() = Some(blocking);
            waiting.task.wake();
        }
    }

    /// Awaits `result`, which the call's task produces.
    pub(crate) async fn wait<F: Future>(&self, result: F) -> F::Output {
        let mut result = pin!(result);
        poll_fn(|cx| {
            self.register();
            result.as_mut().poll(cx)
        })
        .await
    }

    /// Drives `call` on behalf of the awaiting handler. Runs in the call's task.
    pub(crate) async fn run<F: Future>(self, call: F) -> F::Output {
        let Some(waiting) = self.0 else {
            return call.await;
        };

        let mut call = pin!(call);
        poll_fn(|cx| {
            waiting.task.register(cx.waker());
            let blocking = waiting.blocking.lock().take();
            match blocking {
                Some(blocking) => blocking.poll(|| call.as_mut().poll(cx)),
                None => call.as_mut().poll(cx),
            }
        })
        .await
    }
}
