//! The imports between the input files.

use std::collections::{HashMap, HashSet};

use super::{Source, Sources};
use crate::graph::reachable;

/// The files that each file imports with `import public`, by name.
#[derive(Debug)]
pub(crate) struct Imports(HashMap<String, Vec<String>>);

impl Imports {
    pub(crate) fn new(sources: &Sources) -> Self {
        let files = sources.iter().map(|source| {
            let indexes = source.proto.public_dependency.iter();
            let public = indexes
                .filter_map(|index| source.proto.dependency.get(usize::try_from(*index).ok()?));
            (source.name().to_owned(), public.cloned().collect())
        });
        Self(files.collect())
    }

    /// Returns whether the input has the descriptor of `file`.
    pub(crate) fn knows(&self, file: &str) -> bool {
        self.0.contains_key(file)
    }

    /// Returns `files` and their public imports, including the indirect ones.
    pub(crate) fn with_public<'a>(
        &'a self,
        files: impl Iterator<Item = &'a str>,
    ) -> HashSet<&'a str> {
        reachable(files, |file| {
            let public = self.0.get(file).into_iter().flatten();
            public.map(String::as_str)
        })
    }

    /// Returns the files whose options `source` can use: itself, its imports, and their public
    /// imports.
    pub(crate) fn visible<'a>(&'a self, source: &'a Source) -> HashSet<&'a str> {
        let mut visible = self.with_public(source.imports());
        visible.insert(source.name());
        visible
    }
}
