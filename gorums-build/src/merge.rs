//! Keeps one `compile_protos` call from overwriting the output of an earlier call in the same
//! process.
//!
//! A package has one output file, and so do the include file and the descriptor set. If two calls
//! write to one file, the second generates it from the descriptors of both.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{fs, thread};

use protoc_gen_gorums_rs::{Coverage, GeneratedFile, Parameters, Redeclared, Unit};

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
    /// Whether a conflicting call has overwritten a part of the output. A merge would bring the
    /// conflict back.
    is_displaced: AtomicBool,
}

const CONFLICT: &str =
    "they declare a type differently, so only separate directories or another name can keep both";

/// Calls by their numbers.
type Calls = BTreeMap<usize, Arc<Call>>;

/// The record of an output file.
#[derive(Default)]
struct Written {
    /// The calls that the file covers.
    calls: Calls,
    /// The generated code, before any edits by the build script. Empty for a descriptor set.
    code: String,
}

/// Returns the record of each output file.
fn writers() -> MutexGuard<'static, BTreeMap<PathBuf, Written>> {
    static WRITERS: Mutex<BTreeMap<PathBuf, Written>> = Mutex::new(BTreeMap::new());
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
            is_displaced: AtomicBool::new(false),
        })
    }

    /// Returns whether this call has all the inputs of `earlier`, and so replaces its output on
    /// purpose.
    fn supersedes(&self, earlier: &Self) -> bool {
        let (paths, earlier_paths) = (self.input.paths(), earlier.input.paths());
        let (names, earlier_names) = (&self.descriptors.names, &earlier.descriptors.names);
        self.input.descriptor_set == earlier.input.descriptor_set
            && if earlier_paths.is_empty() {
                earlier_names.iter().all(|name| names.contains(name))
            } else {
                earlier_paths.iter().all(|path| paths.contains(path))
            }
    }
}

/// Writes the code of `call`, merged with that of the earlier calls whose files it would overwrite.
pub(crate) fn write_code(directory: &Path, call: &Arc<Call>) -> Result<(), Error> {
    let files = call.unit.generate()?;
    output::create_directory(directory)?;
    let directory = directory.canonicalize().map_err(Error::io(directory))?;
    let own: HashSet<_> = files.iter().map(|file| file.name.clone()).collect();
    let mut writers = writers();
    let mut merge = Merge {
        call,
        directory: &directory,
        writers: &writers,
        files,
        merged: Calls::new(),
        unit: None,
        failures: Vec::new(),
        overwritten: BTreeMap::new(),
    };
    let saves_items = merge.loses_items();
    // A merge can add files that belong to yet another call.
    while merge.absorb_earlier_calls() {}
    merge.check()?.iter().for_each(output::warn);
    let displaced = merge.displaced_calls();
    merge.spare_earlier_files(&own, saves_items);
    let records = merge.records();
    output::write(&directory, &merge.files)?;
    for call in displaced.values() {
        call.is_displaced.store(true, Ordering::Relaxed);
    }
    writers.extend(records);
    Ok(())
}

/// The output of a call, and its effect on the earlier calls.
struct Merge<'a> {
    call: &'a Arc<Call>,
    directory: &'a Path,
    writers: &'a BTreeMap<PathBuf, Written>,
    files: Vec<GeneratedFile>,
    /// The earlier calls that `files` include.
    merged: Calls,
    /// The source of `files`, if they include earlier calls.
    unit: Option<Unit>,
    /// The problems of the merges that have failed.
    failures: Vec<String>,
    /// The earlier calls that cannot be merged, with the reasons.
    overwritten: BTreeMap<usize, String>,
}

impl Merge<'_> {
    /// Returns the earlier calls that a file covers, except for the superseded ones.
    fn earlier_calls(&self, name: &str) -> Calls {
        let earlier = self.writers.get(&self.directory.join(name));
        let mut earlier = earlier.map(|it| it.calls.clone()).unwrap_or_default();
        earlier.retain(|_, it| !self.call.supersedes(it));
        earlier
    }

    fn old_content(&self, file: &GeneratedFile) -> Option<String> {
        fs::read_to_string(self.directory.join(&file.name)).ok()
    }

    /// Returns the files that would change, with their old contents and their earlier calls.
    fn changes(&self) -> impl Iterator<Item = (&GeneratedFile, String, Calls)> {
        self.files.iter().filter_map(|file| {
            let calls = Some(self.earlier_calls(&file.name)).filter(|it| !it.is_empty())?;
            let old = self.old_content(file).filter(|old| *old != file.content)?;
            Some((file, old, calls))
        })
    }

    /// Returns whether writing `files` would drop an item of an earlier call.
    fn loses_items(&self) -> bool {
        let mut changes = self.changes();
        changes.any(|(file, old, _)| lost_item(&old, &file.content).is_some())
    }

    /// Merges the calls whose files would change, as far as possible. Returns `false` if there are
    /// none left.
    fn absorb_earlier_calls(&mut self) -> bool {
        let mut calls: Calls = self.changes().flat_map(|(_, _, calls)| calls).collect();
        calls.retain(|it, _| !self.merged.contains_key(it) && !self.overwritten.contains_key(it));
        if calls.is_empty() {
            return false;
        }
        for (&number, earlier) in &calls {
            let obstacle = self.obstacle(earlier);
            self.overwritten
                .extend(obstacle.map(|reason| (number, reason.to_owned())));
        }
        calls.retain(|number, _| !self.overwritten.contains_key(number));
        if calls.is_empty() {
            return true;
        }
        let mut all = self.merged.clone();
        all.extend(calls.clone());
        let units: Vec<_> = all.values().map(|call| &call.unit).collect();
        let unit = self.call.unit.merge(&units);
        match unit.generate() {
            Ok(mut files) => {
                // An earlier call must not take back a file that a later one has overwritten.
                files.retain(|file| {
                    let writers = self.writers.get(&self.directory.join(&file.name));
                    self.files.iter().any(|own| own.name == file.name)
                        || writers.is_none_or(|it| it.calls.keys().any(|it| all.contains_key(it)))
                });
                (self.files, self.merged, self.unit) = (files, all, Some(unit));
            }
            Err(problems) => {
                let reasons = calls.into_keys().map(|it| (it, problems.to_string()));
                self.overwritten.extend(reasons);
                self.failures.push(problems.to_string());
            }
        }
        true
    }

    /// Returns the reason why `earlier` cannot be merged.
    fn obstacle(&self, earlier: &Call) -> Option<&'static str> {
        if earlier.unit.parameters() != self.call.unit.parameters() {
            return Some("they have different parameters");
        }
        if earlier.is_displaced.load(Ordering::Relaxed) {
            return Some(CONFLICT);
        }
        // The build script has moved the earlier code away. Only a loss from a shared file is a
        // reason to generate it again.
        let mut paths = self.writers.iter();
        let is_moved =
            paths.any(|(path, it)| it.calls.contains_key(&earlier.number) && !path.exists());
        if is_moved && !self.loses_items() {
            return Some("its output has been moved");
        }
        // Two versions of one package, for example. The build script may have copied the first
        // one's code elsewhere.
        let is_same_proto = earlier.descriptors.names.last() == self.call.descriptors.names.last();
        let is_other_version =
            |it: &Redeclared| (is_same_proto || !it.is_imported) && !it.broken_files.is_empty();
        let redeclared = earlier.unit.redeclared_by(&self.call.unit, &self.call.unit);
        redeclared.iter().any(is_other_version).then_some(CONFLICT)
    }

    /// Returns a warning for each loss. A loss is no error, because a program that uses a lost item
    /// fails to compile.
    ///
    /// # Errors
    ///
    /// If the remaining code of an earlier call would compile, but send the wrong type.
    fn check(&self) -> Result<Vec<Error>, Error> {
        let overwrite = |file: &str, item: &str, reason: &str| Error::Overwrite {
            path: self.directory.join(file),
            item: item.trim().to_owned(),
            reason: reason.to_owned(),
        };
        let (mut warnings, mut affected, mut changed) = (Vec::new(), Calls::new(), HashSet::new());
        for (file, old, calls) in self.changes() {
            let reason = calls.keys().find_map(|it| self.overwritten.get(it));
            if let Some(reason) = reason {
                // A failed merge can also replace an item with another of the same Rust name.
                let whole_file = self.failures.contains(reason).then_some(&*file.name);
                let item = lost_item(&old, &file.content).or(whole_file);
                warnings.extend(item.map(|item| overwrite(&file.name, item, reason)));
            }
            changed.insert(&file.name);
            affected.extend(calls);
        }
        let (mut reported, output) = (
            HashSet::new(),
            self.unit.as_ref().unwrap_or(&self.call.unit),
        );
        for (number, earlier) in affected {
            let survives = |name: &String| {
                self.merged.contains_key(&number) || self.files.iter().all(|it| it.name != *name)
            };
            let redeclared = earlier
                .unit
                .redeclared_by(&self.call.unit, output)
                .into_iter();
            for redeclared in redeclared.filter(|it| changed.contains(&it.file)) {
                let problem = overwrite(&redeclared.file, &redeclared.name, CONFLICT);
                if redeclared.broken_files.iter().any(survives) {
                    return Err(problem);
                }
                warnings.extend(reported.insert(redeclared.name).then_some(problem));
            }
        }
        Ok(warnings)
    }

    /// Returns the earlier calls that are overwritten because they conflict with this one.
    fn displaced_calls(&self) -> Calls {
        let calls = self.changes().flat_map(|(_, _, calls)| calls);
        calls
            .filter(|(number, _)| {
                self.overwritten
                    .get(number)
                    .is_some_and(|it| it == CONFLICT)
            })
            .collect()
    }

    /// Leaves out the files of earlier calls that would lose an item, or that the build script has
    /// edited. The `own` files of this call are always written.
    ///
    /// An outdated file is regenerated only if the merge `saves_items`. Release 856d98c merged in
    /// just that case, and scripts may rely on either outcome.
    fn spare_earlier_files(&mut self, own: &HashSet<String>, saves_items: bool) {
        self.files.retain(|file| {
            let path = self.directory.join(&file.name);
            let Some(written) = self.writers.get(&path).filter(|_| !own.contains(&file.name)) else {
                return true;
            };
            let Ok(on_disk) = fs::read(&path) else {
                return true;
            };
            if lost_item(&written.code, &file.content).is_some() {
                return false;
            }
            if on_disk == written.code.as_bytes() {
                return true;
            }
            if written.code == file.content {
                return false;
            }
            let outcome = if saves_items { "overwritten" } else { "outdated" };
            output::warn(format!(
                "{} was edited, and is {outcome} because a later compile_protos call changes its code; edit the \
                 file after the last call",
                path.display()
            ));
            saves_items
        });
    }

    /// Returns the record of each file once it is written.
    fn records(&self) -> Vec<(PathBuf, Written)> {
        let covered = self.files.iter().map(|file| {
            let mut calls = self.merged.clone();
            calls.insert(self.call.number, Arc::clone(self.call));
            // An unchanged file still covers its earlier calls.
            if self
                .old_content(file)
                .is_some_and(|old| old == file.content)
            {
                calls.extend(self.earlier_calls(&file.name));
            }
            let code = file.content.clone();
            (self.directory.join(&file.name), Written { calls, code })
        });
        covered.collect()
    }
}

/// Writes the descriptors of `call` to `path`, after those of the earlier calls that wrote there.
pub(crate) fn write_descriptor_set(path: &Path, call: &Arc<Call>) -> Result<(), Error> {
    let mut writers = writers();
    let key = std::path::absolute(path).map_err(Error::io(path))?;
    let calls = &mut writers.entry(key).or_default().calls;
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

/// Returns the encoded files of all `calls`, or the name of a file or type that the set would have
/// twice.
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

/// Prints the warnings about `call`. The main thread does so when it ends, because only then is the
/// whole input known.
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
