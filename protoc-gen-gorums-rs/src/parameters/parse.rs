//! Parses the parameter string that protoc passes.

use super::set::{Entry, TABLE};
use super::{ParameterError, ParameterErrors, Parameters};

impl Parameters {
    /// Parses comma-separated `name=value` pairs, as passed in `--rust-gorums_opt`.
    ///
    /// A name without a value means `name=true`. Escape a comma in a value as `\,`.
    ///
    /// # Errors
    ///
    /// Returns every unknown name and invalid value.
    pub fn parse(parameters: &str) -> Result<Self, ParameterErrors> {
        let mut parsed = Self::default();
        let mut errors = ParameterErrors::default();
        for parameter in split(parameters) {
            let (name, value) = match parameter.split_once('=') {
                Some((name, value)) => (name.trim(), Some(value)),
                None => (parameter.trim(), None),
            };
            if name.is_empty() && value.is_none() {
                continue;
            }

            let Some(entry) = TABLE.iter().find(|entry| entry.name == name) else {
                errors.push(ParameterError::Unknown {
                    name: name.to_owned(),
                    valid: TABLE.iter().map(|entry| entry.name).collect(),
                });
                continue;
            };

            match entry.kind.set(parsed.clone(), value) {
                Some(updated) => parsed = updated,
                None => errors.push(ParameterError::Value {
                    name: entry.name,
                    value: value.unwrap_or_default().to_owned(),
                    expected: entry.kind.expected(),
                }),
            }
        }

        errors.append(parsed.check());
        errors.or(parsed)
    }

    /// Returns the help text, with one line per parameter.
    pub fn help() -> String {
        let width = TABLE
            .iter()
            .map(|entry| usage(entry).len())
            .max()
            .unwrap_or(0);

        let lines: Vec<_> = TABLE
            .iter()
            .map(|entry| format!("  {:width$}  {}", usage(entry), entry.help))
            .collect();
        lines.join("\n")
    }
}

/// Returns a parameter's name with the syntax of its value.
fn usage(entry: &Entry) -> String {
    format!("{}{}", entry.name, entry.kind.shape())
}

/// Splits at unescaped commas and unescapes the rest.
fn split(parameters: &str) -> Vec<String> {
    let mut parts = Vec::new();
    let mut part = String::new();
    let mut letters = parameters.chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            ',' => parts.push(std::mem::take(&mut part)),
            '\\' if letters.peek() == Some(&',') => {
                letters.next();
                part.push(',');
            }
            _ => part.push(letter),
        }
    }

    parts.push(part);
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    fn errors(parameters: &str) -> String {
        Parameters::parse(parameters).unwrap_err().to_string()
    }

    #[test]
    fn empty_string_yields_the_defaults() {
        assert_eq!(Parameters::parse(""), Ok(Parameters::default()));
        assert_eq!(Parameters::parse(","), Ok(Parameters::default()));
    }

    #[test]
    fn a_flag_without_a_value_is_true() {
        let expected = Parameters::new().enable_type_names(true).client(false);
        assert_eq!(
            Parameters::parse("enable_type_names,client=false"),
            Ok(expected)
        );
    }

    #[test]
    fn repeated_parameters_accumulate() {
        let expected = Parameters::new()
            .bytes(".a")
            .bytes(".b")
            .extern_path(".c", "::c")
            .type_name_domain(".", "example.org");
        let parsed = Parameters::parse(
            "bytes=.a,bytes=.b,extern_path=.c=::c,type_name_domain=.=example.org",
        );
        assert_eq!(parsed, Ok(expected));
    }

    #[test]
    fn values_may_have_equal_signs_and_escaped_commas() {
        let expected = Parameters::new()
            .type_attribute(".", "#[derive(Eq, Hash)]")
            .field_attribute(".a.B.c", r#"#[serde(rename = "d")]"#);
        let parsed = Parameters::parse(
            r#"type_attribute=.=#[derive(Eq\, Hash)],field_attribute=.a.B.c=#[serde(rename = "d")]"#,
        );
        assert_eq!(parsed, Ok(expected));
    }

    #[test]
    fn unescaped_comma_error_names_the_remedy() {
        for parameter in [
            "type_attribute=.=#[derive(A, B)]",
            "type_attribute=.=#[derive(A,B,C)]",
            r#"field_attribute=.=#[serde(default, rename = "a")]"#,
            "extern_path=.a.B=::c::D<u8, u8>",
        ] {
            let errors = errors(&format!("client=false,{parameter},bytes=."));
            assert!(errors.contains(r"`\,`"), "{errors}");
        }
        assert!(!errors("mesages=false").contains(r"`\,`"));
    }

    #[test]
    fn unknown_name_error_lists_valid_names() {
        let errors = errors("mesages=false");
        assert!(
            errors.starts_with("unknown parameter `mesages`; the parameters are: messages, client")
        );
        assert!(errors.ends_with("enable_type_names, type_name_domain"));
    }

    #[test]
    fn parameters_of_the_prost_and_tonic_plugins_are_known_or_have_a_hint() {
        // Those of version 0.5 of both plugins.
        let known = "boxed bytes client_attribute client_mod_attribute \
            compile_well_known_types default_package_filename disable_comments enable_type_names \
            enum_attribute extern_path field_attribute flat_output_dir message_attribute \
            retain_enum_prefix server_attribute server_mod_attribute skip_debug type_attribute";
        for name in known.split(' ') {
            assert!(TABLE.iter().any(|entry| entry.name == name), "{name}");
        }

        for (name, hint) in [
            ("btree_map", "`hash_map=PATH`"),
            ("disable_package_emission", "without `package`"),
            ("file_descriptor_set", "`--descriptor_set_out="),
            ("no_client", "`client=false`"),
            ("no_include", "`insert_include`"),
            ("no_server", "`replica=false`"),
            ("no_transport", "`extern_client`"),
        ] {
            for parameter in [name, &format!("{name}=true")] {
                assert!(errors(parameter).contains(hint), "{}", errors(parameter));
            }
        }
    }

    #[test]
    fn all_errors_are_reported_together() {
        assert_eq!(
            errors("client=no,bytes,type_attribute=.,extern_path=a=b,default_package_filename="),
            "parameter `client`: `no` is not valid; expected `true` or `false`\n\
             parameter `bytes`: `` is not valid; expected a proto path, such as `.package.Message`, or `.` for \
             everything\n\
             parameter `type_attribute`: `.` is not valid; expected PATH=ATTR\n\
             parameter `extern_path`: `a=b` is not valid; expected a full proto path, such as `.package.Message`, and \
             a Rust path that starts with `::` or `crate`, or a primitive type such as `()`\n\
             parameter `default_package_filename`: `` is not valid; expected a relative file name"
        );
    }

    #[test]
    fn help_has_one_line_per_parameter() {
        let help = Parameters::help();
        assert_eq!(help.lines().count(), TABLE.len());
        for entry in TABLE {
            assert!(help.contains(&format!("  {}{}", entry.name, entry.kind.shape())));
        }
    }
}
