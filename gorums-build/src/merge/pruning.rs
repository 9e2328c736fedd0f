//! Removes the items that a merge has kept once they are wrong, or would not compile.
//!
//! The first releases dropped these items, so they must not break the rest of their file. The
//! record of a file keeps its full code, and an item returns if a later call restores its type.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::fs;
use std::path::Path;
use std::sync::Arc;

use protoc_gen_gorums_rs::Item;

use super::Written;
use super::conflicts::Conflict;
use super::copies::has_copy;
use crate::error::Error;
use crate::output;

/// The items to remove, each with the full name of the type that is the cause.
pub(super) type Removals = BTreeMap<Item, String>;

/// A file without some of its items.
#[derive(Clone)]
pub(super) struct Pruned {
    /// The full names of the removed items.
    pub(super) names: BTreeSet<String>,
    pub(super) code: String,
}

/// Returns the items to remove from the `files` in `directory`.
pub(super) fn find(
    directory: &Path,
    files: &BTreeMap<&str, &Written>,
    conflicts: &[Conflict],
) -> Removals {
    let copies = RefCell::new(HashMap::new());
    // Whether `user` must go if `file` lacks its type. The program may use a copy instead.
    let depends_on = |user: &Item, file: &str| {
        let written = files[&*user.file];
        let has_copy = || {
            let is_replaced = |it: &&Written| !Arc::ptr_eq(&it.source, &written.source);
            files.get(file).is_some_and(is_replaced)
                && !written.source.unit.has_include_file()
                && has_copy(directory, &written.source, file)
        };
        let key = (user.file.clone(), file.to_owned());
        written.is_kept(user) && !*copies.borrow_mut().entry(key).or_insert_with(has_copy)
    };

    let mut open = VecDeque::new();
    for Conflict { redeclared, .. } in conflicts {
        let wrong = redeclared.broken.iter().chain(&redeclared.affected);
        let wrong = wrong.filter(|it| depends_on(it, &redeclared.file));
        open.extend(wrong.map(|it| (it, &redeclared.name)));
    }
    let is_one_merge = |first: &Written| {
        let mut all = files.values();
        open.is_empty() && all.all(|it| Arc::ptr_eq(&it.source, &first.source))
    };
    if files.values().next().is_some_and(|it| is_one_merge(it)) {
        return Removals::new();
    }

    let mut users = HashMap::<_, Vec<_>>::new();
    for (file, written) in files.iter().filter(|(_, it)| it.is_merged()) {
        let dependencies = written.source.unit.dependencies().iter();
        for dependency in dependencies.filter(|it| it.user.file == *file) {
            let (user, target) = (&dependency.user, &dependency.target);
            let writer = files.get(&*target.file).map(|it| &it.source.unit);
            let is_broken = writer.is_some_and(|it| !it.satisfies(dependency));
            if is_broken && depends_on(user, &target.file) {
                open.push_back((user, &target.name));
            }
            users.entry(target).or_default().push(user);
        }
    }
    let mut removals = Removals::new();
    while let Some((item, cause)) = open.pop_front() {
        if !removals.contains_key(item) {
            removals.insert(item.clone(), cause.clone());
            let users = users.get(item).into_iter().flatten();
            let users = users.filter(|it| it.file == item.file || depends_on(it, &item.file));
            open.extend(users.map(|it| (*it, cause)));
        }
    }
    removals
}

/// Rewrites `file` without its `removals`, unless the script has edited it.
pub(super) fn apply(
    directory: &Path,
    file: &str,
    written: &mut Written,
    removals: &Removals,
) -> Result<(), Error> {
    let items = removals.keys().filter(|it| it.file == file);
    let names: BTreeSet<_> = items.map(|it| it.name.clone()).collect();
    if names.is_empty() && written.pruned.is_none() {
        return Ok(());
    }
    let path = directory.join(file);
    if !fs::read_to_string(&path).is_ok_and(|it| written.is_unedited(&it)) {
        return Ok(());
    }
    let code = written.source.unit.generate_without(file, &names)?;
    output::write_file(&path, code.as_bytes())?;
    written.pruned = (!names.is_empty()).then_some(Pruned { names, code });
    Ok(())
}

/// Returns one warning for each file and cause among `removals`.
pub(super) fn warnings<'a>(
    directory: &Path,
    removals: impl Iterator<Item = (&'a Item, &'a String)>,
) -> impl Iterator<Item = String> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (item, cause) in removals {
        let names = groups.entry((&item.file, cause)).or_default();
        names.push(format!("`{}`", item.name));
    }
    groups.into_iter().map(move |((file, cause), names)| {
        format!(
            "{} omits {}, because a later compile_protos call changes or drops `{cause}`; give \
             each call its own Builder::out_dir",
            directory.join(file).display(),
            names.join(", ")
        )
    })
}
