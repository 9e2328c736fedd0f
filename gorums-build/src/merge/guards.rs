//! Makes rustc refuse a file beside an incompatible replacement of a type that it uses.
//!
//! The build script cannot fail instead: the program may include the file beside a copy of the
//! original type, or not at all. A *guard* therefore has two parts. The replacement gets an inherent
//! constant, and the earlier file checks that its type has no such constant.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use protoc_gen_gorums_rs::{GeneratedFile, Reference};

use super::conflicts::Conflict;
use crate::error::Error;
use crate::output;

/// The guards in an output directory.
#[derive(Default)]
pub(super) struct Guards(BTreeSet<Part>);

/// The code that a guard appends to one file.
#[derive(Eq, Ord, PartialEq, PartialOrd)]
struct Part {
    file: String,
    code: String,
    /// A path that the file must contain. The script may have redirected it to a copy.
    requires: Option<String>,
}

impl Guards {
    /// Creates the guards for `conflicts`. `code` returns the generated code of a file.
    pub(super) fn new<'a>(conflicts: &[Conflict], code: impl Fn(&str) -> Option<&'a str>) -> Self {
        // Only such a file can have a deprecated type, and otherwise the crate may forbid the lint.
        let attribute = |file: &str| match code(file) {
            Some(code) if code.contains("#[allow(deprecated") => "#[allow(deprecated)]\n",
            _ => "",
        };
        let parts = conflicts.iter().flat_map(|Conflict { call, redeclared }| {
            (redeclared.references.iter()).flat_map(|it| guard(*call, it, attribute))
        });
        Self(parts.collect())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Removes the guards from the `content` of `file`.
    pub(super) fn strip(&self, file: &str, content: String) -> String {
        let parts = self.0.iter().filter(|it| it.file == file);
        parts.fold(content, |content, it| content.replace(&it.code, ""))
    }

    /// Replaces the guards in `directory`. The files in `written` have just lost theirs.
    pub(super) fn replace(
        &mut self,
        Self(parts): Self,
        directory: &Path,
        written: &[GeneratedFile],
    ) -> Result<(), Error> {
        for part in self.0.difference(&parts) {
            edit(&directory.join(&part.file), |it| it.replace(&part.code, ""))?;
        }
        let is_missing =
            |part: &&Part| !self.0.contains(part) || written.iter().any(|it| it.name == part.file);
        for part in parts.iter().filter(is_missing) {
            edit(&directory.join(&part.file), |content| {
                match &part.requires {
                    Some(path) if !content.contains(path) => content,
                    _ => content + &part.code,
                }
            })?;
        }
        self.0 = parts;
        Ok(())
    }
}

/// Returns the guard for a reference in the code of a call. `attribute` returns the attribute for
/// the items in a file.
fn guard(
    call: usize,
    reference: &Reference,
    attribute: impl Fn(&str) -> &'static str,
) -> [Part; 2] {
    let Reference {
        user: (_, user_file),
        target: (name, file),
        path,
        own_path,
    } = reference;
    let (of_mark, of_check) = (attribute(file), attribute(user_file));
    // The underscore suppresses `dead_code`.
    let constant = format!("_CONFLICTS_WITH_CALL_{}", call + 1);
    let mark = format!(
        "
{of_mark}impl {own_path} {{
    /// Keeps the code of an earlier `compile_protos` call from using this type.
    pub const {constant}: bool = true;
}}
"
    );
    let check = format!(
        "
// An inherent constant takes precedence over that of a trait.
{of_check}const _: () = {{
    trait Original_ {{
        const {constant}: bool = false;
    }}
    impl Original_ for {path} {{}}
    if {path}::{constant} {{
        ::core::panic!(
            \"a later compile_protos call changed the encoding of `{name}`, which this file uses; \\
             give each call its own Builder::out_dir\"
        );
    }}
}};
"
    );
    [
        Part {
            file: file.clone(),
            code: mark,
            requires: None,
        },
        Part {
            file: user_file.clone(),
            code: check,
            requires: Some(path.clone()),
        },
    ]
}

/// Changes the content of a file, unless the script has removed it.
fn edit(path: &Path, change: impl FnOnce(String) -> String) -> Result<(), Error> {
    match fs::read_to_string(path) {
        Ok(content) => output::write_file(path, change(content).as_bytes()),
        Err(_) => Ok(()),
    }
}
