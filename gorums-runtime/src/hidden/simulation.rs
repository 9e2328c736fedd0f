//! Task delays for this repository's simulation.

pub use crate::util::delay::{Gate, delayable, set_gates};
