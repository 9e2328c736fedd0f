//! The phases before and after the faults, in which a task of the test runs without the clients.

use std::time::Duration;

use super::network::MIN_LATENCY;
use super::operator::{Operator, OperatorFailed, Task};
use super::world::World;
use crate::executor::Clock;
use crate::host::Host;
use crate::seeds::Failure;
use crate::trace::Event;
use crate::watchdog::Watchdog;

/// The simulated time that each task may take.
const MAX_TASK_TIME: Duration = Duration::from_secs(100);

/// Runs the tasks of [`before_faults`](super::Simulation::before_faults), one after another.
pub(super) fn before_faults(
    world: &mut World<'_>,
    clock: Clock,
    watchdog: &Watchdog,
) -> Result<(), Failure> {
    let setup = world.setup;
    let first_number = setup.operators.len() as u32 + 1;

    for (number, task) in (first_number..).zip(&setup.before_faults) {
        run(
            Host::Operator(number),
            task,
            clock,
            &mut [],
            world,
            watchdog,
        )?;
    }
    world
        .trace
        .detail(|| Event::Phase("the clients and the faults start"));
    Ok(())
}

/// Runs the tasks of [`after_faults`](super::Simulation::after_faults) beside the `operators`.
pub(super) fn after_faults(
    world: &mut World<'_>,
    clock: Clock,
    operators: &mut [Operator<'_>],
    watchdog: &Watchdog,
) -> Result<(), Failure> {
    let setup = world.setup;
    let first_number = (setup.operators.len() + setup.before_faults.len()) as u32 + 1;

    for (number, task) in (first_number..).zip(&setup.after_faults) {
        run(
            Host::Operator(number),
            task,
            clock,
            operators,
            world,
            watchdog,
        )?;
    }
    Ok(())
}

/// Runs `task` to its end, together with the replicas and the `operators`.
fn run(
    host: Host,
    task: &Task,
    clock: Clock,
    operators: &mut [Operator<'_>],
    world: &mut World<'_>,
    watchdog: &Watchdog,
) -> Result<(), Failure> {
    let deadline = world.now + MAX_TASK_TIME;
    let mut process = Operator::start(host, task, clock, world)?;

    let mut finish = || {
        while world.now < deadline {
            watchdog.feed();
            for id in world.replicas() {
                world.step(id)?;
            }
            for operator in &mut *operators {
                operator.step(world)?;
            }

            process.step(world)?;
            if process.has_finished() {
                return Ok(());
            }
            world.advance_to(world.now + MIN_LATENCY);
        }

        let source = format!("its task did not finish in {MAX_TASK_TIME:?}").into();
        Err(OperatorFailed::Returned { host, source }.into())
    };

    let result = finish();
    process.kill();
    result
}
