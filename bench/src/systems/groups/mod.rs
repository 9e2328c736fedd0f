//! The openraft store with many groups, as a sharded store runs them.

mod idle;
mod members;
mod sharding;
mod workload;

pub(super) use idle::{Idle, IdleFigures};
pub(super) use members::Members;
pub(super) use sharding::Sharding;
pub(super) use workload::candidates;
