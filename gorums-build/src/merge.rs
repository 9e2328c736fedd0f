//! Keeps one `compile_protos` call from overwriting the code of an earlier call in the same process.
//!
//! A package has one output file. If two calls each cover part of a package, the second call compiles the inputs of both.

use std::collections::{BTreeMap, HashSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use protoc_gen_gorums_rs::{GeneratedFile, Parameters, generate};

use crate::error::Error;
use crate::output;
use crate::source::Input;

/// The call that last wrote each output file.
static WRITERS: Mutex<BTreeMap<PathBuf, Arc<Call>>> = Mutex::new(BTreeMap::new());

/// The arguments of a `compile_protos` call.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) input: Input,
    pub(crate) parameters: Parameters,
}

impl Call {
    /// Returns whether this call has all the inputs of `earlier`, and so replaces its output on purpose.
    fn supersedes(&self, earlier: &Self) -> bool {
        let paths = self.input.paths();
        self.input.descriptor_set == earlier.input.descriptor_set
            && earlier
                .input
                .paths()
                .iter()
                .all(|path| paths.contains(path))
    }

    /// Adds the inputs of `earlier` and generates the code for both calls. On failure, returns the reason.
    fn merge(&mut self, earlier: &Self) -> Result<Vec<GeneratedFile>, String> {
        if self.parameters != earlier.parameters {
            return Err("they have different parameters".to_owned());
        }
        if self.input.descriptor_set.is_some() || earlier.input.descriptor_set.is_some() {
            return Err("one of them reads a descriptor set".to_owned());
        }
        if self.supersedes(earlier) {
            return Err("they have different files with the same import path".to_owned());
        }
        let input = Input {
            protos: union(&self.input.paths(), &earlier.input.paths()),
            includes: union(&self.input.includes, &earlier.input.includes),
            ..self.input.clone()
        };
        let descriptors = input.descriptors().map_err(|error| error.to_string())?;
        let files = generate(&descriptors.files, &descriptors.names, &self.parameters)
            .map_err(|problems| problems.to_string())?;
        self.input = input;
        Ok(files)
    }
}

/// Writes the `files` of `call`, merged with the code of earlier calls that they would overwrite.
pub(crate) fn write(
    directory: &Path,
    call: &Call,
    mut files: Vec<GeneratedFile>,
) -> Result<(), Error> {
    output::create_directory(directory)?;
    let directory = directory.canonicalize().map_err(Error::io(directory))?;
    let mut writers = WRITERS.lock().unwrap_or_else(PoisonError::into_inner);
    let mut merged = call.clone();
    // A merge can add files that conflict with yet another call, so start over after each one.
    let warnings = 'scan: loop {
        let mut warnings = Vec::new();
        for file in &files {
            let path = directory.join(&file.name);
            let Some(earlier) = writers
                .get(&path)
                .filter(|earlier| !call.supersedes(earlier))
            else {
                continue;
            };
            let old = fs::read_to_string(&path).unwrap_or_default();
            let Some(item) = lost_item(&old, &file.content) else {
                continue;
            };
            match merged.merge(earlier) {
                Ok(both) => {
                    files = both;
                    continue 'scan;
                }
                Err(reason) => {
                    let error = Error::Overwrite {
                        path,
                        item: item.trim().to_owned(),
                        reason,
                    };
                    if is_service(item) {
                        return Err(error);
                    }
                    // Lost messages are often unused parts of an imported package.
                    warnings.push(error);
                }
            }
        }
        break warnings;
    };
    warnings.iter().for_each(output::warn);
    output::write(&directory, &files)?;
    let merged = Arc::new(merged);
    for file in files {
        writers.insert(directory.join(file.name), Arc::clone(&merged));
    }
    Ok(())
}

/// Returns an item that `old` declares and `new` does not, preferably a service.
fn lost_item<'a>(old: &'a str, new: &str) -> Option<&'a str> {
    let kept: HashSet<_> = items(new).collect();
    items(old)
        .filter(|item| !kept.contains(item))
        .min_by_key(|item| !is_service(item))
}

/// Returns the first line of each item in generated code, without its body.
fn items(code: &str) -> impl Iterator<Item = &str> {
    const STARTS: [&str; 4] = ["pub struct ", "pub enum ", "pub mod ", "include!"];
    code.lines()
        .filter(|line| {
            STARTS
                .iter()
                .any(|start| line.trim_start().starts_with(start))
        })
        .map(|line| line.trim_end_matches([' ', '{', '}']))
}

fn is_service(item: &str) -> bool {
    item.ends_with("_gorums")
}

fn union(first: &[PathBuf], second: &[PathBuf]) -> Vec<PathBuf> {
    let added = second.iter().filter(|path| !first.contains(path));
    first.iter().chain(added).cloned().collect()
}
