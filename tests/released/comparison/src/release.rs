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
pub(crate) const RELEASES: [Release; 9] = [
    Release("73e1716e"),
    Release("2f6c8fcc"),
    Release("c002395c"),
    Release("3c6bb9ef"),
    Release("497b0b53"),
    Release("e8569812"),
    Release("55703958"),
    Release("48a63dd4"),
    Release("7ae0f696"),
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
            self.write(suite, &cache, &records)?;
        }
        Ok(seeds.map(|seed| records[&seed].clone()).collect())
    }

    /// Completes the records that are checked in. Valid ones stay, because a few seeds vary between
    /// runs.
    pub(crate) fn record(self, suite: Suite) -> Result<()> {
        let path = self.checked_in(suite);
        let mut records = self.read(suite, &path).unwrap_or_default();
        self.complete(suite, &mut records, RECORDED_SEEDS)?;
        self.write(suite, &path, &records)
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

    /// Returns the previous release, whose records this one shares.
    fn base(self) -> Option<Self> {
        let position = RELEASES.iter().position(|release| *release == self)?;
        RELEASES[..position].last().copied()
    }

    /// Returns the records that this release's files need not repeat.
    fn base_records(self, suite: Suite) -> Result<Records> {
        let Some(base) = self.base() else {
            return Ok(Records::new());
        };

        let records = base.read(suite, &base.checked_in(suite));
        records.map_err(|error| format!("the shared records of {base}: {error}").into())
    }

    fn read(self, suite: Suite, path: &Path) -> Result<Records> {
        let text = fs::read_to_string(path)?;
        self.verify(suite, &text, &self.base_records(suite)?)
    }

    /// Returns all records of the file `text`, including the shared ones, if its checksum is right.
    fn verify(self, suite: Suite, text: &str, base_records: &Records) -> Result<Records> {
        let mut records = base_records.clone();
        records.extend(parse(text.lines().skip(1))?);

        let expected = self.format(suite, &records, base_records)?;
        if !text.lines().eq(expected.lines()) {
            return Err("the records were edited, or the workloads have changed".into());
        }
        Ok(records)
    }

    fn write(self, suite: Suite, path: &Path, records: &Records) -> Result<()> {
        let text = self.format(suite, records, &self.base_records(suite)?)?;
        Ok(fs::write(path, text)?)
    }

    /// Returns the text of a file, which omits the records that equal those in `base_records`.
    fn format(self, suite: Suite, records: &Records, base_records: &Records) -> Result<String> {
        let checksum = self.checksum(suite, records)?;
        let mut header = format!("# Recorded from {self}; do not edit. Checksum: {checksum:032x}");
        if let Some(base) = self.base() {
            header += &format!(". Omitted seeds have the records of {base}.");
        }

        let is_own = |record: &&Record| base_records.get(&record.seed) != Some(record);
        let lines = to_lines(records.values().filter(is_own));
        Ok(format!("{header}\n{lines}"))
    }

    /// Returns a checksum that ties the records, also the shared ones, to their commit and program.
    fn checksum(self, suite: Suite, records: &Records) -> Result<u128> {
        let lines = to_lines(records.values());

        // A new version of fastrand could draw other workloads from the same code.
        let mut hashed = format!("{self}{lines}{}", suite.first_workload());
        for file in program_files(suite)? {
            let source = fs::read_to_string(package(suite).join(file))?;
            let code = source.lines().filter(|line| !line.trim().starts_with("//"));
            hashed.extend(code.flat_map(str::split_whitespace));
        }

        Ok(XxHash3_128::oneshot(hashed.as_bytes()))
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

fn to_lines<'a>(records: impl Iterator<Item = &'a Record>) -> String {
    records.map(|record| format!("{record}\n")).collect()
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

#[cfg(test)]
mod tests {
    use super::*;

    const SUITE: Suite = Suite::StreamWorkloads;
    const RELEASE: Release = RELEASES[1];

    const BASE: &str = "0 0/10/10/0\n1 0/20/20/0\n2 0/30/30/0";

    /// Seed 1 differs from [`BASE`] by a millisecond, and seed 3 is new.
    const MEASURED: &str = "0 0/10/10/0\n1 0/20/21/0\n2 0/30/30/0\n3 0/40/40/0";

    fn records(text: &str) -> Records {
        parse(text.lines()).expect("records")
    }

    fn file() -> Result<String> {
        RELEASE.format(SUITE, &records(MEASURED), &records(BASE))
    }

    #[track_caller]
    fn assert_rejected(text: &str, base: &str) {
        let result = RELEASE.verify(SUITE, text, &records(base));
        let error = result.expect_err("a wrong checksum").to_string();
        assert!(error.contains("were edited"), "{error}");
    }

    #[test]
    fn file_omits_equal_records_and_yields_all() -> Result<()> {
        let text = file()?;
        let lines = Vec::from_iter(text.lines().skip(1));
        assert_eq!(lines, ["1 0/20/21/0", "3 0/40/40/0"]);

        let verified = RELEASE.verify(SUITE, &text, &records(BASE))?;
        assert_eq!(verified, records(MEASURED));
        Ok(())
    }

    #[test]
    fn changed_removed_or_added_line_is_rejected() -> Result<()> {
        let text = file()?;
        for replacement in ["1 9/20/21/0\n", "", "1 0/20/21/0\n2 9/30/30/0\n"] {
            assert_rejected(&text.replace("1 0/20/21/0\n", replacement), BASE);
        }
        Ok(())
    }

    #[test]
    fn changed_removed_or_added_record_of_the_base_is_rejected() -> Result<()> {
        let text = file()?;
        for replacement in ["2 9/30/30/0", "", "2 0/30/30/0\n4 0/50/50/0"] {
            assert_rejected(&text, &BASE.replace("2 0/30/30/0", replacement));
        }
        Ok(())
    }
}
