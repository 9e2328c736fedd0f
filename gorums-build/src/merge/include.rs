//! Finds the files that a merge has kept in an include file, and that would break it.
//!
//! These files stay as they are, because a program may include them beside a copy of their types.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use protoc_gen_gorums_rs::Item;

use super::conflicts::Conflict;
use super::pruning::{Removals, View};

/// A merged include file.
pub(super) struct Include<'a> {
    pub(super) name: &'a str,
    files: BTreeSet<String>,
    /// The files that it includes only because of a merge.
    kept: BTreeSet<String>,
    /// Whether a call has lost a service, or the merge of this file has avoided a conflict.
    is_unreleased: bool,
    /// The kept files to leave out, each with the full name of the type that is the cause.
    pub(super) omitted: BTreeMap<&'a str, String>,
}

impl<'a> Include<'a> {
    /// Returns the include files that may need pruning.
    pub(super) fn all(view: &View<'a>) -> Vec<Self> {
        let all = view.files.iter().filter_map(|(&name, written)| {
            let (source, owner) = (&written.source, written.owner.as_ref()?);
            let is_merged = source.unit.include_file() == Some(name) && !Arc::ptr_eq(source, owner);
            (is_merged && view.is_due(name, written.pruned.is_some())).then(|| {
                let files = source.unit.package_files();
                Self {
                    name,
                    kept: &files - &owner.unit.package_files(),
                    files,
                    is_unreleased: view.is_unreleased(name),
                    omitted: BTreeMap::new(),
                }
            })
        });
        all.collect()
    }

    /// Omits the kept files that are wrong or do not compile despite the `removals`. Returns
    /// whether there are new ones.
    pub(super) fn omit(
        &mut self,
        view: &View<'a>,
        conflicts: &'a [Conflict],
        removals: &Removals,
    ) -> bool {
        let count = self.omitted.len();
        let wrong = conflicts.iter().map(|it| &it.redeclared);
        let mut causes: Vec<_> = wrong
            .flat_map(|it| it.broken.iter().map(|user| (user, it.name.clone())))
            .collect();
        if self.is_unreleased || !conflicts.is_empty() {
            causes.extend(view.dependencies().filter_map(|it| {
                let target = &it.target;
                let is_missing = !self.files.contains(&target.file) || !view.satisfies(it);
                let cause = (self.omitted.get(&*target.file))
                    .or_else(|| removals.get(target))
                    .or((is_missing && self.is_unreleased).then_some(&target.name));
                Some((&it.user, cause?.clone()))
            }));
        }
        for (user, cause) in causes {
            if self.kept.contains(&user.file) && !removals.contains_key(user) {
                self.omitted.entry(&user.file).or_insert(cause);
            }
        }
        self.omitted.len() > count
    }

    /// Returns the remaining kept items that need an omitted file, each with its cause.
    pub(super) fn orphans(&self, view: &View<'a>) -> Vec<(&'a Item, String)> {
        if self.omitted.is_empty() {
            return Vec::new();
        }
        let is_own = |it: &Item| self.files.contains(&it.file) && !self.kept.contains(&it.file);
        let dependencies = view
            .dependencies()
            .filter(|it| is_own(&it.user) && view.is_kept(&it.user));
        let orphans = dependencies
            .filter_map(|it| Some((&it.user, self.omitted.get(&*it.target.file)?.clone())));
        orphans.collect()
    }
}
