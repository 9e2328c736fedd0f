//! The names in one Rust scope.

use std::collections::HashMap;

use crate::descriptor::Source;
use crate::names;
use crate::problems::Problems;

/// A proto element that gives its name to Rust items.
#[derive(Clone, Debug)]
pub(super) struct Named<'a> {
    file: &'a Source,
    /// The element's source location path.
    path: Vec<i32>,
    /// The name to show in this element's problems.
    subject: String,
    /// How the problems of other elements refer to it, such as ``message `M` ``.
    title: String,
}

impl<'a> Named<'a> {
    /// Validates the element's name. Reports a problem and returns `None` if it has no Rust
    /// equivalent.
    pub(super) fn new(
        file: &'a Source,
        path: &[i32],
        subject: &str,
        kind: &str,
        name: &str,
        problems: &mut Problems,
    ) -> Option<Self> {
        if names::is_unusable(name) {
            let text = "the name cannot be converted to a Rust identifier; use letters";
            problems.push(file.problem(path, subject, text));
            return None;
        }

        Some(Self {
            file,
            path: path.to_vec(),
            subject: subject.to_owned(),
            title: format!("{kind} `{name}`"),
        })
    }

    pub(super) fn report(&self, text: impl Into<String>, problems: &mut Problems) {
        problems.push(self.file.problem(&self.path, &self.subject, text));
    }
}

/// The names in one Rust scope and namespace, with their owners.
#[derive(Debug, Default)]
pub(super) struct Scope {
    owners: HashMap<String, String>,
}

impl Scope {
    /// Registers a name that does not come from an element of a file.
    pub(super) fn reserve(&mut self, name: String, owner: String) {
        self.owners.entry(name).or_insert(owner);
    }

    /// Registers the name of the element's Rust item. Reports the problem and returns false if the
    /// name is taken.
    pub(super) fn item(
        &mut self,
        name: String,
        element: &Named<'_>,
        problems: &mut Problems,
    ) -> bool {
        let Some(owner) = self.take(&name, element) else {
            return true;
        };

        let text = format!("Rust name `{name}` conflicts with {owner}; rename one");
        element.report(text, problems);
        false
    }

    /// Registers additional items generated for `element`, such as accessors or modules. Reports at
    /// most one conflict per other element.
    pub(super) fn companions(
        &mut self,
        kind: &str,
        names: impl IntoIterator<Item = String>,
        element: &Named<'_>,
        problems: &mut Problems,
    ) {
        let mut reported = Vec::new();
        for name in names {
            let Some(owner) = self.take(&name, element) else {
                continue;
            };
            if reported.contains(&owner) {
                continue;
            }

            let text = if owner == element.title {
                format!("generated {kind} `{name}` has the same name as the type; rename it")
            } else {
                format!("generated {kind} `{name}` conflicts with {owner}; rename one of them")
            };
            element.report(text, problems);
            reported.push(owner);
        }
    }

    /// Registers the name. Returns its owner if it is taken.
    fn take(&mut self, name: &str, element: &Named<'_>) -> Option<String> {
        let owner = self.owners.get(name).cloned();
        if owner.is_none() {
            self.owners.insert(name.to_owned(), element.title.clone());
        }
        owner
    }
}
