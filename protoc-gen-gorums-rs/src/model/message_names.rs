//! Resolves message names by protobuf's scoping rules.

use std::collections::HashSet;

use crate::descriptor::{Source, Sources, is_map_entry, qualified};

/// The full names of all messages, except map entries.
#[derive(Debug, Default)]
pub(crate) struct MessageNames {
    names: HashSet<String>,
}

impl MessageNames {
    pub(crate) fn new(sources: &Sources) -> Self {
        let names = sources
            .iter()
            .map(Source::element)
            .flat_map(|file| file.all_messages())
            .filter(|message| !is_map_entry(message.proto))
            .map(|message| message.full_name)
            .collect();
        Self { names }
    }

    /// Resolves `name` to a full name with a leading dot.
    ///
    /// A relative name is looked up in `package`, then in each parent package.
    pub(crate) fn resolve(&self, package: &str, name: &str) -> Option<String> {
        if let Some(full) = name.strip_prefix('.') {
            return self.names.contains(full).then(|| name.to_owned());
        }

        let mut scope = package;
        loop {
            let candidate = qualified(scope, name);
            if self.names.contains(&candidate) {
                return Some(format!(".{candidate}"));
            }
            if scope.is_empty() {
                return None;
            }
            scope = scope.rsplit_once('.').map_or("", |(outer, _)| outer);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names() -> MessageNames {
        let names = ["a.b.M", "a.b.M.Inner", "a.M", "a.Outer", "M", "b.Other"];
        MessageNames {
            names: names.map(str::to_owned).into(),
        }
    }

    #[test]
    fn the_innermost_scope_wins() {
        let names = names();
        assert_eq!(names.resolve("a.b", "M").as_deref(), Some(".a.b.M"));
        assert_eq!(names.resolve("a", "M").as_deref(), Some(".a.M"));
        assert_eq!(names.resolve("", "M").as_deref(), Some(".M"));
        assert_eq!(names.resolve("a.b", "Outer").as_deref(), Some(".a.Outer"));
    }

    #[test]
    fn partial_names_are_looked_for_in_each_scope() {
        let names = names();
        assert_eq!(
            names.resolve("a", "b.M.Inner").as_deref(),
            Some(".a.b.M.Inner")
        );
        assert_eq!(names.resolve("a.b", "b.Other").as_deref(), Some(".b.Other"));
    }

    #[test]
    fn leading_dot_makes_a_name_absolute() {
        let names = names();
        assert_eq!(names.resolve("a.b", ".M").as_deref(), Some(".M"));
        assert_eq!(names.resolve("a.b", ".Outer"), None);
    }

    #[test]
    fn unknown_names_do_not_resolve() {
        assert_eq!(names().resolve("a.b", "Nowhere"), None);
    }
}
