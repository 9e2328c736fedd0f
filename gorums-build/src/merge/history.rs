//! Records the code that this process has written, and updates it with each call.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use protoc_gen_gorums_rs::Item;

use super::code::Output;
use super::conflicts::Conflict;
use super::{Call, Written, deferred, guards, pruning};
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
    /// The warnings so far about conflicts and pruned items.
    warnings: HashSet<String>,
}

impl Directory {
    /// Prunes the files in `path`, and warns about the removed items and the remaining conflicts.
    fn prune(
        &mut self,
        path: &Path,
        written: &mut BTreeMap<PathBuf, Written>,
    ) -> Result<(), Error> {
        let files = self
            .files
            .iter()
            .map(|it| (&**it, &written[&path.join(it)]));
        let removals = pruning::find(path, &files.collect(), &self.conflicts);
        for file in &self.files {
            if let Some(record) = written.get_mut(&path.join(file)) {
                pruning::apply(path, file, record, &removals)?;
            }
        }
        let is_pruned = |item: &Item| written[&path.join(&item.file)].is_pruned(&item.name);
        let removed = pruning::warnings(path, removals.iter().filter(|(it, _)| is_pruned(it)));
        let remaining = self
            .conflicts
            .iter()
            .filter_map(|it| it.warning(path, is_pruned));
        let warnings = removed.chain(remaining);
        (warnings.filter(|it| self.warnings.insert(it.clone()))).for_each(output::warn);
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
    state
        .files
        .extend(output.files.into_iter().map(|it| it.name));
    written.extend(records);
    state.unmerged = unmerged;
    state.conflicts = conflicts;
    state.prune(&directory, written)?;
    deferred::guard(directory);
    Ok(())
}

/// Appends the guards for the conflicts in `directory`.
pub(super) fn write_guards(directory: &Path) -> Result<(), Error> {
    let history = HISTORY.lock().unwrap_or_else(PoisonError::into_inner);
    let conflicts = &history.directories[directory].conflicts;
    guards::append(directory, conflicts, &history.written)
}
