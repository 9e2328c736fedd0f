//! Prunes a merged include file, by replacing its `include!` lines with pruned code.
//!
//! The included files stay as they are, because a program may also use them beside a copy of their
//! types. There are no new files, because scripts copy and list their output.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use super::conflicts::Conflict;
use super::pruning::{self, Removals, Scope, View};
use super::{Pruned, Written};
use crate::error::Error;
use crate::output;

/// Inlines each file that loses more items in the include file `root` than its `removals`. Returns
/// the new code of `root`, if there is such a file.
pub(super) fn prune(
    directory: &Path,
    all: &View<'_>,
    root: &str,
    conflicts: &[Conflict],
    removals: &Removals,
    warnings: &mut Vec<String>,
) -> Result<Option<Pruned>, Error> {
    let (record, path) = (all.files[root], directory.join(root));
    let is_merged =
        |owner: &&Arc<_>| !Arc::ptr_eq(owner, &record.source) && record.is_intact(&path);
    let Some(owner) = record.owner.as_ref().filter(is_merged) else {
        return Ok(None);
    };
    let unit = &record.source.unit;
    let (mut files, included) = (all.files.clone(), unit.package_files());
    files.retain(|it, _| included.contains(*it));
    let scope = Scope::Include {
        kept_files: &included - &owner.unit.package_files(),
        avoids_conflict: record.avoids_conflict,
    };
    let view = View {
        files,
        scope,
        ..*all
    };
    let mut further = view.removals(conflicts);

    let mut inlined = view.generate(&further)?;
    further.retain(|it, _| !removals.contains_key(it));
    inlined.retain(|file, _| {
        further.keys().any(|it| it.file == *file)
            && all.files[&**file].is_intact(&directory.join(file))
    });
    further.retain(|it, _| inlined.contains_key(&it.file));
    warnings.extend(pruning::warnings(&further, |_| path.display().to_string()));
    Ok(with_inlined(record, inlined))
}

/// Returns the new code of the include file `root` when the script ends. It refers again to the
/// files that the script has edited, and to all files if the script `has_restored` one.
pub(super) fn finish(
    directory: &Path,
    all: &View<'_>,
    root: &str,
    has_restored: impl Fn(&str) -> bool,
) -> Option<Pruned> {
    let (record, path) = (all.files[root], directory.join(root));
    let mut inlined = record.pruned.as_ref()?.inlined.clone();
    if record
        .source
        .unit
        .package_files()
        .iter()
        .any(|it| has_restored(it))
    {
        return None;
    }
    inlined.retain(|file, _| {
        let is_intact = all.files[&**file].is_intact(&directory.join(file));
        if !is_intact && path.exists() && !record.is_intact(&path) {
            output::warn(format!(
                "{} has its own copy of {file}, without the edits to that file; give each \
                 compile_protos call its own Builder::out_dir",
                path.display()
            ));
        }
        is_intact
    });
    with_inlined(record, inlined)
}

fn with_inlined(record: &Written, inlined: BTreeMap<String, String>) -> Option<Pruned> {
    (!inlined.is_empty()).then(|| Pruned {
        names: BTreeSet::new(),
        code: record.source.unit.inline(&record.code, &inlined),
        inlined,
    })
}
