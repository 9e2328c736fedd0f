//! The records of the releases: checked in, cached in `target`, or made by a build from git.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{fmt, fs};

use twox_hash::XxHash3_128;
use workloads::{Record, Workload};

use crate::Result;

/// The releases that can run the workloads, oldest first.
pub(crate) const RELEASES: [Release; 2] = [Release("73e1716e"), Release("2f6c8fcc")];

/// The seeds whose records are checked in.
pub(crate) const RECORDED_SEEDS: Range<u64> = 0..300;

const PROGRAM: &str = "tests/released/workloads";

/// A released commit.
#[derive(Clone, Copy)]
pub(crate) struct Release(&'static str);

type Records = BTreeMap<u64, Record>;

impl Release {
    pub(crate) fn find(commit: &str) -> Result<Self> {
        let release = RELEASES.into_iter().find(|it| it.0 == commit);
        release.ok_or_else(|| format!("{commit} is not among the RELEASES in {}", file!()).into())
    }

    /// Returns the records of `seeds`, and builds the release if some are missing.
    pub(crate) fn records(self, seeds: Range<u64>) -> Result<Vec<Record>> {
        let mut records = self.read(&self.checked_in()).map_err(|error| {
            format!("the records of {self}: {error}; run `cargo run --release -p comparison record {self}`")
        })?;
        let cache = scratch().join(format!("{self}.txt"));
        if seeds.end > RECORDED_SEEDS.end {
            records.extend(self.read(&cache).unwrap_or_default());
        }
        if let Some(missing) = seeds.clone().find(|seed| !records.contains_key(seed)) {
            records.extend(self.run(missing..seeds.end)?);
            self.write(&cache, &records)?;
        }
        Ok(seeds.map(|seed| records[&seed].clone()).collect())
    }

    /// Writes the records that are checked in.
    pub(crate) fn record(self) -> Result<()> {
        self.write(&self.checked_in(), &self.run(RECORDED_SEEDS)?)
    }

    fn checked_in(self) -> PathBuf {
        root().join(format!("tests/released/{self}/workloads.txt"))
    }

    fn read(self, path: &Path) -> Result<Records> {
        let text = fs::read_to_string(path)?;
        let records = parse(text.lines().skip(1))?;
        if !text.lines().eq(self.format(&records)?.lines()) {
            return Err("they were edited, or the workloads have changed".into());
        }
        Ok(records)
    }

    fn write(self, path: &Path, records: &Records) -> Result<()> {
        Ok(fs::write(path, self.format(records)?)?)
    }

    /// Returns the text of a file. Its checksum ties the records to their commit and program.
    fn format(self, records: &Records) -> Result<String> {
        let lines = String::from_iter(records.values().map(|record| format!("{record}\n")));
        // A new version of fastrand could draw other workloads from the same code.
        let mut hashed = format!("{self}{lines}{:?}", Workload::draw(0));
        for file in program_files()? {
            let source = fs::read_to_string(root().join(PROGRAM).join(file))?;
            let code = source.lines().filter(|it| !it.trim().starts_with("//"));
            hashed.extend(code.flat_map(str::split_whitespace));
        }
        let checksum = XxHash3_128::oneshot(hashed.as_bytes());
        Ok(format!(
            "# Recorded from {self}; do not edit. Checksum: {checksum:032x}\n{lines}"
        ))
    }

    /// Runs the current workloads on the release's crates and locked dependencies.
    fn run(self, seeds: Range<u64>) -> Result<Records> {
        eprintln!("running the seeds {seeds:?} on {self}");
        let tree = self.extract()?;
        // The release may have its own version of the program.
        let (from, to) = (
            root().join(PROGRAM),
            tree.join(format!("{PROGRAM}-current")),
        );
        for folder in SOURCE_FOLDERS {
            fs::create_dir_all(to.join(folder))?;
        }
        for file in program_files()? {
            fs::copy(from.join(&file), to.join(&file))?;
        }
        let manifest = fs::read_to_string(from.join("Cargo.toml"))?;
        fs::write(to.join("Cargo.toml"), manifest + "\n[workspace]\n")?;
        fs::copy(tree.join("Cargo.lock"), to.join("Cargo.lock"))?;

        let mut cargo = Command::new(env!("CARGO"));
        cargo
            .current_dir(to)
            .args(["run", "--release", "--target-dir"])
            .arg(scratch().join("target"));
        parse(output(cargo.args([seeds.start, seeds.end].map(|it| it.to_string())))?.lines())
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

/// Returns the sources of the workloads, relative to their package.
fn program_files() -> Result<Vec<PathBuf>> {
    let mut files = vec![PathBuf::from("build.rs")];
    for folder in SOURCE_FOLDERS {
        for entry in fs::read_dir(root().join(PROGRAM).join(folder))? {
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

fn scratch() -> PathBuf {
    root().join("target/released")
}
