//! Rewrites descriptors into a form that prost-build supports.
//!
//! prost-build has no support for editions, so their features become the equivalent labels, types
//! and options. `enum_type` and `utf8_validation` are ignored: as in proto2, prost stores enums as
//! `i32` and validates all strings.

mod aliases;
mod features;
mod field;
mod file;

pub(crate) use aliases::Aliases;
pub(crate) use file::{MAXIMUM_EDITION, MINIMUM_EDITION, lower};
