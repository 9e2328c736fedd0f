//! Calls that go on while nobody polls them.

use std::task::{Context, Poll, ready};

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

use crate::client::nested::Waiter;
use crate::util::Panicked;

/// A call that was sent, and runs in a task. Its owner [withdraws](Self::withdraw) it when it is dropped.
#[derive(Debug)]
pub(crate) struct CallTask<T> {
    /// `None` once the call is detached or its result was taken, or if there is no call.
    task: Option<JoinHandle<T>>,
    waiter: Waiter,
}

impl<T: Send + 'static> CallTask<T> {
    /// Sends `call`, and runs the rest of it on `runtime`.
    pub(crate) fn start(mut call: BoxFuture<'static, T>, runtime: &Handle) -> Self {
        // The first poll sends the call to every node. If the task made it, a later call could overtake this one.
        let started = {
            let _runtime = runtime.enter();
            (&mut call).now_or_never()
        };
        let waiter = Waiter::new();
        let behind = waiter.clone();
        let task = runtime.spawn(async move {
            match started {
                Some(outcome) => outcome,
                None => behind.run(call).await,
            }
        });
        Self {
            task: Some(task),
            waiter,
        }
    }
}

impl<T> CallTask<T> {
    /// No call.
    pub(crate) fn none() -> Self {
        Self {
            task: None,
            waiter: Waiter::default(),
        }
    }

    /// Whether the call has ended.
    pub(crate) fn is_done(&self) -> bool {
        self.task.as_ref().is_none_or(JoinHandle::is_finished)
    }

    /// Lets the call go on in the background.
    pub(crate) fn detach(&mut self) {
        self.task = None;
    }

    /// Withdraws the call, unless it has ended or was detached.
    pub(crate) fn withdraw(&self) {
        if let Some(task) = &self.task {
            task.abort();
        }
    }

    /// Whoever waits for the call.
    pub(crate) fn waiter(&self) -> &Waiter {
        &self.waiter
    }

    /// The result of the call. If it has none, it has panicked, or its runtime has ended.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<T, Option<Panicked>>> {
        let Some(task) = &mut self.task else {
            panic!("the handle of a call was polled after the call ended");
        };
        self.waiter.note();
        let outcome = ready!(task.poll_unpin(cx));
        self.task = None;
        Poll::Ready(outcome.map_err(|error| {
            let panic = error.try_into_panic().ok()?;
            Some(Panicked::with(&*panic))
        }))
    }
}
