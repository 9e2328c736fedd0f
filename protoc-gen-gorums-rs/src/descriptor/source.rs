//! One `.proto` file.

use prost::{DecodeError, Message};
use prost_types::FileDescriptorProto;

use super::{Element, comments, mirror};
use crate::problem::Problem;

/// One `.proto` file, from its descriptor.
#[derive(Clone, Debug)]
pub(crate) struct Source {
    /// The fields that `prost_types` decodes.
    pub(crate) proto: FileDescriptorProto,
    /// The fields that `prost_types` drops.
    pub(crate) mirror: mirror::File,
}

impl Source {
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        Ok(Self {
            proto: Message::decode(bytes)
                .or_else(|_| Message::decode(&*comments::in_utf8(bytes)?))?,
            mirror: Message::decode(bytes)?,
        })
    }

    pub(crate) fn name(&self) -> &str {
        self.proto.name()
    }

    pub(crate) fn package(&self) -> &str {
        self.proto.package()
    }

    /// Returns the root of the file's element tree.
    pub(crate) fn element(&self) -> Element<'_, FileDescriptorProto> {
        Element::file(&self.proto)
    }

    /// Returns the names of the direct imports, including those of `import option`.
    pub(crate) fn imports(&self) -> impl Iterator<Item = &str> {
        let names = self.proto.dependency.iter();
        names
            .chain(&self.mirror.option_dependency)
            .map(String::as_str)
    }

    /// Creates a problem located at `element`.
    pub(crate) fn problem_of<T>(
        &self,
        element: &Element<'_, T>,
        text: impl Into<String>,
    ) -> Problem {
        self.problem(&element.path, &element.full_name, text)
    }

    /// Creates a problem at a source location path.
    pub(crate) fn problem(&self, path: &[i32], subject: &str, text: impl Into<String>) -> Problem {
        Problem::in_file(self.name(), text)
            .at(self.line(path))
            .about(subject)
    }

    /// Returns the line number of a source location path.
    pub(crate) fn line(&self, path: &[i32]) -> Option<u32> {
        let info = self.proto.source_code_info.as_ref()?;
        let location = info
            .location
            .iter()
            .find(|location| location.path == path)?;

        // Spans count lines from zero.
        let line = u32::try_from(*location.span.first()?).ok()?;
        Some(line + 1)
    }
}

/// Joins `scope` and `name` with a dot. The scope is empty in a file without a package.
pub(crate) fn qualified(scope: &str, name: &str) -> String {
    if scope.is_empty() {
        name.to_owned()
    } else {
        format!("{scope}.{name}")
    }
}
