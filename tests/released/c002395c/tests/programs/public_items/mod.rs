//! The new public items. That it compiles is the test.

mod gorums_openraft;
mod gorums_runtime;
mod gorums_store;
