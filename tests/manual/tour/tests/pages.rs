//! The guide's first service is this crate, and it runs.

use std::process::Command;

const CHAPTER: &str = include_str!("../../../../gorums-runtime/guide/services.md");
const REPLICAS: &str = include_str!("../../../../gorums-runtime/guide/replicas.md");
const CALLS: &str = include_str!("../../../../gorums-runtime/guide/calls.md");
const FUNCTIONS: &str = include_str!("../../../../gorums-runtime/guide/quorum_functions.md");

/// The blocks of code in this language.
fn blocks(page: &'static str, language: &str) -> Vec<&'static str> {
    let start = format!("```{language}\n");
    let blocks = page.split(&start).skip(1);
    blocks.map(|block| block.split_once("```").expect("a block ends").0).collect()
}

/// The dependencies in a manifest, of each kind.
fn dependencies(manifest: &str) -> Vec<&str> {
    let section = manifest.find("[dependencies]").expect("there are dependencies");
    let lines = manifest[section..].lines().filter(|line| !line.is_empty());
    lines.map(|line| line.split([' ', '.']).next().unwrap_or_default()).collect()
}

#[test]
fn the_files_of_the_first_service_are_those_of_this_crate() {
    assert_eq!(blocks(CHAPTER, "proto"), [include_str!("../proto/register.proto")]);
    let code = [include_str!("../build.rs"), include_str!("../src/main.rs")];
    assert_eq!(blocks(CHAPTER, "rust,ignore"), code);
    assert_eq!(blocks(REPLICAS, "rust,ignore"), [include_str!("../src/bin/replica.rs")]);
    assert_eq!(blocks(FUNCTIONS, "rust,ignore")[0], include_str!("../src/bin/client.rs"));
}

/// Durable replicas would acknowledge a second write with a fixed timestamp, and drop it.
#[test]
fn every_write_takes_its_timestamp_from_a_read() {
    for page in [CHAPTER, CALLS] {
        let writes = Vec::from_iter(page.lines().filter(|line| line.contains("= State {")));
        assert!(!writes.is_empty());
        for write in writes {
            assert!(write.contains("timestamp: current.timestamp + 1"), "{write}");
        }
    }
}

#[test]
fn it_depends_on_the_runtime_and_tokio_alone() {
    let manifest = blocks(CHAPTER, "toml")[0];
    let expected =
        ["[dependencies]", "gorums-runtime", "tokio", "[build-dependencies]", "gorums-build"];
    assert_eq!(dependencies(manifest), expected);
    assert_eq!(dependencies(include_str!("../Cargo.toml")), expected);
}

#[test]
fn it_prints_what_it_wrote() {
    let output = Command::new(env!("CARGO_BIN_EXE_tour")).output();
    let output = output.expect("it runs");
    assert!(output.status.success(), "{output:?}");
    assert_eq!(String::from_utf8_lossy(&output.stdout), "hello\n");
}
