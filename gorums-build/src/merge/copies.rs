//! Detects the copies that a script makes of its output, to keep an earlier version of a type.

use std::cell::RefCell;
use std::collections::HashMap;
use std::fs;
use std::path::Path;
use std::sync::Arc;

use super::Call;

/// The earlier versions of generated files that an output directory still has, under any name.
pub(super) struct Copies<'a> {
    directory: &'a Path,
    /// The sources of all versions.
    sources: &'a [Arc<Call>],
    /// The sources of each file's copies, searched on demand.
    found: RefCell<HashMap<String, Vec<&'a Call>>>,
}

impl<'a> Copies<'a> {
    pub(super) fn new(directory: &'a Path, sources: &'a [Arc<Call>]) -> Self {
        Self {
            directory,
            sources,
            found: RefCell::default(),
        }
    }

    /// Returns whether there is a copy of `file` from a suitable source.
    pub(super) fn any(&self, file: &str, is_suitable: impl Fn(&Call) -> bool) -> bool {
        let mut found = self.found.borrow_mut();
        let sources = found
            .entry(file.to_owned())
            .or_insert_with(|| self.search(file));
        sources.iter().any(|it| is_suitable(it))
    }

    fn search(&self, file: &str) -> Vec<&'a Call> {
        let is_copied = |source: &&Call| {
            let mut files = source.unit.generate().unwrap_or_default().into_iter();
            files.any(|it| it.name == file && contains(self.directory, &it.content))
        };
        self.sources
            .iter()
            .map(|it| &**it)
            .filter(is_copied)
            .collect()
    }
}

/// Searches `directory` and its subdirectories for `content`, without following links.
fn contains(directory: &Path, content: &str) -> bool {
    let mut entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.any(|entry| match entry.metadata() {
        Ok(it) if it.is_dir() => contains(&entry.path(), content),
        Ok(it) if it.len() == content.len() as u64 => {
            fs::read_to_string(entry.path()).is_ok_and(|it| it == content)
        }
        _ => false,
    })
}
