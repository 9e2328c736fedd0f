//! Detects the copies that a script makes of its output, to keep an earlier version of a type.

use std::cell::OnceCell;
use std::collections::{HashMap, HashSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::{Call, Written};

/// The versions of each file that a script has had a chance to copy: their code and source.
#[derive(Default)]
pub(super) struct Versions(HashMap<String, HashMap<String, Arc<Call>>>);

impl Versions {
    /// Adds the current version of `file`.
    pub(super) fn add(&mut self, file: &str, written: &Written) {
        let code = written.pruned.as_ref().map_or(&written.code, |it| &it.code);
        let versions = self.0.entry(file.to_owned()).or_default();
        if !versions.contains_key(code) {
            versions.insert(code.clone(), Arc::clone(&written.source));
        }
    }

    /// Returns the versions that `directory` still has, under any name.
    pub(super) fn copies<'a>(&'a self, directory: &'a Path) -> Copies<'a> {
        Copies {
            directory,
            versions: self,
            found: self.0.keys().map(|it| (&**it, OnceCell::new())).collect(),
        }
    }
}

/// The copies in an output directory.
pub(super) struct Copies<'a> {
    directory: &'a Path,
    versions: &'a Versions,
    /// The sources of each file's copies, searched on demand.
    found: HashMap<&'a str, OnceCell<Vec<&'a Call>>>,
}

impl Copies<'_> {
    /// Returns whether there is a copy of `file` from a suitable source.
    pub(super) fn any(&self, file: &str, is_suitable: impl Fn(&Call) -> bool) -> bool {
        let search = || {
            // The code of another package can be identical.
            let others = self.found.keys().filter(|it| **it != file);
            let others = others.map(|it| self.directory.join(it)).collect();
            let versions = self.versions.0[file].iter();
            let copied = versions.filter(|(code, _)| contains(self.directory, code, &others));
            copied.map(|(_, source)| &**source).collect()
        };
        (self.found.get(file))
            .is_some_and(|it| it.get_or_init(search).iter().any(|it| is_suitable(it)))
    }
}

/// Searches `directory` and its subdirectories for `content`, without following links.
fn contains(directory: &Path, content: &str, except: &HashSet<PathBuf>) -> bool {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut entries = entries.filter(|it| !except.contains(&it.path()));
    entries.any(|entry| match entry.metadata() {
        Ok(it) if it.is_dir() => contains(&entry.path(), content, except),
        Ok(it) if it.len() == content.len() as u64 => {
            fs::read_to_string(entry.path()).is_ok_and(|it| it == content)
        }
        _ => false,
    })
}
