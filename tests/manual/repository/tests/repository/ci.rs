//! Checks that `.ci/run` covers what a plain `cargo test` leaves out, and that the hosted workflow
//! covers `.ci/run`.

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

#[test]
fn hosted_jobs_run_each_step_once() {
    let script = fs::read_to_string(root().join(".ci/run")).expect("the script");
    let (_, rest) = script.split_once("\nsteps=(").expect("the steps");
    let (steps, _) = rest.split_once(')').expect("an end");
    let mut steps = Vec::from_iter(steps.split_whitespace());
    steps.sort_unstable();

    let workflow = root().join(".github/workflows/ci.yml");
    let workflow = fs::read_to_string(workflow).expect("the workflow");
    let (_, matrix) = workflow.split_once("matrix:\n").expect("the matrix");
    let jobs = matrix.lines().skip(1);
    let jobs = jobs.map_while(|line| line.trim().strip_prefix("- "));
    let mut hosted = Vec::from_iter(jobs.flat_map(str::split_whitespace));
    hosted.sort_unstable();

    assert_eq!(hosted, steps);
}
