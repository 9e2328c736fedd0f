//! Reads the Gorums options of methods.

mod compare;
mod method_option;
mod registry;

pub use compare::have_same_options;
pub(crate) use method_option::MethodOption;
pub use method_option::option_names;
pub(crate) use registry::{MethodOptions, Registry};
