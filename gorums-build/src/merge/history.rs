//! Records the code that this process has written, and updates it with each call.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use super::code::Output;
use super::conflicts::Conflict;
use super::copies::Versions;
use super::pruning::{self, View};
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
    versions: Versions,
    /// The source of the latest call's output.
    latest: Option<Arc<Call>>,
    /// The warnings so far about conflicts and pruned items.
    warnings: HashSet<String>,
}

impl Directory {
    /// Returns the files in `path`, unless no call has written there.
    fn view<'a>(
        &'a self,
        path: &'a Path,
        written: &'a BTreeMap<PathBuf, Written>,
    ) -> Option<View<'a>> {
        let record = |it: &'a String| (&**it, &written[&path.join(it)]);
        Some(View {
            files: self.files.iter().map(record).collect(),
            copies: self.versions.copies(path),
            has_lost_service: self.unmerged.is_some(),
            latest: self.latest.as_ref()?,
        })
    }

    /// Prunes the files in `path`, and warns about the removed items and the remaining conflicts.
    /// The records keep the full code, so an item returns with its type.
    fn prune(
        &mut self,
        path: &Path,
        written: &mut BTreeMap<PathBuf, Written>,
    ) -> Result<(), Error> {
        let Some(view) = self.view(path, written) else {
            return Ok(());
        };
        let (mut removals, includes) = view.removals(&self.conflicts);
        let (mut pruned, mut warnings) = (BTreeMap::new(), Vec::new());
        for (file, code) in view.generate(&removals)? {
            let items = removals.keys().filter(|it| it.file == file);
            let names = items.map(|it| it.name.clone()).collect();
            pruned.insert(file, Pruned { names, code });
        }
        for include in includes.iter().filter(|it| !it.omitted.is_empty()) {
            let (unit, root) = (
                &view.files[include.name].source.unit,
                path.join(include.name),
            );
            let code = unit.include_without(|it| include.omitted.contains_key(it))?;
            let names = BTreeSet::new();
            pruned.insert(include.name.to_owned(), Pruned { names, code });
            warnings.extend(
                include
                    .omitted
                    .iter()
                    .map(|(file, cause)| pruning::warning(&root, file, cause)),
            );
        }
        self.replace(path, written, pruned)?;
        removals.retain(|it, _| written[&path.join(&it.file)].is_pruned(&it.name));
        warnings.extend(pruning::warnings(path, &removals));
        warnings.extend(
            self.conflicts
                .iter()
                .filter_map(|it| it.warning(path, &removals)),
        );
        warnings.retain(|it| self.warnings.insert(it.clone()));
        warnings.iter().for_each(output::warn);
        Ok(())
    }

    /// Writes the `pruned` files in `path`, and the full code of all others.
    fn replace(
        &self,
        path: &Path,
        written: &mut BTreeMap<PathBuf, Written>,
        mut pruned: BTreeMap<String, Pruned>,
    ) -> Result<(), Error> {
        for file in &self.files {
            let path = path.join(file);
            if let Some(record) = written.get_mut(&path) {
                record.replace(&path, pruned.remove(file))?;
            }
        }
        Ok(())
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
    state.latest = Some(source);
    state.unmerged = unmerged;
    state.conflicts = conflicts;
    state.prune(&directory, written)?;
    for file in &state.files {
        state.versions.add(file, &written[&directory.join(file)]);
    }
    deferred::finish(directory);
    Ok(())
}

/// Undoes the pruning if the script has since copied back the types, and appends the guards.
///
/// This runs in a thread-local destructor. It must not generate code, which starts threads.
pub(super) fn finish(directory: &Path) -> Result<(), Error> {
    let History {
        written,
        directories,
    } = &mut *HISTORY.lock().unwrap_or_else(PoisonError::into_inner);
    let state = &directories[directory];
    let is_repaired = state.view(directory, written).is_some_and(|view| {
        let (removals, includes) = view.removals(&state.conflicts);
        removals.is_empty() && includes.iter().all(|it| it.omitted.is_empty())
    });
    if is_repaired {
        state.replace(directory, written, BTreeMap::new())?;
    }
    guards::append(directory, &state.conflicts, written)
}
