//! Merges the code of a call with that of earlier calls.
//!
//! Build scripts copy, edit and include these files, so more items can break them as well as fewer.
//! Calls are therefore merged only to save an item, and only if one call could replace both. There
//! are two exceptions:
//!
//! * A call that would lose a service despite merging is not merged, nor is any later call in its
//!   directory.
//! * A merge must not change a wire type. Each call keeps its own imports if possible, and the
//!   files of other calls stay as they are. Any kept item that is still wrong is
//!   [pruned](super::pruning).
//!
//! A call never fails because of another, since the script may have copied the earlier output.

use std::cell::OnceCell;
use std::collections::{BTreeMap, HashSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use protoc_gen_gorums_rs::GeneratedFile;

use super::conflicts::{self, Conflict};
use super::history::Directory;
use super::{Call, Written};
use crate::error::Error;
use crate::output;

const CONFLICT: &str =
    "they declare a type differently, so only separate directories or another name can keep both";
const SHADOWED: &str =
    "they have different files with one import name, or the script has added the item";

/// The files that a call is about to write.
#[derive(Clone)]
pub(super) struct Output<'a> {
    directory: &'a Path,
    state: &'a Directory,
    written: &'a BTreeMap<PathBuf, Written>,
    call: &'a Arc<Call>,
    /// The files of `call` without any merge.
    own_files: &'a [GeneratedFile],
    /// The merge of all `calls`.
    pub(super) source: Arc<Call>,
    calls: Vec<Arc<Call>>,
    /// The files of `source`.
    pub(super) files: Vec<GeneratedFile>,
    /// Whether `files` lacks some that would harm another call.
    is_partial: bool,
    conflicts: OnceCell<Vec<Conflict>>,
}

/// A file of an earlier call that is about to change.
struct Change<'a, 'b> {
    file: &'b GeneratedFile,
    written: &'a Written,
    on_disk: String,
}

/// An item that is about to disappear.
struct Loss<'a> {
    file: String,
    item: String,
    written: &'a Written,
}

/// An output after all of its merges.
struct Merged<'a> {
    output: Output<'a>,
    /// The losses that remain, and the reason for each.
    losses: Vec<(Loss<'a>, String)>,
}

impl Merged<'_> {
    /// Describes the loss of a service, if there is one.
    fn lost_service(&self) -> Option<String> {
        let (loss, reason) = self.losses.iter().find(|(it, _)| is_service(&it.item))?;
        let service = &loss.item;
        Some(format!(
            "no merge in this directory can keep `{service}`, because {reason}"
        ))
    }

    /// Leaves out the files of other calls that the merges would harm, compared with `unmerged`.
    fn without_harm(mut self, unmerged: &Output<'_>) -> Self {
        let harmed = self.output.harmed_files(unmerged);
        if !harmed.is_empty() {
            self.output.files.retain(|it| !harmed.contains(&it.name));
            self.output.is_partial = true;
            self.output.conflicts.take();
            self.losses.retain(|(it, _)| !harmed.contains(&it.file));
        }
        self
    }
}

impl<'a> Output<'a> {
    /// Merges the `files` of `call` as far as possible, and warns about the losses. Also returns
    /// the reason why later calls must not be merged, if there is one.
    pub(super) fn plan(
        directory: &'a Path,
        state: &'a Directory,
        written: &'a BTreeMap<PathBuf, Written>,
        call: &'a Arc<Call>,
        files: &'a [GeneratedFile],
    ) -> (Self, Option<String>) {
        let own = Self {
            directory,
            state,
            written,
            call,
            own_files: files,
            source: Arc::clone(call),
            calls: vec![Arc::clone(call)],
            files: files.to_vec(),
            is_partial: false,
            conflicts: OnceCell::new(),
        };
        let all = own.merge(None);
        let lost_service = state.unmerged.clone().or_else(|| all.lost_service());
        let veto = lost_service.clone().or_else(|| all.output.own_conflict());
        let Merged { output, losses } = match &veto {
            Some(reason) => own.merge(Some(reason)),
            None => all.without_harm(&own),
        };
        // A program that uses a lost item fails to compile.
        for (loss, reason) in losses {
            output::warn(output.overwrite(&loss.file, &loss.item, &reason));
        }
        for (name, file) in output.redeclared() {
            output::warn(output.overwrite(&file, &name, CONFLICT));
        }
        (output, lost_service)
    }

    /// Merges the calls that would lose an item, unless `veto` gives a reason against it.
    fn merge(&self, veto: Option<&String>) -> Merged<'a> {
        let mut output = self.clone();
        // A merge can add files that belong to yet another call, so start over after each one.
        'scan: loop {
            let mut losses: Vec<(Loss<'_>, String)> = Vec::new();
            for loss in output.losses() {
                let is_same = |it: &Loss<'_>| Arc::ptr_eq(&it.written.source, &loss.written.source);
                let result = match losses.iter().find(|(it, _)| is_same(it)) {
                    Some((_, reason)) => Err(reason.clone()),
                    None => output.with(loss.written),
                };
                match result.and_then(|both| veto.cloned().map_or(Ok(both), Err)) {
                    Ok(both) => {
                        output = both;
                        continue 'scan;
                    }
                    Err(reason) => losses.push((loss, reason)),
                }
            }
            return Merged { output, losses };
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
            conflicts: OnceCell::new(),
            ..*self
        })
    }

    fn is_own(&self, file: &str) -> bool {
        self.own_files.iter().any(|it| it.name == file)
    }

    /// Returns the calls of a file, except for those that this call replaces.
    fn earlier_calls<'b>(&self, written: &'b Written) -> impl Iterator<Item = &'b Arc<Call>> {
        written.calls.iter().filter(|it| !self.call.supersedes(it))
    }

    /// Returns the record of `file` and its current content, if an earlier call wrote it and it
    /// still exists. The content of an unedited file includes its pruned items.
    fn existing(&self, file: &GeneratedFile) -> Option<(&'a Written, String)> {
        let path = self.directory.join(&file.name);
        let written = self.written.get(&path)?;
        let mut content = fs::read_to_string(&path).ok()?;
        if written.is_unedited(&content) {
            content.clone_from(&written.code);
        }
        Some((written, content))
    }

    /// Returns whether `file` only comes with a merge, and is up to date apart from any edits by
    /// the script.
    fn is_spared(&self, file: &GeneratedFile) -> bool {
        let is_current = |(written, _): (&Written, _)| written.code == file.content;
        !self.is_own(&file.name) && self.existing(file).is_some_and(is_current)
    }

    fn changes(&self) -> impl Iterator<Item = Change<'a, '_>> {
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

    /// Returns one lost item per change.
    fn losses(&self) -> Vec<Loss<'a>> {
        let changes = self.changes().filter(|it| !self.is_repetition(it.written));
        let losses = changes.filter_map(|change| {
            Some(Loss {
                written: change.written,
                item: lost_item(&change.on_disk, &change.file.content)?
                    .trim()
                    .to_owned(),
                file: change.file.name.clone(),
            })
        });
        losses.collect()
    }

    /// Returns the record of each file once it is written.
    pub(super) fn records(&self) -> BTreeMap<PathBuf, Written> {
        let records = self.files.iter().map(|file| {
            let path = self.directory.join(&file.name);
            let existing = self.existing(file).map(|(written, _)| written);
            let intact = existing.filter(|it| lost_item(&it.code, &file.content).is_none());
            let earlier = intact.into_iter().flat_map(|it| self.earlier_calls(it));
            let written = Written {
                source: Arc::clone(&self.source),
                calls: distinct(self.calls.iter().chain(earlier)),
                owner: (self.is_own(&file.name).then(|| Arc::clone(self.call)))
                    .or_else(|| self.written.get(&path)?.owner.clone()),
                code: file.content.clone(),
                avoids_conflict: self.source.has_own_imports || self.is_partial,
                pruned: existing.and_then(|it| it.pruned.clone()),
            };
            (path, written)
        });
        records.collect()
    }

    /// Returns the names and files of the declarations that this output changes.
    fn redeclared(&self) -> BTreeMap<String, String> {
        let changes: Vec<_> = self.changes().collect();
        let changed: HashSet<_> = changes.iter().map(|it| &it.file.name).collect();
        let of = |call: &Arc<Call>| call.unit.redeclared_by(&self.source.unit, |_| None);
        let earlier = distinct(changes.iter().flat_map(|it| self.earlier_calls(it.written)));
        let earlier = earlier.iter().flat_map(of);
        // This call is affected too if the imports of a merged one shadow `PROTOC_INCLUDE`.
        let all = (earlier.filter(|it| changed.contains(&it.file))).chain(of(self.call));
        all.map(|it| (it.name, it.file)).collect()
    }

    /// Returns the conflicts in the directory once this output is written.
    pub(super) fn conflicts(&self) -> &[Conflict] {
        self.conflicts.get_or_init(|| self.find_conflicts())
    }

    fn find_conflicts(&self) -> Vec<Conflict> {
        let records = self.records();
        let is_changed = |(path, new): (_, &Written)| {
            self.written.get(path).is_some_and(|it| it.code != new.code)
        };
        if self.state.conflicts.is_empty() && !records.iter().any(is_changed) {
            return Vec::new();
        }
        let record = |file: &str| {
            let path = self.directory.join(file);
            records.get(&path).or_else(|| self.written.get(&path))
        };
        conflicts::find(&self.state.calls, &self.source, record)
    }

    /// Describes a conflict of this call's own code, if there is one. The imports of a merged call
    /// can shadow those from `PROTOC_INCLUDE`.
    fn own_conflict(&self) -> Option<String> {
        let conflict = (self.conflicts().iter()).find(|it| Arc::ptr_eq(&it.call, self.call))?;
        let name = &conflict.redeclared.name;
        Some(format!("that would change the encoding of `{name}`"))
    }

    /// Returns the files of other calls that must stay as they are, given the `unmerged` output.
    fn harmed_files(&self, unmerged: &Self) -> HashSet<String> {
        let is_in_between = |file: &GeneratedFile| {
            let existing = self.existing(file);
            existing.is_some_and(|(it, _)| !self.source.supersedes(&it.source))
        };
        let is_caused =
            |it: &Conflict| !self.is_own(&it.redeclared.file) && !it.is_among(unmerged.conflicts());
        // A merge with own imports must not undo the calls in between, as scripts rely on them.
        let is_undone = |it: Change<'_, '_>| !self.is_own(&it.file.name) && is_in_between(it.file);
        let is_harmful = self.conflicts().iter().any(is_caused)
            || (self.source.has_own_imports && self.changes().any(is_undone));
        let is_harmed = |file: &&GeneratedFile| {
            // A file that already has a conflict is only usable beside a copy of its own types.
            let mut earlier = unmerged.conflicts().iter();
            is_harmful || earlier.any(|it| self.source.supersedes(&it.call) && it.affects(file))
        };
        let foreign =
            (self.files.iter()).filter(|it| !self.is_own(&it.name) && self.existing(it).is_some());
        foreign
            .filter(is_harmed)
            .map(|it| it.name.clone())
            .collect()
    }

    fn overwrite(&self, file: &str, item: &str, reason: &str) -> Error {
        Error::Overwrite {
            path: self.directory.join(file),
            item: item.to_owned(),
            reason: reason.to_owned(),
        }
    }

    pub(super) fn write(&self) -> Result<(), Error> {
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
