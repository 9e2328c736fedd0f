//! Runs the plugin through protoc.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;
use std::{env, fs};

pub(crate) mod protoc;

pub(crate) use protoc::golden;
use protoc::protoc;

/// Returns the generated files by name, or stderr on failure. Panics on a warning.
pub(crate) fn generate(
    directory: &Path,
    protos: &[&str],
    parameter: &str,
) -> Result<BTreeMap<String, String>, String> {
    let (files, warnings) = generate_with_warnings(directory, protos, parameter)?;
    assert_eq!(warnings, "", "unexpected warnings");
    Ok(files)
}

/// Returns the generated files by name, and stderr.
pub(crate) fn generate_with_warnings(
    directory: &Path,
    protos: &[&str],
    parameter: &str,
) -> Result<(BTreeMap<String, String>, String), String> {
    let out = tempfile::tempdir().expect("a temporary directory");
    let plugin = env!("CARGO_BIN_EXE_protoc-gen-rust-gorums");
    let mut arguments = vec![
        format!("--plugin=protoc-gen-rust-gorums={plugin}"),
        format!("--rust-gorums_out={}", out.path().display()),
    ];
    if !parameter.is_empty() {
        arguments.push(format!("--rust-gorums_opt={parameter}"));
    }
    arguments.extend(protos.iter().map(|proto| (*proto).to_owned()));
    let output = protoc(directory, arguments);
    let printed = String::from_utf8(output.stderr).expect("UTF-8");
    // On Windows, protoc ends its lines with CRLF.
    let printed = printed.replace("\r\n", "\n");
    if !output.status.success() {
        return Err(printed);
    }
    let mut files = BTreeMap::new();
    read_all(out.path(), "", &mut files);
    Ok((files, printed))
}

/// Returns the stems of the files in `directory` that have this extension.
pub(crate) fn names(directory: &Path, extension: &str) -> BTreeSet<String> {
    let files = fs::read_dir(directory).expect("the golden files");
    let paths = files.map(|file| file.expect("an entry").path());
    let paths = paths.filter(|path| path.extension().is_some_and(|found| found == extension));
    paths
        .map(|path| {
            path.file_stem()
                .expect("a name")
                .to_string_lossy()
                .into_owned()
        })
        .collect()
}

/// Reads `directory` recursively into `files`, prepending `prefix` to each name.
fn read_all(directory: &Path, prefix: &str, files: &mut BTreeMap<String, String>) {
    for entry in fs::read_dir(directory).expect("the output directory") {
        let path = entry.expect("an entry").path();
        let name = path.file_name().expect("a name").to_string_lossy();
        let name = format!("{prefix}{name}");
        if path.is_dir() {
            read_all(&path, &format!("{name}/"), files);
        } else {
            files.insert(name, fs::read_to_string(&path).expect("UTF-8"));
        }
    }
}

/// Reads the seeds to run from an environment variable: a count, or a range such as `7..8`.
pub(crate) fn seeds(variable: &str, default_count: u64) -> Range<u64> {
    let value = env::var(variable).unwrap_or_else(|_| default_count.to_string());
    let (start, end) = value.split_once("..").unwrap_or(("0", &value));
    start.parse().expect(variable)..end.parse().expect(variable)
}
