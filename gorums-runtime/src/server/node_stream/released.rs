//! Tracks the handlers that have released their stream.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{self, Poll, Waker};

use tonic::Status;

use crate::server::handler::Context;
use crate::server::limits::Orphans;
use crate::util::Mutex;

/// A stream's released handlers, each in its own task. They wake the stream only when it is waiting
/// for them.
#[derive(Default)]
pub(super) struct ReleasedHandlers(Arc<Shared>);

#[derive(Default)]
struct Shared {
    /// The number of running handlers, modified only under the lock. A handler whose task panicked
    /// counts until the stream has seen the failure, so that the stream cannot end with OK.
    running: AtomicUsize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The contexts of the handlers that are not cancelled yet.
    contexts: BTreeMap<HandlerId, Context>,
    next: u64,
    /// The error that ends the stream, if a handler's task has panicked.
    failure: Option<Status>,
    stream: Option<Waker>,
    /// The stream is woken when fewer than this many handlers are running.
    awaited: usize,
}

/// A call id and a unique sequence number. The client chooses call ids, so they may repeat.
type HandlerId = (u64, u64);

/// Guard that counts a released handler as running.
pub(super) struct ReleasedHandler {
    shared: Arc<Shared>,
    id: HandlerId,
}

impl ReleasedHandlers {
    #[inline]
    pub(super) fn len(&self) -> usize {
        self.0.running.load(Ordering::Acquire)
    }

    /// Adds the handler of the call with this id.
    pub(super) fn add(&self, call_id: u64, context: Context) -> ReleasedHandler {
        let mut state = self.0.state.lock();
        let id = (call_id, state.next);
        state.next += 1;
        state.contexts.insert(id, context);
        self.0.running.fetch_add(1, Ordering::Release);

        ReleasedHandler {
            shared: Arc::clone(&self.0),
            id,
        }
    }

    /// Cancels the handlers of all calls with this id, and forgets them, so that repeated
    /// cancellations cost nothing.
    pub(super) fn cancel(&self, call_id: u64) {
        let mut state = self.0.state.lock();
        let ids: Vec<HandlerId> = state
            .contexts
            .range((call_id, 0)..=(call_id, u64::MAX))
            .map(|(id, _)| *id)
            .collect();
        let contexts: Vec<Context> = ids
            .iter()
            .filter_map(|id| state.contexts.remove(id))
            .collect();
        drop(state);

        contexts.iter().for_each(Context::cancel);
    }

    /// Returns the number of handlers that are not cancelled and satisfy `predicate`.
    pub(super) fn count(&self, predicate: impl Fn(&Context) -> bool) -> usize {
        let state = self.0.state.lock();
        state
            .contexts
            .values()
            .filter(|context| predicate(context))
            .count()
    }

    /// Disconnects the contexts of all handlers.
    pub(super) fn disconnect(&self, orphans: &Orphans, has_departed: bool) {
        let contexts = std::mem::take(&mut self.0.state.lock().contexts);
        for context in contexts.values() {
            context.disconnect(orphans, has_departed);
        }
    }

    /// Returns `Ready` when fewer than `max` handlers are running, or with an error when one's task
    /// has panicked. With a `max` of 0, it waits only for an error.
    pub(super) fn poll_fewer(
        &self,
        max: usize,
        cx: &task::Context<'_>,
    ) -> Poll<Result<(), Status>> {
        let mut state = self.0.state.lock();
        if let Some(failure) = state.failure.take() {
            self.0.running.fetch_sub(1, Ordering::Release);
            return Poll::Ready(Err(failure));
        }

        if self.len() < max {
            return Poll::Ready(Ok(()));
        }

        state.awaited = max;
        match &mut state.stream {
            Some(stream) => stream.clone_from(cx.waker()),
            None => state.stream = Some(cx.waker().clone()),
        }
        Poll::Pending
    }
}

impl Drop for ReleasedHandler {
    fn drop(&mut self) {
        let failure =
            std::thread::panicking().then(|| Status::internal("a handler's reply panicked"));

        let mut state = self.shared.state.lock();
        let context = state.contexts.remove(&self.id);
        // One failure is enough to end the stream.
        let is_awaited = if failure.is_some() && state.failure.is_none() {
            state.failure = failure;
            true
        } else {
            let running_before = self.shared.running.fetch_sub(1, Ordering::Release);
            running_before <= state.awaited
        };
        let stream = if is_awaited {
            state.stream.take()
        } else {
            None
        };
        drop(state);

        // Dropped outside the lock, because request extensions may have user-defined destructors.
        drop(context);
        if let Some(stream) = stream {
            stream.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::task::Wake;

    use tonic::{Code, Request};

    use super::*;
    use crate::observe::metrics::HandlerMeter;
    use crate::server::handler::UNKNOWN;

    /// Counts how often a task is woken.
    #[derive(Default)]
    struct Woken(AtomicUsize);

    impl Wake for Woken {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    impl Woken {
        fn count(&self) -> usize {
            self.0.load(Ordering::Relaxed)
        }
    }

    fn add(handlers: &ReleasedHandlers, call_id: u64) -> ReleasedHandler {
        let request = Request::new(());
        let (context, ()) = Context::of(&UNKNOWN, request, None, None, &HandlerMeter::default());
        handlers.add(call_id, context)
    }

    #[test]
    fn stream_is_woken_only_below_awaited_handler_count() {
        let handlers = ReleasedHandlers::default();
        let woken = Arc::<Woken>::default();
        let waker = Waker::from(Arc::clone(&woken));
        let cx = task::Context::from_waker(&waker);
        let [first, second, third, _fourth] = [1, 2, 3, 4].map(|call_id| add(&handlers, call_id));

        assert!(handlers.poll_fewer(0, &cx).is_pending());
        drop(first);
        assert_eq!((handlers.len(), woken.count()), (3, 0));

        assert!(handlers.poll_fewer(2, &cx).is_pending());
        drop(second);
        assert_eq!((handlers.len(), woken.count()), (2, 0));

        drop(third);
        assert_eq!((handlers.len(), woken.count()), (1, 1));
        assert!(matches!(handlers.poll_fewer(2, &cx), Poll::Ready(Ok(()))));
    }

    #[test]
    fn failed_handler_counts_until_stream_sees_the_failure() {
        let handlers = ReleasedHandlers::default();
        let handler = add(&handlers, 1);
        let task = std::thread::spawn(move || {
            let _running = handler;
            std::panic::resume_unwind(Box::new(()))
        });
        assert!(task.join().is_err());
        assert_eq!(handlers.len(), 1);

        let seen = handlers.poll_fewer(0, &task::Context::from_waker(Waker::noop()));
        let Poll::Ready(Err(status)) = seen else {
            panic!("the stream has to end: {seen:?}");
        };
        assert_eq!(status.code(), Code::Internal);
    }
}
