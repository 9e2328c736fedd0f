//! Checks the values of parameters.
//!
//! The check is separate from parsing, because build scripts set values without a parser. The
//! values refused here would make prost-build or tonic-build panic, or lead to code that does not
//! parse.

use super::kind::{PROTO_PATH, RUST_PATH};
use super::{ParameterErrors, Parameters, Traits};
use crate::names::is_primitive;

/// The crates that ship with Rust.
const BUILT_IN: [&str; 5] = ["alloc", "core", "proc_macro", "std", "test"];

impl Parameters {
    /// Validates all values and their combinations.
    pub(crate) fn check(&self) -> ParameterErrors {
        let mut errors = ParameterErrors::default();
        self.check_proto_paths(&mut errors);
        self.check_rust_paths(&mut errors);
        self.check_pairs(&mut errors);
        self.check_output_names(&mut errors);
        self.check_combinations(&mut errors);
        errors
    }

    fn check_proto_paths(&self, errors: &mut ParameterErrors) {
        for (name, paths) in [
            ("hash_map", &self.hash_map),
            ("qf_with_progress", &self.qf_with_progress),
            ("bytes", &self.bytes),
            ("boxed", &self.boxed),
            ("skip_debug", &self.skip_debug),
            ("disable_comments", &self.disable_comments),
        ] {
            for path in paths {
                if !is_path(path) {
                    errors.push_value(name, path, PROTO_PATH);
                }
            }
        }
    }

    fn check_rust_paths(&self, errors: &mut ParameterErrors) {
        for (index, (path, rust)) in self.extern_path.iter().enumerate() {
            let is_full_path = is_path(path) && path.starts_with('.') && path != ".";
            let is_valid = is_full_path && (is_rust_path(rust) || is_primitive(rust));
            if !is_valid {
                let expected = "a full proto path, such as `.package.Message`, and a Rust path \
                                that starts with `::` or `crate`, or a primitive type such as `()`";
                errors.push_value("extern_path", format!("{path}={rust}"), expected);
            }

            let earlier = &self.extern_path[..index];
            if earlier.iter().any(|(other, _)| other == path) {
                let expected = "each proto path once";
                errors.push_value("extern_path", format!("{path}={rust}"), expected);
            }
        }

        if !is_rust_path(&self.prost_path) {
            errors.push_value("prost_path", &self.prost_path, RUST_PATH);
        }
    }

    /// Checks the attributes, traits and domains, each with its proto path.
    fn check_pairs(&self, errors: &mut ParameterErrors) {
        for (name, attributes) in [
            ("type_attribute", &self.type_attribute),
            ("message_attribute", &self.message_attribute),
            ("enum_attribute", &self.enum_attribute),
            ("field_attribute", &self.field_attribute),
            ("client_attribute", &self.client_attribute),
            ("client_mod_attribute", &self.client_mod_attribute),
            ("server_attribute", &self.server_attribute),
            ("server_mod_attribute", &self.server_mod_attribute),
        ] {
            for (path, attribute) in attributes {
                if !is_path(path) || !is_attribute(attribute) {
                    let expected = "a proto path and a Rust attribute, such as `.=#[derive(Eq)]`";
                    errors.push_value(name, format!("{path}={attribute}"), expected);
                }
            }
        }

        for (path, traits) in &self.extern_traits {
            if !is_path(path) || Traits::parse(traits).is_none() {
                let expected = "a proto path and `none`, `Copy`, `Eq+Hash` or `Copy+Eq+Hash`";
                errors.push_value("extern_traits", format!("{path}={traits}"), expected);
            }
        }

        for (path, domain) in &self.type_name_domain {
            if !is_path(path) || domain.contains(['"', '\\']) {
                let expected = "a proto path and a domain, such as `.=example.org`";
                errors.push_value("type_name_domain", format!("{path}={domain}"), expected);
            }
        }
    }

    fn check_output_names(&self, errors: &mut ParameterErrors) {
        const FILE_NAME: &str = "a relative file name";

        let default_file = &self.default_package_filename;
        if !is_file_name(default_file) {
            errors.push_value("default_package_filename", default_file, FILE_NAME);
        }

        if let Some(file) = &self.include_file
            && !is_file_name(file)
        {
            errors.push_value("include_file", file, FILE_NAME);
        }

        if let Some(name) = &self.gen_crate
            && !is_crate_name(name)
        {
            let expected = "the name of a crate: a letter followed by letters, digits, `-` or `_`, and not reserved \
                            by Rust (to pass a template, use `crate_template`)";
            errors.push_value("gen_crate", name, expected);
        }
    }
}

/// Returns whether `file` stays inside the output directory and needs no escaping in a Rust string.
fn is_file_name(file: &str) -> bool {
    let mut parts = file.split('/');
    !file.contains(['"', '\\']) && parts.all(|part| !["", ".", ".."].contains(&part))
}

/// Returns whether `name` is valid both as a package name and as a Rust identifier.
fn is_crate_name(name: &str) -> bool {
    let in_code = name.replace('-', "_");
    name.starts_with(|c: char| c.is_ascii_alphabetic())
        && is_word(&in_code)
        && syn::parse_str::<syn::Ident>(&in_code).is_ok()
        && !BUILT_IN.contains(&in_code.as_str())
}

/// Returns whether `path` is `.` or a dotted name with an optional leading dot.
fn is_path(path: &str) -> bool {
    let dotted = path.strip_prefix('.').unwrap_or(path);
    path == "." || dotted.split('.').all(is_word)
}

/// Returns whether `text` consists of one or more ASCII letters, digits and underscores.
fn is_word(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c == '_' || c.is_ascii_alphanumeric())
}

fn is_rust_path(path: &str) -> bool {
    let is_absolute = path.starts_with("::") || path == "crate" || path.starts_with("crate::");
    is_absolute && syn::parse_str::<syn::Path>(path).is_ok()
}

fn is_attribute(attribute: &str) -> bool {
    syn::parse_str::<syn::DeriveInput>(&format!("{attribute}\nstruct S;"))
        .is_ok_and(|item| !item.attrs.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_may_be_full_partial_or_everything() {
        for path in [".", ".a", ".a.B.c", "B.c", "B"] {
            assert!(is_path(path), "{path}");
        }
        for path in ["", "..", ".a.", "a b"] {
            assert!(!is_path(path), "{path}");
        }
    }

    #[test]
    fn rust_paths_must_be_absolute() {
        for path in ["::a::b", "crate", "crate::a"] {
            assert!(is_rust_path(path), "{path}");
        }
        for path in ["a::b", "super::a", "::a b", "crates::a", ""] {
            assert!(!is_rust_path(path), "{path}");
        }
    }

    #[test]
    fn attributes_must_parse() {
        for attribute in ["#[derive(Eq)]", "#[a]\n#[b(c)]", "/// A doc."] {
            assert!(is_attribute(attribute), "{attribute}");
        }
        for attribute in ["", "derive(Eq)", "#[derive(Eq]", "#[a] struct T;"] {
            assert!(!is_attribute(attribute), "{attribute}");
        }
    }

    #[test]
    fn names_of_files_stay_inside_the_output() {
        for name in ["a", "a.rs", "a/b.rs", "..a"] {
            assert!(is_file_name(name), "{name}");
        }
        for name in ["", "/a", "a/", "../a", "a/./b", "a//b", "a\"b", "a\\b"] {
            assert!(!is_file_name(name), "{name}");
        }
    }

    #[test]
    fn crate_names_must_be_valid_identifiers() {
        for name in ["a", "a-b_c", "Proto2", "grid-proto"] {
            assert!(is_crate_name(name), "{name}");
        }
        for name in [
            "",
            "1a",
            "_",
            "-a",
            "a b",
            "a.b",
            "a/b",
            "ä",
            "fn",
            "self",
            "std",
            "proc-macro",
            "r#a",
        ] {
            assert!(!is_crate_name(name), "{name}");
        }
    }

    #[test]
    fn a_proto_path_has_one_rust_path() {
        let parameters = Parameters::new()
            .extern_path(".a", "::a")
            .extern_path(".a", "::b");
        assert_eq!(
            parameters.check().to_string(),
            "parameter `extern_path`: `.a=::b` is not valid; expected each proto path once"
        );
    }
}
