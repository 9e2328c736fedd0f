//! The records of the releases: checked in, cached in `target`, or made by a build from git.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{fmt, fs};

use twox_hash::XxHash3_128;
use workloads::Record;

use crate::Result;
use crate::suite::Suite;

/// The releases that can run the workloads, oldest first.
pub(crate) const RELEASES: [Release; 4] = [
    Release("73e1716e"),
    Release("2f6c8fcc"),
    Release("c002395c"),
    Release("3c6bb9ef"),
];

/// The seeds that [`Release::record`] checks in.
const RECORDED_SEEDS: Range<u64> = 0..1000;

/// A released commit.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Release(&'static str);

type Records = BTreeMap<u64, Record>;

impl Release {
    pub(crate) fn find(commit: &str) -> Result<Self> {
        let release = RELEASES.into_iter().find(|it| it.0 == commit);
        release.ok_or_else(|| format!("{commit} is not among the RELEASES in {}", file!()).into())
    }

    /// Returns the records of `seeds`, and builds the release if some are missing.
    pub(crate) fn records(self, suite: Suite, seeds: Range<u64>) -> Result<Vec<Record>> {
        let mut records = self.read(suite, &self.checked_in(suite)).map_err(|error| {
            format!("the {suite} of {self}: {error}; run `cargo run --release -p comparison record {self} {suite}`")
        })?;

        let cache = scratch().join(format!("{self}-{suite}.txt"));
        if seeds.clone().any(|seed| !records.contains_key(&seed)) {
            records.extend(self.read(suite, &cache).unwrap_or_default());
            self.complete(suite, &mut records, seeds.clone())?;
            fs::write(cache, self.format(suite, &records)?)?;
        }
        Ok(seeds.map(|seed| records[&seed].clone()).collect())
    }

    /// Completes the records that are checked in. Valid ones stay, because a few seeds vary between
    /// runs.
    pub(crate) fn record(self, suite: Suite) -> Result<()> {
        let path = self.checked_in(suite);
        let mut records = self.read(suite, &path).unwrap_or_default();
        self.complete(suite, &mut records, RECORDED_SEEDS)?;
        Ok(fs::write(path, self.format(suite, &records)?)?)
    }

    /// Runs `seeds` from the first one that `records` lacks.
    fn complete(self, suite: Suite, records: &mut Records, seeds: Range<u64>) -> Result<()> {
        if let Some(missing) = seeds.clone().find(|seed| !records.contains_key(seed)) {
            records.extend(self.run(suite, missing..seeds.end)?);
        }
        Ok(())
    }

    fn checked_in(self, suite: Suite) -> PathBuf {
        root().join(format!("tests/released/{self}/{suite}.txt"))
    }

    fn read(self, suite: Suite, path: &Path) -> Result<Records> {
        let text = fs::read_to_string(path)?;
        let records = parse(text.lines().skip(1))?;
        if !text.lines().eq(self.format(suite, &records)?.lines()) {
            return Err("the records were edited, or the workloads have changed".into());
        }
        Ok(records)
    }

    /// Returns the text of a file. Its checksum ties the records to their commit and program.
    fn format(self, suite: Suite, records: &Records) -> Result<String> {
        let lines = String::from_iter(records.values().map(|record| format!("{record}\n")));

        // A new version of fastrand could draw other workloads from the same code.
        let mut hashed = format!("{self}{lines}{}", suite.first_workload());
        for file in program_files(suite)? {
            let source = fs::read_to_string(package(suite).join(file))?;
            let code = source.lines().filter(|line| !line.trim().starts_with("//"));
            hashed.extend(code.flat_map(str::split_whitespace));
        }

        let checksum = XxHash3_128::oneshot(hashed.as_bytes());
        Ok(format!(
            "# Recorded from {self}; do not edit. Checksum: {checksum:032x}\n{lines}"
        ))
    }

    /// Runs the current workloads on the release's crates and locked dependencies.
    fn run(self, suite: Suite, seeds: Range<u64>) -> Result<Records> {
        eprintln!("running the {suite} {seeds:?} on {self}");
        let tree = self.extract()?;

        // The release may have its own versions of the programs in `tests/released`.
        let workspace = tree.join("tests/current");
        copy_programs(&workspace)?;
        fs::copy(tree.join("Cargo.lock"), workspace.join("Cargo.lock"))?;

        let mut cargo = Command::new(env!("CARGO"));
        cargo
            .current_dir(workspace)
            .args(["run", "--release", "--bin", &suite.to_string()])
            .arg("--target-dir")
            .arg(scratch().join("target"))
            .args([seeds.start.to_string(), seeds.end.to_string()]);
        parse(output(&mut cargo)?.lines())
    }

    /// Extracts the release from git, over any earlier copy, and returns its folder.
    fn extract(self) -> Result<PathBuf> {
        let tree = scratch().join(self.0);
        let archive = tree.with_extension("tar");
        fs::create_dir_all(&tree)?;
        output(
            Command::new("git")
                .current_dir(root())
                .args(["archive", self.0, "--output"])
                .arg(&archive),
        )
        .map_err(|error| format!("{error}; this needs a clone with its full history"))?;
        output(
            Command::new("tar")
                .current_dir(&tree)
                .arg("-xf")
                .arg(&archive),
        )?;
        fs::remove_file(archive)?;
        Ok(tree)
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

const SOURCE_FOLDERS: [&str; 2] = ["proto", "src"];

/// Makes `workspace` a Cargo workspace with the packages of all suites.
fn copy_programs(workspace: &Path) -> Result<()> {
    for suite in Suite::ALL {
        let copy = workspace.join(suite.to_string());
        for folder in SOURCE_FOLDERS {
            fs::create_dir_all(copy.join(folder))?;
        }
        for file in program_files(suite)? {
            copy_if_changed(&package(suite).join(&file), &copy.join(&file))?;
        }
        fs::copy(package(suite).join("Cargo.toml"), copy.join("Cargo.toml"))?;
    }

    let manifest = "[workspace]\nresolver = '3'\nmembers = ['*']\n";
    Ok(fs::write(workspace.join("Cargo.toml"), manifest)?)
}

/// Leaves an equal file alone, so that cargo does not build its package again.
fn copy_if_changed(from: &Path, to: &Path) -> Result<()> {
    let contents = fs::read(from)?;
    if !fs::read(to).is_ok_and(|old| old == contents) {
        fs::write(to, contents)?;
    }
    Ok(())
}

/// Returns the sources of `suite`, relative to its package.
fn program_files(suite: Suite) -> Result<Vec<PathBuf>> {
    let mut files = vec![PathBuf::from("build.rs")];
    for folder in SOURCE_FOLDERS {
        for entry in fs::read_dir(package(suite).join(folder))? {
            files.push(Path::new(folder).join(entry?.file_name()));
        }
    }
    files.retain(|file| {
        file.extension()
            .is_some_and(|it| it == "rs" || it == "proto")
    });
    files.sort();
    Ok(files)
}

fn parse<'a>(lines: impl Iterator<Item = &'a str>) -> Result<Records> {
    lines
        .map(|line| line.parse().map(|it: Record| (it.seed, it)))
        .collect()
}

fn output(command: &mut Command) -> Result<String> {
    let output = command.stderr(Stdio::inherit()).output();
    match output.map_err(|error| format!("cannot run {command:?}: {error}"))? {
        output if output.status.success() => Ok(String::from_utf8(output.stdout)?),
        output => Err(format!("{command:?} has failed with {}", output.status).into()),
    }
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..")
}

fn package(suite: Suite) -> PathBuf {
    root().join(format!("tests/released/{suite}"))
}

fn scratch() -> PathBuf {
    root().join("target/released")
}
