//! Keeps one `compile_protos` call from overwriting the output of an earlier call in the same process.
//!
//! A package has one output file, and so do the include file and the descriptor set. If two calls write to one file, the
//! second generates it from the descriptors of both.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{fs, thread};

use protoc_gen_gorums_rs::{Coverage, MergeError, Parameters, Unit};

use crate::error::Error;
use crate::output;
use crate::source::{Descriptors, Input, declared_names, encode_set};

/// A compiled `compile_protos` call.
#[derive(Debug)]
pub(crate) struct Call {
    /// The position among the calls of this process.
    number: usize,
    input: Input,
    descriptors: Descriptors,
    unit: Unit,
}

const CONFLICT: &str = "their .proto files declare it differently, so one call cannot take both";

/// Calls by their numbers.
type Calls = BTreeMap<usize, Arc<Call>>;

/// Returns the calls that each output file covers.
fn writers() -> MutexGuard<'static, BTreeMap<PathBuf, Calls>> {
    static WRITERS: Mutex<BTreeMap<PathBuf, Calls>> = Mutex::new(BTreeMap::new());
    WRITERS.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Call {
    pub(crate) fn new(
        input: Input,
        descriptors: Descriptors,
        parameters: &Parameters,
    ) -> Result<Self, Error> {
        static CALLS: AtomicUsize = AtomicUsize::new(0);
        Ok(Self {
            number: CALLS.fetch_add(1, Ordering::Relaxed),
            unit: Unit::new(&descriptors.files, &descriptors.names, parameters)?,
            input,
            descriptors,
        })
    }

    /// Returns whether this call has all the inputs of `earlier`, and so replaces its output on purpose.
    fn supersedes(&self, earlier: &Self) -> bool {
        let paths = self.input.paths();
        self.input.descriptor_set == earlier.input.descriptor_set
            && (earlier.input.paths().iter()).all(|path| paths.contains(path))
    }
}

/// Writes the code of `call`, merged with that of the earlier calls whose files it would overwrite.
pub(crate) fn write_code(directory: &Path, call: &Arc<Call>) -> Result<(), Error> {
    let mut files = call.unit.generate()?;
    output::create_directory(directory)?;
    let directory = directory.canonicalize().map_err(Error::io(directory))?;
    let mut writers = writers();
    let earlier_calls = |path: &Path| {
        let mut earlier = writers.get(path).cloned().unwrap_or_default();
        earlier.retain(|_, it| !call.supersedes(it));
        earlier
    };
    let (mut merged, mut replaced) = (Calls::new(), Vec::new());
    // A merge can add files that belong to yet another call, so start over after each one.
    let warnings = 'scan: loop {
        let mut warnings = Vec::new();
        for file in &files {
            let path = directory.join(&file.name);
            let mut earlier = earlier_calls(&path);
            earlier.retain(|number, _| !merged.contains_key(number));
            let old = (!earlier.is_empty()).then(|| fs::read_to_string(&path));
            let Some(old) = old.and_then(Result::ok).filter(|old| *old != file.content) else {
                continue;
            };
            earlier.extend(merged.clone());
            let overwrite = |item: &str, reason: &str| Error::Overwrite {
                path: path.clone(),
                item: item.trim().to_owned(),
                reason: reason.to_owned(),
            };
            // A lost item is no error, because the program may not use it. If it does, it fails to compile.
            let lost = || lost_item(&old, &file.content);
            let units: Vec<_> = earlier.values().map(|call| &call.unit).collect();
            match call
                .unit
                .merge(&units)
                .map(|(unit, names)| (unit.generate(), names))
            {
                Ok((Ok(all), names)) => {
                    replaced = names.iter().map(|name| overwrite(name, CONFLICT)).collect();
                    (files, merged) = (all, earlier);
                    continue 'scan;
                }
                Ok((Err(problems), _)) => {
                    warnings.push(overwrite(
                        lost().unwrap_or(&file.name),
                        &problems.to_string(),
                    ));
                }
                Err(MergeError::Parameters) => {
                    warnings
                        .extend(lost().map(|it| overwrite(it, "they have different parameters")));
                }
                // The code of the earlier call would compile, but send the wrong type.
                Err(MergeError::Conflict(name)) => return Err(overwrite(&name, CONFLICT)),
            }
        }
        break warnings;
    };
    replaced.iter().chain(&warnings).for_each(output::warn);
    merged.insert(call.number, Arc::clone(call));
    let covered = files.iter().map(|file| {
        let (path, mut calls) = (directory.join(&file.name), merged.clone());
        // An unchanged file still covers its earlier calls.
        if fs::read_to_string(&path).is_ok_and(|old| old == file.content) {
            calls.extend(earlier_calls(&path));
        }
        (path, calls)
    });
    let covered: Vec<_> = covered.collect();
    output::write(&directory, &files)?;
    writers.extend(covered);
    Ok(())
}

/// Writes the descriptors of `call` to `path`, after those of the earlier calls that wrote there.
pub(crate) fn write_descriptor_set(path: &Path, call: &Arc<Call>) -> Result<(), Error> {
    let mut writers = writers();
    let key = std::path::absolute(path).map_err(Error::io(path))?;
    let calls = writers.entry(key).or_default();
    calls.retain(|_, earlier| path.exists() && !call.supersedes(earlier));
    calls.insert(call.number, Arc::clone(call));
    let files = union(calls).unwrap_or_else(|name| {
        output::warn(format!(
            "{} covers only the last compile_protos call, because an earlier one has another `{name}`; give each call \
             its own Builder::descriptor_set_out",
            path.display()
        ));
        call.descriptors.files.clone()
    });
    output::write_file(path, &encode_set(files))
}

/// Returns the encoded files of all `calls`, or the name of a file or type that the set would have twice.
fn union(calls: &Calls) -> Result<Vec<Vec<u8>>, String> {
    let (mut files, mut known, mut types) = (Vec::new(), HashMap::new(), HashSet::new());
    for Descriptors { names, files: own } in calls.values().map(|call| &call.descriptors) {
        for (name, file) in names.iter().zip(own) {
            match known.insert(name, file) {
                Some(other) if other == file => continue,
                Some(_) => return Err(name.clone()),
                None => files.push(file.clone()),
            }
            if let Some(name) = declared_names(file).find(|it| !types.insert(it.clone())) {
                return Err(name);
            }
        }
    }
    Ok(files)
}

/// Prints the warnings about `call`. The main thread does so when it ends, because only then is the whole input known.
pub(crate) fn warn(call: &Arc<Call>) {
    struct Pending(RefCell<Vec<Arc<Call>>>);

    impl Drop for Pending {
        fn drop(&mut self) {
            let units: Vec<_> = self.0.get_mut().iter().map(|call| &call.unit).collect();
            Unit::warnings(&units, Coverage::Whole)
                .iter()
                .for_each(output::warn);
        }
    }

    thread_local!(static PENDING: Pending = const { Pending(RefCell::new(Vec::new())) });
    let defer = |pending: &Pending| pending.0.borrow_mut().push(Arc::clone(call));
    // Another thread may not end before the process does.
    if thread::current().name() != Some("main") || PENDING.try_with(defer).is_err() {
        Unit::warnings(&[&call.unit], Coverage::Part)
            .iter()
            .for_each(output::warn);
    }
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
