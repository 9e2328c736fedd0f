//! Runs `cargo check` on generated crates. They share one build of the runtime and its
//! dependencies, which is too slow for the workspace's default members.

mod attributes;
mod combinations;
mod gen_crate;
mod support;
