//! The kinds of parameters.

use super::Parameters;

pub(super) const RUST_PATH: &str = "a Rust path that starts with `::` or `crate`";
pub(super) const PROTO_PATH: &str =
    "a proto path, such as `.package.Message`, or `.` for everything";

/// The kind of a parameter's value, and its setter.
#[derive(Debug)]
pub(super) enum Kind {
    Flag(fn(Parameters, bool) -> Parameters),
    Name(fn(Parameters, &str) -> Parameters),
    /// A path in Rust.
    RustPath(fn(Parameters, &str) -> Parameters),
    /// A file that is read.
    File(fn(Parameters, &str) -> Parameters),
    /// A path in protos.
    Path(fn(Parameters, &str) -> Parameters),
    /// A proto path and a value. The string is the value's placeholder in `--help`.
    Pair(&'static str, fn(Parameters, &str, &str) -> Parameters),
}

impl Kind {
    /// Returns the value's syntax for `--help`.
    pub(super) fn shape(&self) -> String {
        match self {
            Self::Flag(_) => "[=true|false]".to_owned(),
            Self::Name(_) => "=NAME".to_owned(),
            Self::RustPath(_) => "=RUST".to_owned(),
            Self::File(_) => "=FILE".to_owned(),
            Self::Path(_) => "=PATH".to_owned(),
            Self::Pair(placeholder, _) => format!("=PATH={placeholder}"),
        }
    }

    /// Describes the valid values for an error message.
    pub(super) fn expected(&self) -> String {
        match self {
            Self::Flag(_) => "`true` or `false`".to_owned(),
            Self::Name(_) => "a name".to_owned(),
            Self::RustPath(_) => RUST_PATH.to_owned(),
            Self::File(_) => "the path of a file".to_owned(),
            Self::Path(_) => PROTO_PATH.to_owned(),
            Self::Pair(placeholder, _) => format!("PATH={placeholder}"),
        }
    }

    /// Applies `value`. Returns `None` if it has the wrong syntax.
    pub(super) fn set(&self, parameters: Parameters, value: Option<&str>) -> Option<Parameters> {
        Some(match self {
            Self::Flag(set) => match value {
                None | Some("true") => set(parameters, true),
                Some("false") => set(parameters, false),
                Some(_) => return None,
            },
            Self::Name(set) | Self::RustPath(set) | Self::File(set) | Self::Path(set) => {
                set(parameters, value?)
            }
            Self::Pair(_, set) => {
                let (path, value) = value?.split_once('=')?;
                set(parameters, path, value)
            }
        })
    }
}
