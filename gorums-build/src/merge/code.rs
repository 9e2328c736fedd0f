//! Writes the code of a call, merged with that of earlier calls.
//!
//! Build scripts rely on the output of the releases. ab29a1e never merged. 856d98c merged only to
//! save an item, if one compiler run accepted both inputs, and then wrote all files of both calls. A
//! merge therefore has two steps: see [`Step`].

use std::collections::{BTreeMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::{fs, mem};

use protoc_gen_gorums_rs::{GeneratedFile, Redeclared, Unit};

use super::{Call, Calls};
use crate::error::Error;
use crate::output;

const CONFLICT: &str =
    "they declare a type differently, so only separate directories or another name can keep both";

/// A step of a merge.
#[derive(Clone, Copy, PartialEq)]
enum Step {
    /// Adds the calls that would lose an item. This brings back their moved or overwritten files.
    Restore,
    /// Adds the other calls whose files would change, so that the output equals that of one call.
    /// Their output must be intact.
    Complete,
}

/// The record of an output file.
struct Written {
    /// The calls that the file covers.
    calls: Calls,
    /// The numbers of the calls to restore if the file would lose an item.
    to_restore: Vec<usize>,
    /// The generated code, before any edits by the build script.
    code: String,
}

/// Returns the record of each output file.
fn writers() -> MutexGuard<'static, BTreeMap<PathBuf, Written>> {
    static WRITERS: Mutex<BTreeMap<PathBuf, Written>> = Mutex::new(BTreeMap::new());
    WRITERS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Writes the code of `call`, merged with that of the earlier calls whose files it would overwrite.
pub(crate) fn write_code(directory: &Path, call: &Arc<Call>) -> Result<(), Error> {
    let files = call.unit.generate()?;
    output::create_directory(directory)?;
    let directory = directory.canonicalize().map_err(Error::io(directory))?;
    let own = call.outputs.get_or_init(|| names(&files));
    let mut writers = writers();
    let mut merge = Merge {
        call,
        directory: &directory,
        writers: &writers,
        files: files.clone(),
        merged: Calls::new(),
        unit: None,
        failures: Vec::new(),
        overwritten: BTreeMap::new(),
    };
    // A merge can add files that belong to yet another call.
    while merge.absorb(Step::Restore) {}
    if merge.costs_a_service(own) {
        merge.undo(files);
    }
    let restored = names(&merge.files);
    let to_restore: Vec<_> = merge.merged.keys().copied().chain([call.number]).collect();
    while merge.absorb(Step::Complete) {}
    merge.check()?.iter().for_each(output::warn);
    let displaced = merge.displaced_calls();
    merge.spare_earlier_files(own, &restored);
    let records = merge.records(&restored, &to_restore);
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
        let mut earlier = (self.written(name).map(|it| it.calls.clone())).unwrap_or_default();
        earlier.retain(|_, it| !self.call.supersedes(it));
        earlier
    }

    fn old_content(&self, file: &GeneratedFile) -> Option<String> {
        fs::read_to_string(self.directory.join(&file.name)).ok()
    }

    /// Returns the files that would change, with their old contents and their earlier calls.
    fn changes(&self) -> impl Iterator<Item = (&GeneratedFile, String, Calls)> {
        self.files.iter().filter_map(|file| {
            let old = self.old_content(file).filter(|old| *old != file.content)?;
            let calls = Some(self.earlier_calls(&file.name)).filter(|it| !it.is_empty())?;
            Some((file, old, calls))
        })
    }

    fn written(&self, name: &str) -> Option<&Written> {
        self.writers.get(&self.directory.join(name))
    }

    /// Returns the earlier calls that `step` has yet to try.
    fn candidates(&self, step: Step) -> Calls {
        let mut candidates = Calls::new();
        for (file, old, mut calls) in self.changes() {
            let to_restore = self
                .written(&file.name)
                .map_or(&[][..], |it| &it.to_restore);
            // A file keeps all of its items, or is overwritten as a whole.
            if to_restore
                .iter()
                .any(|it| self.overwritten.contains_key(it))
            {
                continue;
            }
            calls.retain(|it, _| {
                !self.merged.contains_key(it) && !self.overwritten.contains_key(it)
            });
            if step == Step::Restore && !calls.is_empty() {
                let loses_item = lost_item(&old, &file.content).is_some();
                calls.retain(|number, _| loses_item && to_restore.contains(number));
            }
            candidates.extend(calls);
        }
        candidates
    }

    /// Returns whether each file of `earlier` still exists and covers it.
    fn is_intact(&self, earlier: &Call) -> bool {
        earlier.outputs.get().into_iter().flatten().all(|name| {
            self.written(name)
                .is_some_and(|it| it.calls.contains_key(&earlier.number))
                && self.directory.join(name).exists()
        })
    }

    /// Merges the candidates of `step`, as far as possible. Returns `false` if there are none.
    fn absorb(&mut self, step: Step) -> bool {
        let calls = self.candidates(step);
        if calls.is_empty() {
            return false;
        }
        let call = self.call;
        let redeclared = call.unit.redeclarations(&call.unit);
        for (&number, earlier) in &calls {
            let obstacle = self.obstacle(earlier, step, &redeclared);
            self.overwritten
                .extend(obstacle.map(|reason| (number, reason.to_owned())));
        }
        // An obstacle can rule out other candidates.
        if self.overwrites(&calls) {
            return true;
        }
        let mut all = self.merged.clone();
        all.extend(calls.clone());
        let units: Vec<_> = all.values().map(|call| &call.unit).collect();
        let unit = self.call.unit.merge(&units);
        match unit.generate() {
            Ok(files) => (self.files, self.merged, self.unit) = (files, all, Some(unit)),
            Err(problems) => {
                let reasons = calls.into_keys().map(|it| (it, problems.to_string()));
                self.overwritten.extend(reasons);
                self.failures.push(problems.to_string());
            }
        }
        true
    }

    /// Returns whether the merge would drop a service that the `own` files of this call leave alone.
    fn costs_a_service(&self, own: &HashSet<String>) -> bool {
        self.changes().any(|(file, old, calls)| {
            !own.contains(&file.name)
                && self.overwrites(&calls)
                && lost_item(&old, &file.content).is_some_and(is_service)
        })
    }

    /// Returns whether one of `calls` cannot be merged.
    fn overwrites(&self, calls: &Calls) -> bool {
        calls.keys().any(|it| self.overwritten.contains_key(it))
    }

    /// Goes back to the unmerged `files`.
    fn undo(&mut self, files: Vec<GeneratedFile>) {
        let reason = "the merge would drop a service of a third call";
        let merged = mem::take(&mut self.merged).into_keys();
        self.overwritten
            .extend(merged.map(|it| (it, reason.to_owned())));
        (self.files, self.unit) = (files, None);
    }

    /// Returns the reason why `earlier` cannot be merged.
    fn obstacle(
        &self,
        earlier: &Call,
        step: Step,
        redeclared: impl Fn(&Unit) -> Vec<Redeclared>,
    ) -> Option<&'static str> {
        if earlier.unit.parameters() != self.call.unit.parameters() {
            return Some("they have different parameters");
        }
        if earlier.input.descriptor_set.is_some() || self.call.input.descriptor_set.is_some() {
            return Some("one of them reads a descriptor set");
        }
        if earlier.is_displaced.load(Ordering::Relaxed) {
            return Some(CONFLICT);
        }
        let is_restorable = || step == Step::Restore && self.call.compiles_with(earlier);
        if !self.is_intact(earlier) && !is_restorable() {
            return Some("a part of the earlier output has been moved or overwritten");
        }
        // Two versions of one package, for example. The build script may have copied the first
        // one's code elsewhere.
        let is_same_proto = earlier.descriptors.names.last() == self.call.descriptors.names.last();
        let is_other_version =
            |it: &Redeclared| (is_same_proto || !it.is_imported) && !it.broken_files.is_empty();
        let redeclared = redeclared(&earlier.unit);
        if redeclared.iter().any(is_other_version) {
            return Some(CONFLICT);
        }
        let is_alternative = self.call.is_alternative_to(earlier);
        is_alternative.then_some("their protos have an import name or a declaration in common")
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
        let output = self.unit.as_ref().unwrap_or(&self.call.unit);
        let redeclared = self.call.unit.redeclarations(output);
        let mut reported = HashSet::new();
        for (number, earlier) in affected {
            let survives = |name: &String| {
                self.merged.contains_key(&number) || self.files.iter().all(|it| it.name != *name)
            };
            let redeclared = redeclared(&earlier.unit).into_iter();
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

    /// Leaves out the files of merged calls that would lose an item, or that the build script has
    /// edited. The `own` files of this call are always written, and so are the `restored` ones if
    /// their code has changed.
    fn spare_earlier_files(&mut self, own: &HashSet<String>, restored: &HashSet<String>) {
        let mut files = mem::take(&mut self.files);
        files.retain(|file| {
            let path = self.directory.join(&file.name);
            let earlier = self.written(&file.name).filter(|_| !own.contains(&file.name));
            let (Some(written), Ok(on_disk)) = (earlier, fs::read(&path)) else {
                return true;
            };
            let is_edited = on_disk != written.code.as_bytes();
            if written.code == file.content {
                return !is_edited;
            }
            let is_restored = restored.contains(&file.name);
            let is_taken_back = is_restored && self.overwrites(&written.calls);
            if !is_taken_back && lost_item(&written.code, &file.content).is_some() {
                return false;
            }
            if !is_edited {
                return true;
            }
            let outcome = if is_restored { "overwritten" } else { "outdated" };
            output::warn(format!(
                "{} was edited, and is {outcome} because a later compile_protos call changes its code; edit the \
                 file after the last call",
                path.display()
            ));
            is_restored
        });
        self.files = files;
    }

    /// Returns the record of each file once it is written.
    fn records(&self, restored: &HashSet<String>, to_restore: &[usize]) -> Vec<(PathBuf, Written)> {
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
            let to_restore = match self.written(&file.name) {
                Some(written) if !restored.contains(&file.name) => &written.to_restore,
                _ => to_restore,
            };
            let written = Written {
                calls,
                to_restore: to_restore.to_vec(),
                code: file.content.clone(),
            };
            (self.directory.join(&file.name), written)
        });
        covered.collect()
    }
}

fn names(files: &[GeneratedFile]) -> HashSet<String> {
    files.iter().map(|file| file.name.clone()).collect()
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
            let line = line.trim_ascii_start();
            STARTS.iter().any(|start| line.starts_with(start))
        })
        .map(|line| line.trim_end_matches([' ', '{', '}']))
}

fn is_service(item: &str) -> bool {
    item.ends_with("_gorums")
}
