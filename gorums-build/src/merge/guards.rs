//! Makes rustc refuse a file beside an incompatible replacement of a type that it uses.
//!
//! The build script cannot fail instead: the program may include the file beside a copy of the
//! original type, or not at all. So the replacement gets an inherent constant that is `true`, the
//! types that contain it forward that constant, and the earlier file asserts that it is `false`. A
//! trait supplies that value to a type without the constant.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use protoc_gen_gorums_rs::{Redeclared, Reference};

use super::Written;
use super::conflicts::Conflict;
use crate::error::Error;
use crate::output;

/// The guards in an output directory.
#[derive(Default)]
pub(super) struct Guards {
    /// The call and the declaration of each conflict so far. A position is the number of a constant,
    /// and must not change, because the script may copy a guarded file.
    known: Vec<(usize, String)>,
    /// The code that is appended to each file.
    appended: BTreeMap<String, String>,
}

impl Guards {
    pub(super) fn is_empty(&self) -> bool {
        self.appended.is_empty()
    }

    /// Removes the guards from the `content` of `file`.
    pub(super) fn strip(&self, file: &str, content: String) -> String {
        match self.appended.get(file) {
            Some(code) => content.replace(code, ""),
            None => content,
        }
    }

    /// Replaces the guards with those for `conflicts`.
    pub(super) fn update(
        &mut self,
        directory: &Path,
        conflicts: &[Conflict],
        written: &BTreeMap<PathBuf, Written>,
    ) -> Result<(), Error> {
        let record = |file: &str| written.get(&directory.join(file));
        let mut items: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for conflict in conflicts {
            let constant = self.constant(conflict);
            for (file, item) in guard(&conflict.redeclared, &constant, record) {
                items.entry(file.clone()).or_default().insert(item);
            }
        }
        let appended = items.into_iter().filter_map(|(file, items)| {
            let code = code_for(&record(&file)?.code, &items)?;
            Some((file, code))
        });
        let appended: BTreeMap<_, _> = appended.collect();
        for file in BTreeSet::from_iter(self.appended.keys().chain(appended.keys())) {
            let path = directory.join(file);
            // The script may have removed the file.
            let Ok(content) = fs::read_to_string(&path) else {
                continue;
            };
            let mut content = self.strip(file, content);
            // After an edit, the paths of a guard may not resolve.
            if record(file).is_some_and(|it| it.code == content) {
                content.extend(appended.get(file).map(String::as_str));
            }
            output::write_file(&path, content.as_bytes())?;
        }
        self.appended = appended;
        Ok(())
    }

    /// Returns the name of a conflict's constant. Its underscore suppresses `dead_code`.
    fn constant(&mut self, conflict: &Conflict) -> String {
        let key = (conflict.call, conflict.redeclared.name.clone());
        let position = self.known.iter().position(|it| *it == key);
        let number = position.unwrap_or_else(|| {
            self.known.push(key);
            self.known.len() - 1
        });
        format!("_CONFLICT_{number}")
    }
}

/// Returns the items of a guard, each with its file.
fn guard<'a>(
    redeclared: &'a Redeclared,
    constant: &str,
    record: impl Fn(&str) -> Option<&'a Written>,
) -> Vec<(&'a String, String)> {
    let Redeclared {
        name,
        broken,
        references,
        ..
    } = redeclared;
    let mut items = Vec::new();
    for (user, file) in broken {
        let mut next = references.get(user);
        items.extend(next.map(|it| (file, check(it, constant, name))));
        while let Some(it @ Reference { name, file, .. }) = next {
            next = references.get(name);
            // Another call may have written the file, without one of the two types.
            let has_both = |it: &Written| {
                it.source.unit.generates(name, file)
                    && next.is_none_or(|next| it.code.contains(&next.path))
            };
            if record(file).is_some_and(has_both) {
                items.push((file, mark(it, constant, next)));
            }
        }
    }
    items
}

/// Returns the code to append to a file with the `generated` code, or `None` if it could break the
/// file.
fn code_for(generated: &str, items: &BTreeSet<String>) -> Option<String> {
    // A crate may forbid the lint, but not if it includes such a file.
    let attribute = if generated.contains("#[allow(deprecated") {
        "#[allow(deprecated)]\n"
    } else {
        ""
    };
    let code = items.iter().map(|it| format!("\n{attribute}{it}\n"));
    // An attribute may disable the type or the field.
    (!generated.contains("#[cfg(")).then(|| code.collect())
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
