//! Records the code that this process has written, and updates it with each call.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use super::code::Output;
use super::conflicts::Conflict;
use super::copies::Versions;
use super::pruning::{self, Scope, View};
use super::{Call, Pruned, Written, deferred, guards, include};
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
            scope: Scope::Directory(self.versions.copies(path)),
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
        let mut removals = view.removals(&self.conflicts);
        let mut generated = view.generate(&removals)?;
        let (mut updates, mut warnings) = (Vec::new(), Vec::new());
        for (&file, record) in &view.files {
            let pruned = if record.source.unit.include_file() == Some(file) {
                include::prune(path, &view, file, &self.conflicts, &removals, &mut warnings)?
            } else {
                let items = removals.keys().filter(|it| it.file == file);
                generated.remove(file).map(|code| Pruned {
                    names: items.map(|it| it.name.clone()).collect(),
                    inlined: BTreeMap::new(),
                    code,
                })
            };
            updates.push((path.join(file), pruned));
        }
        replace(written, updates)?;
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

/// Undoes the pruning that the script's last steps have made needless, and appends the guards.
///
/// This runs in a thread-local destructor. It must not generate code, which starts threads.
pub(super) fn finish(directory: &Path) -> Result<(), Error> {
    let History {
        written,
        directories,
    } = &mut *HISTORY.lock().unwrap_or_else(PoisonError::into_inner);
    let state = &directories[directory];
    let mut updates = Vec::new();
    if let Some(view) = state.view(directory, written) {
        let is_repaired = view.removals(&state.conflicts).is_empty();
        let has_restored = |file: &str| {
            let path = directory.join(file);
            let is_changed = view.files.get(file).is_some_and(|it| !it.is_intact(&path));
            is_changed && fs::read_to_string(&path).is_ok_and(|it| state.versions.has(file, &it))
        };
        for (&file, record) in &view.files {
            if record.source.unit.include_file() == Some(file) {
                updates.push((
                    directory.join(file),
                    include::finish(directory, &view, file, has_restored),
                ));
            } else if is_repaired {
                updates.push((directory.join(file), None));
            }
        }
    }
    replace(written, updates)?;
    guards::append(directory, &state.conflicts, written)
}

/// Writes the pruned or full code of these files.
fn replace(
    written: &mut BTreeMap<PathBuf, Written>,
    updates: Vec<(PathBuf, Option<Pruned>)>,
) -> Result<(), Error> {
    for (path, pruned) in updates {
        if let Some(record) = written.get_mut(&path) {
            record.replace(&path, pruned)?;
        }
    }
    Ok(())
}
