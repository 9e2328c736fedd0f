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
        let messages = file.all_messages().into_iter();
        kinds.extend(messages.map(|message| (format!(".{}", message.full_name), "message")));
        let enums = file.all_enums().into_iter();
        kinds.extend(enums.map(|item| (format!(".{}", item.full_name), "enum")));
    }
    for source in packages.iter().flat_map(|package| &package.files) {
        let mut check = |path: &[i32], subject: &str, kind: &str, name: &str| {
            if kinds.get(name) != Some(&kind) {
                let text = format!(
                    "unknown {kind} type `{name}`; include the descriptors of all imports (protoc --include_imports)"
                );
                problems.push(source.problem(path, subject, text));
            }
        };
        let file = source.element();
        for field in file.all_messages().iter().flat_map(Element::fields) {
            let kind = match field.proto.r#type() {
                Type::Message | Type::Group => "message",
                Type::Enum => "enum",
                _ => continue,
            };
            check(&field.path, &field.full_name, kind, field.proto.type_name());
        }
        for service in file.services() {
            for method in service.methods() {
                let subject = format!("{}.{}", service.proto.name(), method.proto.name());
                for name in [method.proto.input_type(), method.proto.output_type()] {
                    check(&method.path, &subject, "message", name);
                }
            }
        }
    }
}
