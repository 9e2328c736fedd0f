//! The new public items. That it compiles is the test.

mod gorums_faults;
mod gorums_runtime;
mod gorums_store;
