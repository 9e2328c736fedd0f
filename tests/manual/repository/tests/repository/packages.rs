//! Consistency of the published packages with the repository and its documentation.

use std::fs;

use crate::root;

pub(crate) const PUBLISHED: [&str; 10] = [
    "gorums-build",
    "gorums-faults",
    "gorums-members",
    "gorums-openraft",
    "gorums-quorum",
    "gorums-quorums",
    "gorums-runtime",
    "gorums-service",
    "gorums-store",
    "protoc-gen-gorums-rs",
];

fn read(file: &str) -> String {
    fs::read_to_string(root().join(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

#[test]
fn only_the_listed_crates_are_published() {
    let workspace = read("Cargo.toml");
    let (_, members) = workspace.split_once("members = [").expect("members");
    let (members, _) = members.split_once(']').expect("an end");
    for member in members.split('"').skip(1).step_by(2) {
        let manifest = read(&format!("{member}/Cargo.toml"));
        let is_private = manifest.contains("\npublish = false\n");
        assert_eq!(is_private, !PUBLISHED.contains(&member), "{member}");
    }
}

#[test]
fn each_package_has_the_license_and_its_documentation_has_all_features() {
    for package in PUBLISHED {
        assert_eq!(read(&format!("{package}/LICENSE")), read("LICENSE"));
        let manifest = read(&format!("{package}/Cargo.toml"));
        let metadata = "[package.metadata.docs.rs]\nall-features = true\n";
        assert!(manifest.contains(metadata), "{package}");
    }
}

#[test]
fn packaged_gorums_proto_matches_the_original() {
    for proto in ["proto/gorums.proto", "proto/gorums_limits.proto"] {
        assert_eq!(read(&format!("protoc-gen-gorums-rs/{proto}")), read(proto));
    }
}

#[test]
fn documented_msrv_matches_the_manifests() {
    let version = env!("CARGO_PKG_RUST_VERSION");
    let readme = format!("[Rust](https://rustup.rs) {version} or later");
    assert!(read("README.md").contains(&readme), "{readme}");
    let contributing = format!("You need Rust {version} or later");
    assert!(read("CONTRIBUTING.md").contains(&contributing));
}

#[test]
fn requirements_lock_file_and_changelog_have_the_current_version() {
    let version = env!("CARGO_PKG_VERSION");

    // The crates use hidden items of each other, which any release can change.
    let workspace = read("Cargo.toml");
    for package in PUBLISHED {
        let requirement =
            format!("\n{package} = {{ path = \"{package}\", version = \"={version}\"");
        // No crate depends on this program, and Cargo warns of unused requirements.
        let is_required = package != "gorums-quorums";
        assert_eq!(workspace.contains(&requirement), is_required, "{package}");
    }

    let locked = format!("name = \"gorums-runtime\"\nversion = \"{version}\"\n");
    assert!(read("fuzz/libfuzzer/Cargo.lock").contains(&locked));

    let heading = format!("\n## {version}\n");
    assert!(read("CHANGELOG.md").contains(&heading));
}
