//! The openraft store with many groups, as a sharded store runs them.

mod members;
mod sharding;

pub(super) use members::Members;
pub(super) use sharding::{Sharding, leader};
