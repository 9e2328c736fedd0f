//! Samples of slow tables, which keep a plain `cargo test` short.

use std::env;

/// The environment variable that selects all cases. `.ci/run` sets it.
const ALL_CASES: &str = "ALL_CASES";

/// Returns the first case and every `step`th after it, or all cases if `ALL_CASES` is set.
///
/// For a table of combinations, choose a step that has no factor in common with the sizes of its
/// dimensions. Otherwise the sample omits some of their values.
pub fn sample<T>(cases: impl IntoIterator<Item = T>, step: usize) -> impl Iterator<Item = T> {
    let step = if env::var_os(ALL_CASES).is_some() {
        1
    } else {
        step
    };
    cases.into_iter().step_by(step)
}
