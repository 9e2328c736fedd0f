//! One `.proto` file.

use std::collections::VecDeque;

use prost::{DecodeError, Message};
use prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorProto};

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

/// A message, and its fields with `debug_redact`.
pub(crate) struct Redacted<'a> {
    pub(crate) message: Element<'a, DescriptorProto>,
    pub(crate) fields: Vec<Element<'a, FieldDescriptorProto>>,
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

    /// Returns each message that has fields with `debug_redact`, and those fields.
    pub(crate) fn redacted(&self) -> Vec<Redacted<'_>> {
        let outermost = self.element().messages().into_iter();
        let mut pending = VecDeque::from_iter(outermost.zip(&self.mirror.message_type));

        let mut redacted = Vec::new();
        while let Some((message, mirror)) = pending.pop_front() {
            pending.extend(message.messages().into_iter().zip(&mirror.nested_type));

            let fields = message.fields().into_iter().zip(&mirror.field);
            let fields: Vec<_> = fields
                .filter(|(_, mirror)| {
                    let options = mirror.options.as_ref();
                    options.is_some_and(|options| options.debug_redact)
                })
                .map(|(field, _)| field)
                .collect();
            if !fields.is_empty() {
                redacted.push(Redacted { message, fields });
            }
        }
        redacted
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
