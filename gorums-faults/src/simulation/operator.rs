//! The test's tasks that administer the system during a run.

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
    task: MainFuture<'a, Result<(), Failure>>,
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

        Ok(Self {
            host,
            executor,
            task: MainFuture::new(async move { task(manager).await }.boxed_local()),
        })
    }

    pub(super) fn has_finished(&self) -> bool {
        self.task.output.is_some()
    }

    pub(super) fn has_work(&self) -> bool {
        (self.task.is_woken() && !self.has_finished()) || self.executor.is_woken()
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
        if let Some(Err(source)) = self.task.output.take_if(|output| output.is_err()) {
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
