//! Prunes a merged include file, by replacing its `include!` lines with pruned code.
//!
//! The included files stay as they are, because a program may also use them beside a copy of their
//! types. There are no new files, because scripts copy and list their output.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use super::Pruned;
use super::conflicts::Conflict;
use super::pruning::{self, Removals, Scope, View};
use crate::error::Error;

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

    let mut inlined = Vec::new();
    for (&file, written) in &view.files {
        let mut items = further.keys().filter(|it| it.file == file);
        if items.any(|it| !removals.contains_key(it)) {
            inlined.extend(written.without(file, &further)?.map(|it| (file, it.code)));
        }
    }
    further.retain(|it, _| !removals.contains_key(it));
    warnings.extend(pruning::warnings(&further, |_| path.display().to_string()));
    Ok((!inlined.is_empty()).then(|| Pruned {
        names: BTreeSet::new(),
        code: unit.inline(&record.code, &inlined),
    }))
}
