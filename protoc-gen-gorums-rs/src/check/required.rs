//! Checks for cycles of required fields.

use prost_types::field_descriptor_proto::Label;
use prost_types::{FieldDescriptorProto, FileDescriptorProto};

use crate::descriptor::{Element, embedded_message};
use crate::graph::Components;
use crate::model::Package;
use crate::problems::Problems;

/// Reports required fields that form a cycle. Such a message has no finite value, so its `Default`,
/// and therefore all decoding, would overflow the stack.
pub(super) fn check(
    packages: &[Package<'_>],
    lowered: &[FileDescriptorProto],
    problems: &mut Problems,
) {
    let files: Vec<_> = lowered
        .iter()
        .map(|file| Element::file(file).all_messages())
        .collect();
    let components = Components::new(files.iter().flatten().flat_map(|message| {
        let required = message.proto.field.iter().filter_map(required_message);
        required.map(|target| (message.full_name.as_str(), target))
    }));

    let sources = packages.iter().flat_map(|package| &package.files);
    for (source, messages) in sources.zip(&files) {
        for message in messages {
            let name = &message.full_name;
            for field in message.fields() {
                if let Some(required) = required_message(field.proto)
                    && components.is_cyclic(name, required)
                {
                    let text = format!(
                        "required field of type `{required}` makes `{name}` contain itself; make a field in the \
                         cycle optional"
                    );
                    problems.push(source.problem_of(&field, text));
                }
            }
        }
    }
}

fn required_message(field: &FieldDescriptorProto) -> Option<&str> {
    embedded_message(field).filter(|_| field.label() == Label::Required)
}
