//! Finds the items that a merge has kept, and that are wrong or would not compile.
//!
//! The first releases dropped these items, so they must not break the rest of their file.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::sync::Arc;

use protoc_gen_gorums_rs::{Dependency, Item};

use super::conflicts::Conflict;
use super::copies::Copies;
use super::{Call, Written};

/// The items to remove, each with the full name of the type that is the cause.
pub(super) type Removals = BTreeMap<Item, String>;

/// The files that a program may compile together: a directory, or those of an include file.
pub(super) struct View<'a> {
    pub(super) files: BTreeMap<&'a str, &'a Written>,
    /// The files that only a merge has put into the view. All of their items count as kept.
    pub(super) kept_files: BTreeSet<String>,
    /// The copies that a program may use in place of a file.
    pub(super) copies: Option<&'a Copies<'a>>,
    /// The source of the files that the latest call has written.
    pub(super) latest: &'a Arc<Call>,
}

impl<'a> View<'a> {
    pub(super) fn removals(&self, conflicts: &'a [Conflict]) -> Removals {
        let merged = self
            .files
            .iter()
            .filter(|(file, it)| it.is_merged() || self.kept_files.contains(**file));
        let mut users = HashMap::<_, Vec<_>>::new();
        let mut open = self.wrong_items(conflicts);
        for dependency in merged.flat_map(|(file, it)| it.dependencies(file)) {
            let (user, target) = (&dependency.user, &dependency.target);
            let writer = self.files.get(&*target.file);
            if !writer.is_some_and(|it| it.source.unit.satisfies(dependency))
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

    /// Returns the kept items that a merge would make send a wrong type, each with that type.
    fn wrong_items(&self, conflicts: &'a [Conflict]) -> VecDeque<(&'a Item, &'a String)> {
        let mut wrong = VecDeque::new();
        if conflicts.is_empty() {
            return wrong;
        }
        let exported = self.exported();
        for Conflict { call, redeclared } in conflicts {
            let (name, file) = (&redeclared.name, &*redeclared.file);
            let is_right = |it: &Call| it.unit.generates(name, file) && !call.is_broken_by(it);
            // An item that only a later call has made wrong stays. It may be beside an unknown copy.
            let is_due = |item: &Item| {
                let written = self.files[&*item.file];
                Arc::ptr_eq(&written.source, self.latest)
                    || written.is_pruned(&item.name)
                    || self.kept_files.contains(&item.file)
            };
            let imports = redeclared
                .affected
                .iter()
                .filter(|it| !exported.contains(it));
            let items = redeclared.broken.iter().chain(imports).filter(|it| {
                self.is_kept(it)
                    && (it.file == file || (is_due(it) && !self.has_copy(file, is_right)))
            });
            wrong.extend(items.map(|it| (it, name)));
        }
        wrong
    }

    /// Returns the types that another file needs. That file may be guarded, edited or copied, so
    /// removing them could break it.
    fn exported(&self) -> HashSet<&'a Item> {
        let (mut targets, mut open) = (HashMap::<_, Vec<_>>::new(), Vec::new());
        for it in self
            .files
            .iter()
            .flat_map(|(file, it)| it.dependencies(file))
        {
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

    fn is_kept(&self, item: &Item) -> bool {
        let generates = |call: &Arc<Call>| call.unit.generates(&item.name, &item.file);
        self.files.get(&*item.file).is_some_and(|it| {
            generates(&it.source)
                && (self.kept_files.contains(&item.file)
                    || !it.owner.as_ref().is_some_and(generates))
        })
    }

    fn has_copy(&self, file: &str, is_suitable: impl Fn(&Call) -> bool) -> bool {
        self.copies.is_some_and(|it| it.any(file, is_suitable))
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
