//! Support for build scripts in which several calls write to one file. `gorums-build` merges their
//! [`Unit`]s. The protoc plugin does not use this module.

mod dependencies;
mod redeclared;
mod unit;

pub use dependencies::Dependency;
pub use redeclared::{Item, Redeclared, Reference};
pub use unit::Unit;
