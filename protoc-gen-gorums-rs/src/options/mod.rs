//! Reads the Gorums options of methods.

mod method_option;
mod registry;

pub(crate) use method_option::MethodOption;
pub(crate) use registry::{MethodOptions, Registry};
