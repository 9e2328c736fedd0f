//! Compiles generated crates.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use super::golden;

pub(crate) fn workspace() -> PathBuf {
    golden().join("..").canonicalize().expect("the workspace")
}

/// Writes a crate to a temporary directory.
pub(crate) fn written(files: &BTreeMap<String, String>) -> TempDir {
    let directory = tempfile::tempdir().expect("a temporary directory");
    for (name, content) in files {
        let path = directory.path().join(name);
        fs::create_dir_all(path.parent().expect("a directory")).expect("a writable directory");
        fs::write(path, content).expect("a writable directory");
    }
    // Reuse the workspace's versions, so that cargo can run offline.
    let lock = "Cargo.lock";
    fs::copy(workspace().join(lock), directory.path().join(lock)).expect("a copy");
    directory
}

/// Runs `cargo check` in the crate, which must succeed without a warning.
pub(crate) fn cargo_check(directory: &Path, arguments: &[&str]) {
    let runtime = workspace().join("gorums-runtime");
    let target = Path::new(env!("CARGO_TARGET_TMPDIR")).parent();
    let output = Command::new(env!("CARGO"))
        .current_dir(directory)
        .args(["check", "--offline", "--config"])
        .arg(format!("patch.crates-io.gorums-runtime.path={runtime:?}"))
        .args(arguments)
        .env("CARGO_TARGET_DIR", target.expect("the target directory"))
        .output()
        .expect("cargo runs");
    let printed = String::from_utf8_lossy(&output.stderr);
    let good = output.status.success() && !printed.contains("warning");
    assert!(good, "cargo check {arguments:?}: {printed}");
}
