//! Hooks for this repository's simulation.

use crate::client::manager::ManagerBuilder;
pub use crate::util::delay::{Gate, delayable, set_gates};

/// Makes a manager open its streams without credit, as releases up to 856d98c do.
pub fn without_credit(builder: ManagerBuilder) -> ManagerBuilder {
    builder.without_credit()
}
