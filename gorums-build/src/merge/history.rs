//! Records the code that this process has written, and updates it with each call.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use super::code::Output;
use super::conflicts::Conflict;
use super::copies::Copies;
use super::pruning::{self, Removals, View};
use super::{Call, Pruned, Written, deferred, guards};
use crate::error::Error;
use crate::output;

static HISTORY: Mutex<History> = Mutex::new(History {
    written: BTreeMap::new(),
    directories: BTreeMap::new(),
});

/// The output of this process so far.
struct History {
    written: BTreeMap<PathBuf, Written>,
    directories: BTreeMap<PathBuf, Directory>,
}

/// The record of an output directory.
#[derive(Default)]
pub(super) struct Directory {
    pub(super) calls: Vec<Arc<Call>>,
    /// The reason why calls are no longer merged: the loss of a service.
    pub(super) unmerged: Option<String>,
    pub(super) conflicts: Vec<Conflict>,
    /// The names of all generated files.
    files: BTreeSet<String>,
    /// The source of each call's output.
    sources: Vec<Arc<Call>>,
    /// The warnings so far about conflicts and pruned items.
    warnings: HashSet<String>,
}

impl Directory {
    /// Prunes the files in `path`, and warns about the removed items and the remaining conflicts.
    /// The records keep the full code, so an item returns with its type.
    fn prune(
        &mut self,
        path: &Path,
        written: &mut BTreeMap<PathBuf, Written>,
    ) -> Result<(), Error> {
        let Some(latest) = self.sources.last() else {
            return Ok(());
        };
        let copies = Copies::new(path, &self.sources);
        let files = self
            .files
            .iter()
            .map(|it| (&**it, &written[&path.join(it)]));
        let view = View {
            files: files.collect(),
            kept_files: BTreeSet::new(),
            copies: Some(&copies),
            latest,
        };
        let is_plain = |it: &&Written| Arc::ptr_eq(&it.source, latest) && it.pruned.is_none();
        if self.conflicts.is_empty() && view.files.values().all(is_plain) {
            return Ok(());
        }
        let mut removals = view.removals(&self.conflicts);
        let (mut updates, mut warnings) = (Vec::new(), Vec::new());
        for (&file, record) in &view.files {
            let pruned = if record.source.unit.include_file() == Some(file) {
                self.prune_includes(path, &view, file, &removals, &mut warnings)?
            } else {
                record.without(file, &removals)?
            };
            updates.push((path.join(file), pruned));
        }
        for (path, pruned) in updates {
            if let Some(record) = written.get_mut(&path) {
                record.replace(&path, pruned)?;
            }
        }
        removals.retain(|it, _| written[&path.join(&it.file)].is_pruned(&it.name));
        warnings.extend(pruning::warnings(&removals, |it| {
            path.join(it).display().to_string()
        }));
        warnings.extend(
            self.conflicts
                .iter()
                .filter_map(|it| it.warning(path, &removals)),
        );
        warnings.retain(|it| self.warnings.insert(it.clone()));
        warnings.iter().for_each(output::warn);
        Ok(())
    }

    /// Points the include file `root` to pruned variants of the files that lose more items in it
    /// than their `removals`. The originals stay, because a program may include them elsewhere.
    fn prune_includes(
        &self,
        path: &Path,
        all: &View<'_>,
        root: &str,
        removals: &Removals,
        warnings: &mut Vec<String>,
    ) -> Result<Option<Pruned>, Error> {
        let record = all.files[root];
        let Some(owner) = record.owner.as_ref().filter(|_| record.is_merged()) else {
            return Ok(None);
        };
        let included = record.source.unit.package_files();
        let mut files = all.files.clone();
        files.retain(|it, _| included.contains(*it));
        let view = View {
            files,
            kept_files: &included - &owner.unit.package_files(),
            copies: None,
            latest: all.latest,
        };
        let mut further = view.removals(&self.conflicts);
        let (mut code, stem) = (
            record.code.clone(),
            Path::new(root).file_stem().unwrap_or_default(),
        );
        for (file, written) in &view.files {
            if further
                .keys()
                .any(|it| it.file == *file && !removals.contains_key(it))
                && let Some(pruned) = written.without(file, &further)?
            {
                let variant = format!("{}-in-{}.rs", file.trim_end_matches(".rs"), stem.display());
                output::write_file(&path.join(&variant), pruned.code.as_bytes())?;
                let [from, to] = [file, &*variant].map(|it| record.source.unit.include_line(it));
                code = code.replace(&from, &to);
            }
        }
        further.retain(|it, _| !removals.contains_key(it));
        warnings.extend(pruning::warnings(&further, |_| {
            path.join(root).display().to_string()
        }));
        let names = BTreeSet::new();
        Ok((code != record.code).then_some(Pruned { names, code }))
    }
}

/// Writes the code of `call`, merged with that of the earlier calls whose items it would drop.
pub(crate) fn write_code(directory: &Path, call: &Arc<Call>) -> Result<(), Error> {
    let files = call.unit.generate()?;
    output::create_directory(directory)?;
    let directory = directory.canonicalize().map_err(Error::io(directory))?;
    let mut history = HISTORY.lock().unwrap_or_else(PoisonError::into_inner);
    let History {
        written,
        directories,
    } = &mut *history;
    let state = directories.entry(directory.clone()).or_default();
    state.calls.push(Arc::clone(call));
    let (output, unmerged) = Output::plan(&directory, state, written, call, &files);
    let (records, conflicts) = (output.records(), output.conflicts().to_vec());
    output.write()?;
    let source = Arc::clone(&output.source);
    state
        .files
        .extend(output.files.into_iter().map(|it| it.name));
    written.extend(records);
    state.sources.push(source);
    state.unmerged = unmerged;
    state.conflicts = conflicts;
    state.prune(&directory, written)?;
    deferred::finish(directory);
    Ok(())
}

/// Prunes `directory` again, because the script may have restored a file, and appends the guards.
pub(super) fn finish(directory: &Path) -> Result<(), Error> {
    let history = &mut *HISTORY.lock().unwrap_or_else(PoisonError::into_inner);
    let Some(state) = history.directories.get_mut(directory) else {
        return Ok(());
    };
    state.prune(directory, &mut history.written)?;
    guards::append(directory, &state.conflicts, &history.written)
}
