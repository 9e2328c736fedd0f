//! Makes rustc refuse a file beside an incompatible replacement of a type that it uses.
//!
//! The build script cannot fail instead: the program may include the file beside a copy of the
//! original type, or not at all. A *guard* therefore has three parts:
//!
//! * The replacement gets an inherent constant with the value `true`.
//! * Each intermediate type forwards the constant.
//! * The earlier file asserts that the constant is `false`, which is a trait's default value.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use protoc_gen_gorums_rs::{Item, Reference};

use super::Written;
use super::conflicts::Conflict;
use crate::error::Error;
use crate::output;

/// The items to append, by their file, constant and type.
type Items<'a> = BTreeMap<&'a str, BTreeMap<(String, &'a str), String>>;

/// Appends the guards for `conflicts` to the files in `directory`.
pub(super) fn append(
    directory: &Path,
    conflicts: &[Conflict],
    written: &BTreeMap<PathBuf, Written>,
) -> Result<(), Error> {
    let record = |file: &str| written.get(&directory.join(file));
    let mut items = Items::new();
    for conflict in conflicts {
        add_guard(&mut items, conflict, record);
    }
    for (file, items) in items {
        let path = directory.join(file);
        let Ok(mut code) = fs::read_to_string(&path) else {
            continue;
        };
        // An edit or a `cfg` may have resolved the conflict, or removed a type of the guard.
        if record(file).is_none_or(|it| !it.is_unedited(&code)) || has_attribute(&code, "cfg", "") {
            continue;
        }
        // A crate may forbid the lint, but not if it includes a file that allows it.
        let allow = has_attribute(&code, "allow", "deprecated");
        let attribute = if allow { "#[allow(deprecated)]\n" } else { "" };
        code.extend(items.values().map(|it| format!("\n{attribute}{it}\n")));
        output::write_file(&path, code.as_bytes())?;
    }
    Ok(())
}

fn add_guard<'a>(
    items: &mut Items<'a>,
    Conflict { call, redeclared }: &'a Conflict,
    record: impl Fn(&str) -> Option<&'a Written>,
) {
    // The underscore suppresses `dead_code`.
    let constant = format!("_CONFLICTS_WITH_{:016X}", redeclared.version);
    let mut add = |file, name, item| {
        let items = items.entry(file).or_default();
        items.insert((constant.clone(), name), item);
    };
    // An item that only a merge has kept must not break its file, so it gets no guard.
    let is_own = |item: &&Item| {
        let owner = record(&item.file).and_then(|it| it.owner.as_ref());
        owner.is_some_and(|it| Arc::ptr_eq(it, call))
    };
    for Item { name, file } in redeclared.broken.iter().filter(is_own) {
        let mut next = redeclared.references.get(name);
        if let Some(used) = next {
            add(file, &used.name, check(used, &constant, &redeclared.name));
        }
        while let Some(marked) = next {
            next = redeclared.references.get(&marked.name);
            // Another call may have written the file, without one of the two types.
            let has_both = |written: &Written| {
                let mut both = [marked].into_iter().chain(next);
                !written.is_pruned(&marked.name)
                    && both.all(|it| written.source.unit.generates(&it.name, &it.file))
            };
            if record(&marked.file).is_some_and(has_both) {
                add(&marked.file, &marked.name, mark(marked, &constant, next));
            }
        }
    }
}

/// Returns whether generated code has the attribute `name`, with `argument` among its arguments.
fn has_attribute(code: &str, name: &str, argument: &str) -> bool {
    let mut attributes = code.lines().filter_map(|line| {
        let attribute = line.trim_start().strip_prefix('#')?;
        attribute.trim_start_matches(['!', '[']).split_once('(')
    });
    attributes.any(|it| it.0 == name && it.1.contains(argument))
}

/// Returns an assertion that `used` does not lead to a replacement of the declaration `name`.
fn check(used: &Reference, constant: &str, name: &str) -> String {
    let path = &used.path;
    format!(
        r#"const _: () = {{
    trait _Original {{
        const {constant}: bool = false;
    }}
    impl _Original for {path} {{}}
    ::core::assert!(
        !{path}::{constant},
        "a later compile_protos call changed the encoding of `{name}`, which this file uses; \
         give each call its own Builder::out_dir"
    );
}};"#
    )
}

/// Returns the constant of `marked`, which is that of `next` if the replacement is in another file.
fn mark(marked: &Reference, constant: &str, next: Option<&Reference>) -> String {
    let value = match next {
        None => "true".to_owned(),
        Some(Reference { path, .. }) => format!(
            "{{
        trait _Original {{
            const {constant}: bool = false;
        }}
        impl _Original for {path} {{}}
        {path}::{constant}
    }}"
        ),
    };
    format!(
        "impl {} {{
    // Whether an earlier compile_protos call needs another version of this type.
    #[doc(hidden)]
    pub const {constant}: bool = {value};
}}",
        marked.own_path
    )
}
