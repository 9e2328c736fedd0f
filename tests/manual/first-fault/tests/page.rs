//! Checks that this crate matches the README of gorums-faults, and that the simulator finds its bug.

use std::process::Command;

const PAGE: &str = include_str!("../../../../gorums-faults/README.md");

/// Returns the README's code blocks in a language.
fn blocks(language: &str) -> Vec<&'static str> {
    let start = format!("```{language}\n");
    let blocks = PAGE.split(&start).skip(1);
    blocks.map(|block| block.split_once("```").expect("a block ends").0).collect()
}

#[test]
fn readme_matches_the_source_files() {
    let code = [
        include_str!("../src/main.rs"),
        include_str!("../build.rs"),
        include_str!("../src/on_disk.rs"),
    ];
    assert_eq!(blocks("rust,ignore"), code);
    assert_eq!(blocks("proto"), [include_str!("../proto/register.proto")]);
}

#[test]
fn program_reports_the_bug_and_its_faults() {
    let output = Command::new(env!("CARGO_BIN_EXE_first-fault"))
        .env_remove("SEEDS")
        .output()
        .expect("it runs");
    assert!(!output.status.success());
    let report = String::from_utf8_lossy(&output.stderr);
    for part in ["SEED=", "Diagram: ", "^^^", "faults:\n", "crash replica"] {
        assert!(report.contains(part), "{part:?} is not in {report}");
    }
}
