//! Finds the items that a merge has kept, and that are wrong or would not compile.
//!
//! The call that owns their file did not ask for these items, so they must not break the rest of
//! it. But a program may use them, and supply a missing type or trait itself. An item that only
//! fails to compile therefore stays, unless a call has lost a service or the file's merge has
//! avoided a conflict.

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::path::Path;
use std::sync::Arc;

use protoc_gen_gorums_rs::{Dependency, Item};

use super::conflicts::Conflict;
use super::copies::Copies;
use super::include::Include;
use super::{Call, Written};
use crate::error::Error;

/// The items to remove, each with the full name of the type that is the cause.
pub(super) type Removals = BTreeMap<Item, String>;

/// The files of an output directory.
pub(super) struct View<'a> {
    pub(super) files: BTreeMap<&'a str, &'a Written>,
    /// The copies that a program may use in place of a file.
    pub(super) copies: Copies<'a>,
    /// Whether a call has lost a service.
    pub(super) has_lost_service: bool,
    /// The source of the files that the latest call has written.
    pub(super) latest: &'a Arc<Call>,
}

impl<'a> View<'a> {
    /// Returns the items to remove, and the include files with the files that they must omit.
    pub(super) fn removals(&self, conflicts: &'a [Conflict]) -> (Removals, Vec<Include<'a>>) {
        let mut includes = Include::all(self);
        // Listing the dependencies is slow.
        if conflicts.is_empty() && !self.files.keys().any(|it| self.is_unreleased(it)) {
            return (Removals::new(), includes);
        }
        let mut causes = self.wrong_items(conflicts);
        let unsatisfied = self.dependencies().filter(|it| {
            self.is_unreleased(&it.user.file) && !self.satisfies(it) && self.is_removable(it)
        });
        causes.extend(unsatisfied.map(|it| (&it.user, it.target.name.clone())));
        loop {
            let removals = self.with_users(&causes);
            let mut is_changed = false;
            for include in &mut includes {
                is_changed |= include.omit(self, conflicts, &removals);
                causes.extend(include.orphans(self));
            }
            if !is_changed {
                return (removals, includes);
            }
        }
    }

    /// Returns these items, and those that must go with them.
    fn with_users(&self, causes: &[(&Item, String)]) -> Removals {
        let mut users = HashMap::<_, Vec<_>>::new();
        for dependency in self.dependencies() {
            users
                .entry(&dependency.target)
                .or_default()
                .push(dependency);
        }
        let mut open: VecDeque<_> = causes.iter().map(|(item, cause)| (*item, cause)).collect();
        let mut removals = Removals::new();
        while let Some((item, cause)) = open.pop_front() {
            if !removals.contains_key(item) {
                removals.insert(item.clone(), cause.clone());
                let users = users.get(item).into_iter().flatten();
                let users = users.filter(|it| it.user.file == item.file || self.is_kept(&it.user));
                open.extend(users.map(|it| (&it.user, cause)));
            }
        }
        removals
    }

    /// Generates the files that have `removals` without them, and returns their code by name.
    pub(super) fn generate(&self, removals: &Removals) -> Result<BTreeMap<String, String>, Error> {
        let mut by_source = HashMap::<_, Vec<_>>::new();
        let source = |item: &Item| &self.files[&*item.file].source;
        for item in removals.keys() {
            by_source
                .entry(Arc::as_ptr(source(item)))
                .or_default()
                .push(item);
        }
        let mut files = BTreeMap::new();
        for items in by_source.values() {
            files.extend(source(items[0]).unit.generate_without(items)?);
        }
        Ok(files)
    }

    /// Returns the kept items that would send a wrong type, each with that type.
    fn wrong_items(&self, conflicts: &'a [Conflict]) -> Vec<(&'a Item, String)> {
        let (mut wrong, exported) = (Vec::new(), self.exported());
        for Conflict { call, redeclared } in conflicts {
            let (name, file) = (&redeclared.name, &*redeclared.file);
            let is_right = |it: &Call| it.unit.generates(name, file) && !call.is_broken_by(it);
            let is_beside = |item: &Item| {
                let is_pruned = self.files[&*item.file].is_pruned(&item.name);
                item.file == file
                    || (self.is_due(&item.file, is_pruned) && !self.copies.any(file, is_right))
            };
            let items = redeclared.broken.iter().chain(&redeclared.affected);
            let items =
                items.filter(|it| self.is_kept(it) && !exported.contains(it) && is_beside(it));
            wrong.extend(items.map(|it| (it, name.clone())));
        }
        wrong
    }

    /// Returns whether to prune `file` for a conflict. A conflict that only a later call causes
    /// does not count, because the file may be beside an unknown copy of its types.
    pub(super) fn is_due(&self, file: &str, is_pruned: bool) -> bool {
        is_pruned || self.has_lost_service || Arc::ptr_eq(&self.files[file].source, self.latest)
    }

    /// Returns the types that another file needs. That file may be guarded, edited or copied, so
    /// removing them could break it.
    fn exported(&self) -> HashSet<&'a Item> {
        let (mut targets, mut open) = (HashMap::<_, Vec<_>>::new(), Vec::new());
        for it in self.dependencies() {
            targets.entry(&it.user).or_default().push(&it.target);
            open.extend((it.user.file != it.target.file).then_some(&it.target));
        }
        let mut exported = HashSet::new();
        while let Some(item) = open.pop() {
            exported.insert(item);
            open.extend(targets.remove(item).unwrap_or_default());
        }
        exported
    }

    /// Returns whether the user in `dependency` must go if the view lacks its type.
    fn is_removable(&self, dependency: &Dependency) -> bool {
        self.is_kept(&dependency.user)
            && !self
                .copies
                .any(&dependency.target.file, |it| it.unit.satisfies(dependency))
    }

    pub(super) fn satisfies(&self, dependency: &Dependency) -> bool {
        let writer = self.files.get(&*dependency.target.file);
        writer.is_some_and(|it| it.source.unit.satisfies(dependency))
    }

    pub(super) fn dependencies(&self) -> impl Iterator<Item = &'a Dependency> {
        self.files.iter().flat_map(|(file, written)| {
            let all = written.source.unit.dependencies().iter();
            all.filter(move |it| it.user.file == *file)
        })
    }

    /// Returns whether a call has lost a service, or the merge of `file` has avoided a conflict.
    /// Only then are kept items pruned for a missing type or trait.
    pub(super) fn is_unreleased(&self, file: &str) -> bool {
        self.has_lost_service || self.files[file].avoids_conflict
    }

    /// Returns whether a file has `item` only because of a merge.
    pub(super) fn is_kept(&self, item: &Item) -> bool {
        let generates = |call: &Arc<Call>| call.unit.generates(&item.name, &item.file);
        let written = self.files.get(&*item.file);
        written.is_some_and(|it| generates(&it.source) && !it.owner.as_ref().is_some_and(generates))
    }
}

/// Returns one warning for each file and cause among `removals`.
pub(super) fn warnings(directory: &Path, removals: &Removals) -> Vec<String> {
    let mut groups = BTreeMap::<_, Vec<&str>>::new();
    for (item, cause) in removals {
        let names = groups.entry((&item.file, cause)).or_default();
        // A nested item directly follows its parent, or a sibling.
        let is_parent =
            |it: &&str| (item.name.strip_prefix(it)).is_some_and(|it| it.starts_with('.'));
        if !names.last().is_some_and(is_parent) {
            names.push(&item.name);
        }
    }
    let warnings = (groups.into_iter())
        .map(|((file, cause), names)| warning(&directory.join(file), &names.join("`, `"), cause));
    warnings.collect()
}

pub(super) fn warning(path: &Path, omitted: &str, cause: &str) -> String {
    format!(
        "{} omits `{omitted}`, because a later compile_protos call changes or drops `{cause}`; \
         give each call its own Builder::out_dir",
        path.display()
    )
}
