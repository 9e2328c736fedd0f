//! The public items of the crates whose API grew. That it compiles is the test.

mod gorums_build;
mod gorums_faults;
mod gorums_runtime;
mod gorums_store;
