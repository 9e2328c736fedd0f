//! Checks that `.ci/run` covers what a plain `cargo test` leaves out.

use std::fs;

use crate::root;

#[test]
fn script_selects_all_cases_of_sampled_tests() {
    let source = fs::read_to_string(root().join("tests/src/cases.rs")).expect("the source");
    let (_, rest) = source
        .split_once("const ALL_CASES: &str = \"")
        .expect("the constant");
    let (variable, _) = rest.split_once('"').expect("an end");

    let script = fs::read_to_string(root().join(".ci/run")).expect("the script");
    assert!(script.contains(&format!("\nexport {variable}=1\n")));
}
