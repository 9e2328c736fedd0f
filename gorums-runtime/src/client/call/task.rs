//! Runs a started call in a background task.

use std::any::Any;
use std::marker::PhantomData;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::task::{JoinError, JoinHandle};
use tokio_util::sync::CancellationToken;

use crate::client::configuration::Configuration;
use crate::client::fan_out::{IS_DETACHED, unbox};
use crate::client::nested::Waiter;
use crate::client::node::{Node, STARTED_CALL};
use crate::util::{ExitWait, Flag, Panicked, delayable, poll_eagerly};

/// The task of a started call. Its owner must [cancel](Self::cancel) it on drop.
#[derive(Debug)]
pub(crate) struct CallTask<T> {
    /// `None` for a mock, a detached call, or a call whose result was taken.
    task: Option<JoinHandle<AnyOutput>>,
    waiter: Waiter,
    is_detached: Arc<Flag>,
    /// Cancels the call's uploads, if it can have any.
    uploads: Option<CancellationToken>,
    /// Makes the call's handle count as one of its manager.
    exit_wait: Option<ExitWait>,
    output: PhantomData<JoinHandle<T>>,
}

/// The result of a task. It is boxed, so that tokio's task code is compiled once for all calls.
type AnyOutput = Box<dyn Any + Send>;

/// The reason that a task ended without the result of its call.
pub(crate) enum TaskError {
    Panicked(Panicked),
    /// The manager's runtime has shut down.
    RuntimeShutDown,
}

impl From<JoinError> for TaskError {
    fn from(error: JoinError) -> Self {
        match error.try_into_panic() {
            Ok(payload) => Self::Panicked(Panicked::from_payload(&*payload)),
            Err(_) => Self::RuntimeShutDown,
        }
    }
}

fn spawn(
    mut call: BoxFuture<'static, AnyOutput>,
    is_detached: Arc<Flag>,
    runtime: &Handle,
) -> (JoinHandle<AnyOutput>, Waiter) {
    // The first poll sends the requests. Leaving it to the task would let a later call overtake
    // this one.
    let early_outcome = poll_eagerly(&mut call, runtime);

    let waiter = Waiter::new();
    let task_waiter = waiter.clone();
    let task = runtime.spawn(delayable(async move {
        match early_outcome {
            Poll::Ready(outcome) => outcome,
            Poll::Pending => IS_DETACHED.scope(is_detached, task_waiter.run(call)).await,
        }
    }));
    (task, waiter)
}

impl<T: Send + 'static> CallTask<T> {
    /// Polls `call` once, then spawns it on `runtime`.
    pub(crate) fn start(call: impl Future<Output = T> + Send + 'static, runtime: &Handle) -> Self {
        let call = call.map(|outcome| Box::new(outcome) as AnyOutput);
        let is_detached = Arc::default();
        let (task, waiter) = spawn(Box::pin(call), Arc::clone(&is_detached), runtime);
        Self {
            task: Some(task),
            waiter,
            is_detached,
            uploads: None,
            exit_wait: None,
            output: PhantomData,
        }
    }

    /// Like [`start`](Self::start), for a call that may upload. An aborted task drops its call
    /// later, and an upload whose source closes meanwhile would look complete.
    pub(crate) fn start_with_uploads(
        call: impl Future<Output = T> + Send + 'static,
        runtime: &Handle,
    ) -> Self {
        let uploads = CancellationToken::new();
        let mut task = Self::start(STARTED_CALL.scope(uploads.clone(), call), runtime);
        task.uploads = Some(uploads);
        task
    }

    /// Takes the place of the user's handles to the call's `nodes`. If those are the last ones,
    /// their drop must not wait for a call whose handle is still in use.
    pub(crate) fn replacing(mut self, nodes: Configuration) -> Self {
        self.exit_wait = nodes.any_node().and_then(Node::exit_wait);
        self
    }

    /// Polls for the result.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<T, TaskError>> {
        let Some(task) = &mut self.task else {
            panic!("the handle of a call was polled after the call ended");
        };

        self.waiter.register();
        let outcome = ready!(task.poll_unpin(cx));
        self.task = None;
        Poll::Ready(Ok(unbox(outcome?)))
    }
}

impl<T> CallTask<T> {
    /// Creates a placeholder without a task, for mocks.
    pub(crate) fn none() -> Self {
        Self {
            task: None,
            waiter: Waiter::default(),
            is_detached: Arc::default(),
            uploads: None,
            exit_wait: None,
            output: PhantomData,
        }
    }

    pub(crate) fn is_done(&self) -> bool {
        self.task.as_ref().is_none_or(JoinHandle::is_finished)
    }

    /// Lets the call continue in the background.
    pub(crate) fn detach(&mut self) {
        self.is_detached.set();
        self.task = None;
    }

    /// Cancels the call, unless it has finished or was detached.
    pub(crate) fn cancel(&self) {
        let Some(task) = &self.task else {
            return;
        };

        // The uploads of a finished call are stragglers, and continue.
        let uploads = self.uploads.as_ref().filter(|_| !task.is_finished());
        task.abort();
        if let Some(uploads) = uploads {
            uploads.cancel();
        }
    }

    pub(crate) fn waiter(&self) -> &Waiter {
        &self.waiter
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::time::Duration;

    use tokio::runtime::Builder;

    use super::*;
    use crate::rpc::Deadline;

    #[test]
    fn call_with_a_deadline_fails_if_its_runtime_ends_during_the_start() {
        let runtime = Builder::new_current_thread().enable_time().build().unwrap();
        let handle = runtime.handle().clone();
        drop(runtime);

        let call = Deadline::after(Some(Duration::from_secs(3600))).timer();
        let mut task = CallTask::start(call, &handle);
        let outcome = poll_fn(|cx| task.poll(cx)).now_or_never();
        assert!(matches!(outcome, Some(Err(TaskError::RuntimeShutDown))));
    }
}
