//! Errors for invalid parameters.

use std::fmt;

use thiserror::Error;

const ESCAPE_COMMAS: &str = r"a comma ends a parameter, so write `\,` for a comma in a value, as in `#[derive(A\, B)]`, and quote the argument in a shell";

/// An invalid parameter.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[non_exhaustive]
pub enum ParameterError {
    /// There is no such parameter.
    #[error("unknown parameter `{name}`; {}", remedy(name, valid))]
    Unknown {
        /// The name that was given.
        name: String,
        /// The names of all parameters.
        valid: Vec<&'static str>,
    },
    /// The value is not valid.
    #[error(
        "parameter `{name}`: `{value}` is not valid; expected {expected}{}",
        comma_hint(value)
    )]
    Value {
        /// The parameter.
        name: &'static str,
        /// The invalid value.
        value: String,
        /// A description of the valid values.
        expected: String,
    },
    /// The parameter conflicts with another, or requires another.
    #[error("parameter `{name}`: {text}")]
    Combination {
        /// The parameter.
        name: &'static str,
        /// The cause and its remedy.
        text: String,
    },
}

/// Returns the remedy for an unknown parameter: its replacement if it belongs to protoc-gen-prost
/// or protoc-gen-tonic, or else the list of `valid` names.
fn remedy(name: &str, valid: &[&str]) -> String {
    match name {
        "btree_map" => {
            "remove it, because this plugin's maps are `BTreeMap`s unless `hash_map=PATH` matches; \
             with `messages=false`, pass it only to protoc-gen-prost"
        }
        "file_descriptor_set" => {
            "write the set with protoc's `--descriptor_set_out=FILE --include_imports`, with \
             `buf build -o FILE`, or with `Builder::descriptor_set_out` in a build.rs, and embed it \
             with `include_bytes!`"
        }
        "no_client" => "use `client=false`",
        "no_server" => {
            "tonic's server is generated only with `server`, and `replica=false` also omits the \
             replica's trait and server"
        }
        "no_include" => "remove it, because an `include!` is inserted only with `insert_include`",
        "no_transport" => {
            "remove it, because gorums-runtime always enables tonic's transport; if \
             protoc-gen-tonic already generates your clients, `extern_client` uses those"
        }
        "disable_package_emission" => {
            "the path of a call always has the package, so declare the service in a proto without \
             `package`"
        }
        _ if name.contains([')', ']', '>']) => r"if it continues a value, write the comma before it as `\,`",
        _ => return format!("the parameters are: {}", valid.join(", ")),
    }
    .to_owned()
}

/// Returns the remedy for a `value` that ends inside brackets, or else an empty string.
fn comma_hint(value: &str) -> String {
    let opened = value.matches(['(', '[', '<']).count();
    let closed = value.matches([')', ']', '>']).count();

    if opened > closed {
        format!("; for protoc and buf, {ESCAPE_COMMAS}")
    } else {
        String::new()
    }
}

/// A list of parameter errors, displayed one per line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ParameterErrors {
    errors: Vec<ParameterError>,
}

impl ParameterErrors {
    /// Returns an iterator over the errors.
    pub fn iter(&self) -> std::slice::Iter<'_, ParameterError> {
        self.errors.iter()
    }

    pub(crate) fn push(&mut self, error: ParameterError) {
        self.errors.push(error);
    }

    /// Adds a [`ParameterError::Value`].
    pub(super) fn push_value(
        &mut self,
        name: &'static str,
        value: impl Into<String>,
        expected: &str,
    ) {
        self.push(ParameterError::Value {
            name,
            value: value.into(),
            expected: expected.to_owned(),
        });
    }

    /// Adds a [`ParameterError::Combination`].
    pub(super) fn push_combination(&mut self, name: &'static str, text: &str) {
        self.push(ParameterError::Combination {
            name,
            text: text.to_owned(),
        });
    }

    pub(crate) fn append(&mut self, mut other: Self) {
        self.errors.append(&mut other.errors);
    }

    /// Returns `Ok(value)` if the list is empty.
    pub(crate) fn or<T>(self, value: T) -> Result<T, Self> {
        if self.errors.is_empty() {
            Ok(value)
        } else {
            Err(self)
        }
    }
}

impl<'a> IntoIterator for &'a ParameterErrors {
    type Item = &'a ParameterError;
    type IntoIter = std::slice::Iter<'a, ParameterError>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl fmt::Display for ParameterErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, error) in self.errors.iter().enumerate() {
            if index > 0 {
                f.write_str("\n")?;
            }
            error.fmt(f)?;
        }
        Ok(())
    }
}

impl std::error::Error for ParameterErrors {}
