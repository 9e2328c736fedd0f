//! Support for build scripts in which several calls write to one file. `gorums-build` merges their
//! [`Unit`]s; any other run of the generator is a single unit.

mod cache;
mod dependencies;
mod redeclared;
mod unit;

pub(crate) use cache::Cache;
pub use dependencies::Dependency;
pub use redeclared::{Item, Redeclared, Reference};
pub use unit::Unit;
