//! References to types that no descriptor declares.

use std::collections::HashMap;

use prost_types::field_descriptor_proto::Type;

use crate::descriptor::{Element, Source, Sources};
use crate::model::Package;
use crate::problems::Problems;

/// Reports fields and methods whose types are missing. protoc never produces these; other
/// descriptors may.
pub(super) fn check(packages: &[Package<'_>], sources: &Sources, problems: &mut Problems) {
    // The kind of each type, keyed by full name with a leading dot.
    let mut kinds = HashMap::new();
    for file in sources.iter().map(Source::element) {
        for message in file.all_messages() {
            kinds.insert(format!(".{}", message.full_name), "message");
        }
        for item in file.all_enums() {
            kinds.insert(format!(".{}", item.full_name), "enum");
        }
    }

    for source in packages.iter().flat_map(|package| &package.files) {
        let file = source.element();
        for field in file.all_messages().iter().flat_map(Element::fields) {
            let kind = match field.proto.r#type() {
                Type::Message | Type::Group => "message",
                Type::Enum => "enum",
                _ => continue,
            };
            let name = field.proto.type_name();
            if kinds.get(name) != Some(&kind) {
                problems.push(source.problem_of(&field, unknown_type(kind, name)));
            }
        }

        for service in file.services() {
            for method in service.methods() {
                let subject = format!("{}.{}", service.proto.name(), method.proto.name());
                for name in [method.proto.input_type(), method.proto.output_type()] {
                    if kinds.get(name) != Some(&"message") {
                        let text = unknown_type("message", name);
                        problems.push(source.problem(&method.path, &subject, text));
                    }
                }
            }
        }
    }
}

fn unknown_type(kind: &str, name: &str) -> String {
    format!(
        "unknown {kind} type `{name}`; include the descriptors of all imports (protoc --include_imports)"
    )
}
