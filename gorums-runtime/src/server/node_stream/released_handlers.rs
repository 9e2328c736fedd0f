//! The released handlers of one stream.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{self, Poll, Waker};

use tonic::Status;

use crate::server::handler::Context;
use crate::support::Mutex;

/// A stream's released handlers, which run concurrently, each in a task of its own. The stream is not woken for each that ends.
#[derive(Default)]
pub(super) struct ReleasedHandlers(Arc<Shared>);

#[derive(Default)]
struct Shared {
    /// How many run. It changes with the lock only. One whose answer had no room counts until the stream has seen that, and so
    /// does not end as if all were well.
    running: AtomicUsize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The contexts of those that can still be cancelled.
    contexts: BTreeMap<HandlerId, Context>,
    next: u64,
    /// Why the stream has to end, if the answer of one had no room.
    failure: Option<Status>,
    stream: Option<Waker>,
    /// The stream is woken once fewer than so many run.
    awaited: usize,
}

/// The number of a handler's call, and that of the handler itself: the client chooses the former, and may use it twice at once.
type HandlerId = (u64, u64);

/// A released handler, for as long as it runs.
pub(super) struct ReleasedHandler {
    shared: Arc<Shared>,
    id: HandlerId,
    /// How its answer was sent. `None`: not yet.
    sent: Option<Result<(), Status>>,
}

impl ReleasedHandlers {
    /// How many run.
    #[inline]
    pub(super) fn len(&self) -> usize {
        self.0.running.load(Ordering::Acquire)
    }

    /// Adds the handler of the call with this number.
    pub(super) fn add(&self, number: u64, context: Context) -> ReleasedHandler {
        let mut state = self.0.state.lock();
        let id = (number, state.next);
        state.next += 1;
        state.contexts.insert(id, context);
        self.0.running.fetch_add(1, Ordering::Release);
        ReleasedHandler {
            shared: Arc::clone(&self.0),
            id,
            sent: None,
        }
    }

    /// Cancels the handlers of all calls with this number, and forgets them, so that repeated cancellations cost
    /// nothing.
    pub(super) fn cancel(&self, number: u64) {
        let mut state = self.0.state.lock();
        let ids: Vec<HandlerId> = state
            .contexts
            .range((number, 0)..=(number, u64::MAX))
            .map(|(id, _)| *id)
            .collect();
        let contexts = ids.iter().filter_map(|id| state.contexts.remove(id));
        let contexts: Vec<Context> = contexts.collect();
        drop(state);
        contexts.iter().for_each(Context::abandon);
    }

    /// Cancels all handlers.
    pub(super) fn cancel_all(&self) {
        let contexts = std::mem::take(&mut self.0.state.lock().contexts);
        contexts.values().for_each(Context::abandon);
    }

    /// Ready once fewer than `most` run, of which there were as many. With 0 it waits only for a failure.
    ///
    /// # Errors
    ///
    /// If there was no room for the answer of one.
    pub(super) fn poll_fewer(
        &self,
        most: usize,
        cx: &task::Context<'_>,
    ) -> Poll<Result<(), Status>> {
        let mut state = self.0.state.lock();
        if let Some(failure) = state.failure.take() {
            self.0.running.fetch_sub(1, Ordering::Release);
            return Poll::Ready(Err(failure));
        }
        if self.len() < most {
            return Poll::Ready(Ok(()));
        }
        state.awaited = most;
        match &mut state.stream {
            Some(stream) => stream.clone_from(cx.waker()),
            None => state.stream = Some(cx.waker().clone()),
        }
        Poll::Pending
    }
}

impl ReleasedHandler {
    /// Notes how its answer was sent.
    pub(super) fn end(mut self, sent: Result<(), Status>) {
        self.sent = Some(sent);
    }
}

impl Drop for ReleasedHandler {
    fn drop(&mut self) {
        let failure = match self.sent.take() {
            Some(sent) => sent.err(),
            None if std::thread::panicking() => {
                Some(Status::internal("a handler's reply panicked"))
            }
            // The runtime is ending.
            None => None,
        };
        let mut state = self.shared.state.lock();
        let context = state.contexts.remove(&self.id);
        // One failure is enough to end the stream.
        let failure = failure.filter(|_| state.failure.is_none());
        let is_awaited = match failure {
            None => self.shared.running.fetch_sub(1, Ordering::Release) <= state.awaited,
            Some(_) => {
                state.failure = failure;
                true
            }
        };
        let stream = state.stream.take_if(|_| is_awaited);
        drop(state);
        // Dropped without the lock: it may have the last handle to what interceptors attached.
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
    use crate::metrics::HandlerMeter;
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

    fn add(handlers: &ReleasedHandlers, number: u64) -> ReleasedHandler {
        let request = Request::new(());
        let (context, ()) = Context::of(&UNKNOWN, request, None, None, &HandlerMeter::default());
        handlers.add(number, context)
    }

    #[test]
    fn a_stream_is_woken_only_once_as_few_handlers_run_as_it_waits_for() {
        let (handlers, woken) = (ReleasedHandlers::default(), Arc::<Woken>::default());
        let waker = Waker::from(Arc::clone(&woken));
        let cx = task::Context::from_waker(&waker);
        let [first, second, third, _fourth] = [1, 2, 3, 4].map(|number| add(&handlers, number));
        assert!(handlers.poll_fewer(0, &cx).is_pending());
        first.end(Ok(()));
        assert_eq!((handlers.len(), woken.count()), (3, 0));
        assert!(handlers.poll_fewer(2, &cx).is_pending());
        second.end(Ok(()));
        assert_eq!((handlers.len(), woken.count()), (2, 0));
        third.end(Ok(()));
        assert_eq!((handlers.len(), woken.count()), (1, 1));
        assert!(matches!(handlers.poll_fewer(2, &cx), Poll::Ready(Ok(()))));
    }

    #[test]
    fn a_handler_whose_answer_had_no_room_counts_until_the_stream_has_seen_that() {
        let handlers = ReleasedHandlers::default();
        add(&handlers, 1).end(Err(Status::resource_exhausted("no room")));
        assert_eq!(handlers.len(), 1);
        let seen = handlers.poll_fewer(0, &task::Context::from_waker(Waker::noop()));
        let Poll::Ready(Err(status)) = seen else {
            panic!("the stream has to end: {seen:?}");
        };
        assert_eq!(status.code(), Code::ResourceExhausted);
    }
}
