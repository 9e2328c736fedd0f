//! Whole simulations of a majority register.

mod carriers;
mod lost_disks;
mod operators;
mod register;

use std::panic::{self, AssertUnwindSafe};

use gorums_faults::Simulation;

/// Returns the report of a seed that fails, after shrinking.
fn report(seed: u64, simulation: impl Fn() -> Simulation<register::User> + Sync) -> String {
    let run = || Simulation::seeds(seed..seed + 1, |_| simulation());
    let payload = panic::catch_unwind(AssertUnwindSafe(run)).expect_err("the seed fails");
    *payload.downcast().expect("the report is a string")
}
