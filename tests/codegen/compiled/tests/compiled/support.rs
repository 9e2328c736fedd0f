//! Generates and compiles crates.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use protoc_gen_gorums_rs::{Parameters, Problem, split_descriptor_set};
use tempfile::TempDir;

pub(crate) fn workspace() -> PathBuf {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    path.canonicalize().expect("the workspace")
}

/// Returns the generated files by name, or the errors. Panics on a warning.
pub(crate) fn generate(
    directory: &Path,
    protos: &[&str],
    parameters: &str,
) -> Result<BTreeMap<String, String>, String> {
    let mut warnings = Vec::new();
    let files = generate_with_warnings(directory, protos, parameters, |it| warnings.push(it))?;
    assert!(warnings.is_empty(), "{warnings:?}");
    Ok(files)
}

pub(crate) fn generate_with_warnings(
    directory: &Path,
    protos: &[&str],
    parameters: &str,
    warn: impl FnMut(Problem),
) -> Result<BTreeMap<String, String>, String> {
    let protoc = protoc_bin_vendored::protoc_bin_path().expect("a protoc for this machine");
    let google = protoc_bin_vendored::include_path().expect("its include files");
    let includes = [directory, &workspace().join("proto"), &google];
    let set = tempfile::NamedTempFile::new().expect("a temporary file");
    let output = Command::new(protoc)
        .args(includes.map(|path| format!("-I{}", path.display())))
        .args(["--include_imports", "--include_source_info", "-o"])
        .arg(set.path())
        .args(protos)
        .output()
        .expect("protoc runs");
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into_owned());
    }
    let files = split_descriptor_set(&fs::read(set).expect("a file")).expect("descriptors");
    let protos = Vec::from_iter(protos.iter().map(|it| (*it).to_owned()));
    let parameters = Parameters::parse(parameters).map_err(|it| it.to_string())?;
    let files = protoc_gen_gorums_rs::generate_with_warnings(&files, &protos, &parameters, warn);
    let files = files.map_err(|it| it.to_string())?.into_iter();
    Ok(files.map(|it| (it.name, it.content)).collect())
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
