//! Runs the compiler against the crates that this test was built with.

use std::env::{current_exe, var_os};
use std::fs::{self, Metadata};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// The directory of the crates that this test was built with.
fn built() -> PathBuf {
    let test = current_exe().expect("a test has a path");
    test.parent().expect("in a directory").to_owned()
}

/// Returns the newest rlib of the `tests` crate. Older ones may have different features.
fn library() -> PathBuf {
    let files = fs::read_dir(built()).expect("a directory");
    let files = files.map(|file| file.expect("a file").path());
    let builds = files.filter(|file| {
        let name = file.file_name().and_then(|name| name.to_str());
        name.is_some_and(|name| name.starts_with("libtests-") && name.ends_with(".rlib"))
    });
    let age = |path: &PathBuf| path.metadata().and_then(|data: Metadata| data.modified());
    let newest = builds.max_by_key(|path| age(path).expect("a time"));
    newest.expect("a build of the crate")
}

/// Compiles a crate that uses the crates of this test.
pub(super) fn compile(directory: &Path, flags: &[&str], code: &str) -> Output {
    let file = directory.join("caller.rs");
    fs::write(&file, code).expect("a writable directory");
    let rustc = var_os("RUSTC").unwrap_or_else(|| "rustc".into());
    Command::new(rustc)
        .args(["--edition=2024", "--crate-type=lib"])
        .args(flags)
        .arg(format!("-Ldependency={}", built().display()))
        .args(["--extern", &format!("tests={}", library().display())])
        .arg("--out-dir")
        .args([directory, &file])
        .output()
        .expect("rustc runs")
}
