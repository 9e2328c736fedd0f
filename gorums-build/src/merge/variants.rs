//! Points a merged include file to pruned variants of its files.
//!
//! The originals stay, because a program may also include them beside a copy of their types.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use super::Pruned;
use super::conflicts::Conflict;
use super::pruning::{self, Removals, Scope, View};
use crate::error::Error;
use crate::output;

/// Writes a variant of each file that loses more items in the include file `root` than its
/// `removals`. Returns the new code of `root`, if there is a variant.
pub(super) fn write(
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

    let stem = path.file_stem().unwrap_or_default().display();
    let mut code = record.code.clone();
    for (&file, written) in &view.files {
        let mut items = further.keys().filter(|it| it.file == file);
        if items.any(|it| !removals.contains_key(it))
            && directory.join(file).exists()
            && let Some(pruned) = written.without(file, &further)?
        {
            let variant = format!("{}-in-{stem}.rs", file.trim_end_matches(".rs"));
            output::write_file(&directory.join(&variant), pruned.code.as_bytes())?;
            code = code.replace(&unit.include_line(file), &unit.include_line(&variant));
        }
    }
    further.retain(|it, _| !removals.contains_key(it));
    warnings.extend(pruning::warnings(&further, |_| path.display().to_string()));
    let names = BTreeSet::new();
    Ok((code != record.code).then_some(Pruned { names, code }))
}
