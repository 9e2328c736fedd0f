//! Output of `gen_crate`: a `Cargo.toml` with one feature per package.

mod features;
mod manifest;

pub(crate) use features::{Features, RESERVED, feature_name};
pub(crate) use manifest::manifest;
