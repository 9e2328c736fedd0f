//! Samples of slow tables, which keep `cargo test -p tests` short.

use std::env;

/// The environment variable that selects all cases. `.ci/run` sets it.
const ALL_CASES: &str = "ALL_CASES";

/// Returns the first case and every `step`th after it, or all cases if `ALL_CASES` is set.
///
/// Choose a step whose sample has the test's main cases. In a table of combinations, it should have
/// no factor in common with the sizes of the dimensions.
pub fn sample<T>(cases: impl IntoIterator<Item = T>, step: usize) -> impl Iterator<Item = T> {
    let step = if env::var_os(ALL_CASES).is_some() {
        1
    } else {
        step
    };
    cases.into_iter().step_by(step)
}
