//! The phase before the clients and the faults start.

use std::time::Duration;

use super::network::MIN_LATENCY;
use super::operator::{Operator, OperatorFailed};
use super::world::World;
use crate::executor::Clock;
use crate::host::Host;
use crate::seeds::Failure;
use crate::trace::Event;
use crate::watchdog::Watchdog;

/// The simulated time that each task may take.
const MAX_TASK_TIME: Duration = Duration::from_secs(100);

/// Runs the tasks of [`before_faults`](super::Simulation::before_faults), one after another.
pub(super) fn run(world: &mut World<'_>, clock: Clock, watchdog: &Watchdog) -> Result<(), Failure> {
    let setup = world.setup;
    let first_number = setup.operators.len() as u32 + 1;

    for (number, task) in (first_number..).zip(&setup.founders) {
        let host = Host::Operator(number);
        let mut founder = Operator::start(host, task, clock, world)?;
        let result = finish(host, &mut founder, world, watchdog);
        founder.kill();
        result?;
    }

    world
        .trace
        .detail(|| Event::Phase("the clients and the faults start"));
    Ok(())
}

fn finish(
    host: Host,
    founder: &mut Operator<'_>,
    world: &mut World<'_>,
    watchdog: &Watchdog,
) -> Result<(), Failure> {
    let deadline = world.now + MAX_TASK_TIME;

    while !founder.has_finished() {
        if world.now >= deadline {
            let reason = format!("the task of `before_faults` did not finish in {MAX_TASK_TIME:?}");
            let source = reason.into();
            return Err(OperatorFailed::Returned { host, source }.into());
        }

        watchdog.feed();
        for id in world.replicas() {
            world.step(id)?;
        }
        founder.step(world)?;
        world.advance_to(world.now + MIN_LATENCY);
    }
    Ok(())
}
