//! Finds the items that a merge has kept, and that are wrong or would not compile.
//!
//! The first releases dropped these items, so they must not break the rest of their file. But a
//! program of 856d98c may use them, and supply a missing type or trait itself. An item that only
//! fails to compile therefore stays wherever that release wrote the same code.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::sync::Arc;

use protoc_gen_gorums_rs::{Dependency, Item};

use super::conflicts::Conflict;
use super::copies::Copies;
use super::{Call, Written};
use crate::error::Error;

/// The items to remove, each with the full name of the type that is the cause.
pub(super) type Removals = BTreeMap<Item, String>;

/// The files that a program may compile together: a directory, or those of an include file.
pub(super) struct View<'a> {
    pub(super) files: BTreeMap<&'a str, &'a Written>,
    pub(super) scope: Scope<'a>,
    /// Whether a call has lost a service. 856d98c refused such scripts.
    pub(super) has_lost_service: bool,
    /// The source of the files that the latest call has written.
    pub(super) latest: &'a Arc<Call>,
}

pub(super) enum Scope<'a> {
    /// A directory, whose copies a program may use in place of a file.
    Directory(Copies<'a>),
    /// The files of a merged include file.
    Include {
        /// The files that it includes only because of a merge. All of their items count as kept.
        kept_files: BTreeSet<String>,
        avoids_conflict: bool,
    },
}

impl<'a> View<'a> {
    pub(super) fn removals(&self, conflicts: &'a [Conflict]) -> Removals {
        // Listing the dependencies is slow.
        if conflicts.is_empty() && !self.files.keys().any(|it| self.is_unreleased(it)) {
            return Removals::new();
        }
        let mut users = HashMap::<_, Vec<_>>::new();
        let mut open = self.wrong_items(conflicts);
        for dependency in self.dependencies() {
            let (user, target) = (&dependency.user, &dependency.target);
            let writer = self.files.get(&*target.file);
            if !writer.is_some_and(|it| it.source.unit.satisfies(dependency))
                && self.is_unreleased(&user.file)
                && self.is_removable(dependency)
            {
                open.push_back((user, &target.name));
            }
            users.entry(target).or_default().push(dependency);
        }
        let mut removals = Removals::new();
        while let Some((item, cause)) = open.pop_front() {
            if !removals.contains_key(item) {
                removals.insert(item.clone(), cause.clone());
                let users = users.get(item).into_iter().flatten();
                let users = users.filter(|it| it.user.file == item.file || self.is_removable(it));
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
    fn wrong_items(&self, conflicts: &'a [Conflict]) -> VecDeque<(&'a Item, &'a String)> {
        let mut wrong = VecDeque::new();
        let exported = self.exported();
        for Conflict { call, redeclared } in conflicts {
            let (name, file) = (&redeclared.name, &*redeclared.file);
            let is_right = |it: &Call| it.unit.generates(name, file) && !call.is_broken_by(it);
            // An item stays if only a later call makes it wrong: it may be beside an unknown copy.
            let is_due = |item: &Item| {
                let written = self.files[&*item.file];
                Arc::ptr_eq(&written.source, self.latest)
                    || written.is_pruned(&item.name)
                    || self.has_lost_service
            };
            let imports = redeclared
                .affected
                .iter()
                .filter(|it| !exported.contains(it));
            let items = redeclared.broken.iter().chain(imports).filter(|it| {
                match self.scope {
                    // Inlined code has no guard, so it must not have any wrong item.
                    Scope::Include { .. } => self.files.contains_key(&*it.file),
                    Scope::Directory(_) => {
                        self.is_kept(it)
                            && !exported.contains(it)
                            && (it.file == file || (is_due(it) && !self.has_copy(file, is_right)))
                    }
                }
            });
            wrong.extend(items.map(|it| (it, name)));
        }
        wrong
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
            && !self.has_copy(&dependency.target.file, |it| it.unit.satisfies(dependency))
    }

    fn dependencies(&self) -> impl Iterator<Item = &'a Dependency> {
        self.files.iter().flat_map(|(file, written)| {
            let all = written.source.unit.dependencies().iter();
            all.filter(move |it| it.user.file == *file)
        })
    }

    /// Returns whether 856d98c refused the script, or merged the calls of `file` differently.
    fn is_unreleased(&self, file: &str) -> bool {
        self.has_lost_service
            || self.files[file].avoids_conflict
            || matches!(
                self.scope,
                Scope::Include {
                    avoids_conflict: true,
                    ..
                }
            )
    }

    fn is_kept(&self, item: &Item) -> bool {
        let generates = |call: &Arc<Call>| call.unit.generates(&item.name, &item.file);
        let is_file_kept = matches!(&self.scope, Scope::Include { kept_files, .. } if kept_files.contains(&item.file));
        self.files.get(&*item.file).is_some_and(|it| {
            generates(&it.source) && (is_file_kept || !it.owner.as_ref().is_some_and(generates))
        })
    }

    fn has_copy(&self, file: &str, is_suitable: impl Fn(&Call) -> bool) -> bool {
        matches!(&self.scope, Scope::Directory(copies) if copies.any(file, is_suitable))
    }
}

/// Returns one warning for each file and cause among `removals`. `describe` names a file.
pub(super) fn warnings(removals: &Removals, describe: impl Fn(&str) -> String) -> Vec<String> {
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
    let warnings = groups.into_iter().map(|((file, cause), names)| {
        format!(
            "{} omits `{}`, because a later compile_protos call changes or drops `{cause}`; give \
             each call its own Builder::out_dir",
            describe(file),
            names.join("`, `")
        )
    });
    warnings.collect()
}
