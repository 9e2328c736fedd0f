//! The test's tasks that administer the system during a run.

use std::future::pending;

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use gorums_runtime::{Manager, facts};

use super::world::World;
use crate::executor::{Clock, Executor, MainFuture, Panicked, capture};
use crate::host::Host;
use crate::seeds::Failure;
use crate::sync::lock;

pub(super) type Task = dyn Fn(Manager) -> LocalBoxFuture<'static, Result<(), Failure>>;

/// The failure of an operator's task.
#[derive(Debug, thiserror::Error)]
pub(super) enum OperatorFailed {
    #[error("{host} failed: {source}")]
    Returned { host: Host, source: Failure },
    #[error(transparent)]
    Panicked(Panicked),
}

/// The process of an operator.
pub(super) struct Operator<'a> {
    host: Host,
    executor: Executor,
    /// Completes only if the task fails.
    task: MainFuture<'a, Failure>,
}

impl<'a> Operator<'a> {
    /// Creates the process. Its first step calls `task`.
    pub(super) fn start(
        host: Host,
        task: &'a Task,
        clock: Clock,
        world: &mut World<'_>,
    ) -> Result<Self, Failure> {
        let executor = world.executors.start(clock, world.now)?;
        // The test's options may need the runtime.
        let manager =
            executor.block_on(async { world.client_manager(host).connect_lazy().await })?;

        let until_failure = async move {
            match task(manager).await {
                Ok(()) => pending().await,
                Err(failure) => failure,
            }
        };
        Ok(Self {
            host,
            executor,
            task: MainFuture::new(until_failure.boxed_local()),
        })
    }

    pub(super) fn has_work(&self) -> bool {
        self.task.is_woken() || self.executor.is_woken()
    }

    pub(super) fn step(&mut self, world: &mut World<'_>) -> Result<(), Failure> {
        let host = self.host;
        let (result, statements) = facts::collect(|| {
            capture(host, || {
                self.executor.step_with(world.now, &mut || self.task.poll())
            })
        });
        world.check(host, statements)?;

        if let Err(panicked) = result {
            world.record_panic(host, &panicked);
            return Err(OperatorFailed::Panicked(panicked).into());
        }
        if let Some(source) = self.task.output.take() {
            return Err(OperatorFailed::Returned { host, source }.into());
        }

        lock(&world.network).flush(world.trace);
        Ok(())
    }

    pub(super) fn kill(self) {
        let Self {
            host,
            executor,
            task,
        } = self;
        // The run already has its result, so the task's destructors may panic.
        let _ = capture(host, || executor.block_on(async { drop(task) }));
        executor.kill();
    }
}
