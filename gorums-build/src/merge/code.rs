//! Writes the code of a call, merged with that of earlier calls.
//!
//! Build scripts copy, edit and include these files, so more items can break them as well as fewer.
//! Calls are therefore merged as in 856d98c: only to save an item, and only if one call could
//! replace both. That release failed if a service was lost. From such a call on, nothing is merged
//! in its directory, as in ab29a1e.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use protoc_gen_gorums_rs::{GeneratedFile, Redeclared};

use super::Call;
use crate::error::Error;
use crate::output;

const CONFLICT: &str =
    "they declare a type differently, so only separate directories or another name can keep both";
const SHADOWED: &str =
    "they have different files with one import name, or the script has added the item";

/// The record of an output file.
struct Written {
    /// The call that generated the file. It may be the result of a merge.
    source: Arc<Call>,
    /// The script's calls whose items the file has. An item comes from the first call that has it.
    calls: Vec<Arc<Call>>,
    /// The generated code, before any edits by the script.
    code: String,
}

/// The output of this process so far.
struct History {
    written: BTreeMap<PathBuf, Written>,
    /// The directories in which a service was lost.
    unmerged: BTreeSet<PathBuf>,
}

/// Writes the code of `call`, merged with that of the earlier calls whose items it would drop.
pub(crate) fn write_code(directory: &Path, call: &Arc<Call>) -> Result<(), Error> {
    static HISTORY: Mutex<History> = Mutex::new(History {
        written: BTreeMap::new(),
        unmerged: BTreeSet::new(),
    });
    let files = call.unit.generate()?;
    output::create_directory(directory)?;
    let directory = directory.canonicalize().map_err(Error::io(directory))?;
    let mut history = HISTORY.lock().unwrap_or_else(PoisonError::into_inner);
    let History { written, unmerged } = &mut *history;
    let own = Output {
        directory: &directory,
        written,
        call,
        own_files: &files,
        source: Arc::clone(call),
        calls: vec![Arc::clone(call)],
        files: files.clone(),
    };
    let unmerged_output = |reason: &str| {
        let losses = own.losses().into_iter().map(|it| (it, reason.to_owned()));
        (own.clone(), losses.collect())
    };
    let (mut result, mut losses) = if unmerged.contains(&directory) {
        unmerged_output("an earlier call has dropped a service from this directory")
    } else {
        own.clone().merge()
    };
    let lost_service = losses.iter().find(|(loss, _)| is_service(&loss.item));
    let loses_service = lost_service.is_some();
    let mut checked = result.check();
    let harm = match (lost_service, &checked) {
        (Some((it, reason)), _) => Some(format!("that would drop `{}`, because {reason}", it.item)),
        // Without the merge, this call leaves the affected code alone.
        (_, Err(it)) if it.broken.iter().all(|(_, file)| !own.is_own(file)) => {
            Some(format!("that would change the encoding of `{}`", it.name))
        }
        _ => None,
    };
    if let Some(reason) = harm.filter(|_| result.is_merged()) {
        (result, losses) = unmerged_output(&reason);
        checked = result.check();
    }
    let conflict = |it: &Redeclared| result.overwrite(&it.file, &it.name, CONFLICT);
    let redeclared = checked.map_err(|it| conflict(&it))?;
    // A loss is no error, because a program that uses the item fails to compile.
    for (loss, reason) in losses {
        output::warn(result.overwrite(&loss.file, &loss.item, &reason));
    }
    redeclared.iter().map(conflict).for_each(output::warn);
    let records = result.records();
    result.write()?;
    written.extend(records);
    unmerged.extend(loses_service.then_some(directory));
    Ok(())
}

/// The files that a call is about to write.
#[derive(Clone)]
struct Output<'a> {
    directory: &'a Path,
    written: &'a BTreeMap<PathBuf, Written>,
    call: &'a Arc<Call>,
    /// The files of `call` without any merge.
    own_files: &'a [GeneratedFile],
    /// The merge of all `calls`.
    source: Arc<Call>,
    calls: Vec<Arc<Call>>,
    /// The files of `source`.
    files: Vec<GeneratedFile>,
}

/// A file of an earlier call that is about to change.
struct Change<'a> {
    file: &'a GeneratedFile,
    written: &'a Written,
    on_disk: String,
}

/// An item that is about to disappear.
struct Loss<'a> {
    file: String,
    item: String,
    written: &'a Written,
}

impl<'a> Output<'a> {
    /// Merges the calls that would lose an item. Returns the result, and each remaining loss with
    /// its reason.
    fn merge(mut self) -> (Self, Vec<(Loss<'a>, String)>) {
        // A merge can add files that belong to yet another call, so start over after each one.
        'scan: loop {
            let mut losses: Vec<(Loss<'_>, String)> = Vec::new();
            for loss in self.losses() {
                let is_same = |it: &Loss<'_>| Arc::ptr_eq(&it.written.source, &loss.written.source);
                let result = match losses.iter().find(|(it, _)| is_same(it)) {
                    Some((_, reason)) => Err(reason.clone()),
                    None => self.with(loss.written),
                };
                match result {
                    Ok(both) => {
                        self = both;
                        continue 'scan;
                    }
                    Err(reason) => losses.push((loss, reason)),
                }
            }
            return (self, losses);
        }
    }

    /// Returns this output merged with the source of a file, or the reason why that fails.
    fn with(&self, written: &Written) -> Result<Self, String> {
        if self.source.supersedes(&written.source) {
            return Err(SHADOWED.to_owned());
        }
        let source = self.source.merge(&written.source)?;
        let added = self.earlier_calls(written);
        let added = added.filter(|it| source.supersedes(it));
        Ok(Self {
            files: source.unit.generate().map_err(|it| it.to_string())?,
            calls: distinct(self.calls.iter().chain(added)),
            source: Arc::new(source),
            ..*self
        })
    }

    fn is_merged(&self) -> bool {
        !Arc::ptr_eq(&self.source, self.call)
    }

    fn is_own(&self, file: &str) -> bool {
        self.own_files.iter().any(|it| it.name == file)
    }

    /// Returns the calls of a file, except for those that this call replaces.
    fn earlier_calls<'b>(&self, written: &'b Written) -> impl Iterator<Item = &'b Arc<Call>> {
        written.calls.iter().filter(|it| !self.call.supersedes(it))
    }

    /// Returns the record of `file` and its current content, if an earlier call wrote it and it
    /// still exists.
    fn existing(&self, file: &GeneratedFile) -> Option<(&'a Written, String)> {
        let path = self.directory.join(&file.name);
        Some((self.written.get(&path)?, fs::read_to_string(&path).ok()?))
    }

    /// Returns whether `file` only comes with a merge, and is up to date apart from any edits by
    /// the script.
    fn is_spared(&self, file: &GeneratedFile) -> bool {
        let is_current = |(written, _): (&Written, _)| written.code == file.content;
        !self.is_own(&file.name) && self.existing(file).is_some_and(is_current)
    }

    fn changes(&self) -> impl Iterator<Item = Change<'_>> {
        let files = self.files.iter().filter(|it| !self.is_spared(it));
        files.filter_map(|file| {
            let (written, on_disk) = self.existing(file)?;
            (on_disk != file.content).then_some(Change {
                file,
                written,
                on_disk,
            })
        })
    }

    /// Returns whether this call repeats one of a file's calls, and is merged with the others. It
    /// then drops items on purpose.
    fn is_repetition(&self, written: &Written) -> bool {
        self.source.supersedes(&written.source)
            && written.calls.iter().any(|it| self.call.supersedes(it))
    }

    /// Returns one lost item per file.
    fn losses(&self) -> Vec<Loss<'a>> {
        let losses = self.changes().filter_map(|Change { file, on_disk, .. }| {
            let written = self.written.get(&self.directory.join(&file.name));
            Some(Loss {
                written: written.filter(|it| !self.is_repetition(it))?,
                item: lost_item(&on_disk, &file.content)?.trim().to_owned(),
                file: file.name.clone(),
            })
        });
        losses.collect()
    }

    /// Returns the record of each file once it is written.
    fn records(&self) -> BTreeMap<PathBuf, Written> {
        let records = self.files.iter().map(|file| {
            let existing = self.existing(file).map(|(written, _)| written);
            let intact = existing.filter(|it| lost_item(&it.code, &file.content).is_none());
            let earlier = intact.into_iter().flat_map(|it| self.earlier_calls(it));
            let written = Written {
                source: Arc::clone(&self.source),
                calls: distinct(self.calls.iter().chain(earlier)),
                code: file.content.clone(),
            };
            (self.directory.join(&file.name), written)
        });
        records.collect()
    }

    /// Returns the declarations that change for one of the calls.
    ///
    /// # Errors
    ///
    /// Returns a declaration with which the code of a call would compile, but send the wrong type.
    fn check(&self) -> Result<Vec<Redeclared>, Redeclared> {
        let records = self.records();
        let changes: Vec<_> = self.changes().collect();
        let changed: HashSet<_> = changes.iter().map(|it| &it.file.name).collect();
        let earlier = changes.iter().flat_map(|it| self.earlier_calls(it.written));
        let record = |file: &str| {
            let path = self.directory.join(file);
            records.get(&path).or_else(|| self.written.get(&path))
        };
        let writer = |file: &str| record(file).map(|it| &it.source.unit);
        let mut found = BTreeMap::new();
        // This call is affected too if the imports of a merged one shadow `PROTOC_INCLUDE`.
        let affected = distinct(earlier.chain([self.call]));
        for call in &affected {
            let survives = |(name, file): &(String, String)| {
                let mut calls = record(file).into_iter().flat_map(|it| &it.calls);
                let provider = calls.find(|it| it.unit.generates(name, file));
                provider.is_some_and(|it| Arc::ptr_eq(it, call))
            };
            let mut all = call.unit.redeclared_by(&self.source.unit, writer);
            all.retain(|it| changed.contains(&it.file) || Arc::ptr_eq(call, self.call));
            for redeclared in all {
                if redeclared.broken.iter().any(survives) {
                    return Err(redeclared);
                }
                found.entry(redeclared.name.clone()).or_insert(redeclared);
            }
        }
        Ok(found.into_values().collect())
    }

    fn overwrite(&self, file: &str, item: &str, reason: &str) -> Error {
        Error::Overwrite {
            path: self.directory.join(file),
            item: item.to_owned(),
            reason: reason.to_owned(),
        }
    }

    fn write(&self) -> Result<(), Error> {
        for change in self.changes() {
            if !self.is_own(&change.file.name) && change.on_disk != change.written.code {
                output::warn(format!(
                    "{} was edited, and is overwritten because a later compile_protos call changes its code; edit the \
                     file after the last call",
                    self.directory.join(&change.file.name).display()
                ));
            }
        }
        let files = self.files.iter().filter(|it| !self.is_spared(it));
        output::write(self.directory, &files.cloned().collect::<Vec<_>>())
    }
}

/// Returns `calls` without repetitions.
fn distinct<'a>(calls: impl Iterator<Item = &'a Arc<Call>>) -> Vec<Arc<Call>> {
    let mut seen = HashSet::new();
    let calls = calls.filter(|it| seen.insert(Arc::as_ptr(it)));
    calls.cloned().collect()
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
