//! Credit, the memory budget and adaptive windows, on simulated links. `memory_budget.rs` measures the memory itself.

mod budget;
mod credit;
mod raw_frames;
mod stalls;
mod windows;

use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);
