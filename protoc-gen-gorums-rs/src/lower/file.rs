//! Lowers one file.

use std::collections::HashSet;

use prost_types::{DescriptorProto, FileDescriptorProto};

use super::features::Features;
use super::{Aliases, field};
use crate::descriptor::{Source, is_map_entry, mirror, qualified};
use crate::problem::Problem;
use crate::problems::Problems;

/// `EDITION_PROTO2`.
pub(crate) const MINIMUM_EDITION: i32 = 998;
/// `EDITION_2026`.
pub(crate) const MAXIMUM_EDITION: i32 = 1002;
const EDITION_2023: i32 = 1000;

/// Converts a file for prost-build, and reports an unsupported syntax or edition.
pub(crate) fn lower(
    source: &Source,
    aliases: &Aliases<'_>,
    problems: &mut Problems,
) -> FileDescriptorProto {
    let mut file = source.proto.clone();
    let features = features(source, problems);

    // An empty package name makes prost-build panic.
    file.package = file.package.filter(|package| !package.is_empty());
    // Other values than these make prost-build panic.
    file.syntax = match file.syntax.as_deref() {
        None | Some("" | "proto2") => Some("proto2".to_owned()),
        _ => Some("proto3".to_owned()),
    };

    for (message, mirror) in file
        .message_type
        .iter_mut()
        .zip(&source.mirror.message_type)
    {
        lower_message(source.package(), message, mirror, features, aliases);
    }
    file
}

/// Returns the file's features, or `None` for proto2 and proto3.
fn features(source: &Source, problems: &mut Problems) -> Option<Features> {
    match source.proto.syntax.as_deref() {
        None | Some("" | "proto2" | "proto3") => None,
        Some("editions") => {
            let edition = source.mirror.edition;
            if !(EDITION_2023..=MAXIMUM_EDITION).contains(&edition) {
                let text =
                    format!("edition {edition} is not supported; use edition 2023, 2024 or 2026");
                problems.push(Problem::in_file(source.name(), text));
            }
            Some(Features::EDITIONS.with(source.mirror.features()))
        }
        Some(syntax) => {
            let text =
                format!("syntax `{syntax}` is not supported; use proto2, proto3 or an edition");
            problems.push(Problem::in_file(source.name(), text));
            None
        }
    }
}

fn lower_message(
    scope: &str,
    message: &mut DescriptorProto,
    mirror: &mirror::MessageType,
    features: Option<Features>,
    aliases: &Aliases<'_>,
) {
    let name = qualified(scope, message.name());
    let features = features.map(|outer| outer.with(mirror.features()));

    let mut map_entries = HashSet::new();
    for (nested, nested_mirror) in message.nested_type.iter_mut().zip(&mirror.nested_type) {
        // The fields of a map entry are always present and length-prefixed, whatever the features.
        if is_map_entry(nested) {
            map_entries.insert(format!(".{name}.{}", nested.name()));
        } else {
            lower_message(&name, nested, nested_mirror, features, aliases);
        }
    }

    for (field, field_mirror) in message.field.iter_mut().zip(&mirror.field) {
        field::normalize_default(field);
        aliases.resolve_default(field);

        let Some(features) = features else { continue };
        let oneof_features = field
            .oneof_index
            .and_then(|index| usize::try_from(index).ok())
            .and_then(|index| mirror.oneof_decl.get(index)?.features());
        let field_features = features.with(oneof_features).with(field_mirror.features());
        let is_map = map_entries.contains(field.type_name());
        field::lower(field, field_features, is_map);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::descriptor::mirror::{FeatureSet, MessageOptions};
    use crate::testing;
    use prost::Message;
    use prost_types::field_descriptor_proto::Type;

    fn message(name: &str, nested: Vec<DescriptorProto>) -> DescriptorProto {
        DescriptorProto {
            nested_type: nested,
            ..testing::message(name, vec![testing::field("x", Type::Int32)])
        }
    }

    /// `message Outer { int32 x = 1; message Inner { int32 x = 1; } }`
    fn nested(syntax: &str, edition: i32) -> Source {
        let proto = FileDescriptorProto {
            syntax: Some(syntax.to_owned()),
            message_type: vec![message("Outer", vec![message("Inner", Vec::new())])],
            ..testing::file("a.proto", "", &[])
        };
        let edition = mirror::File {
            edition,
            ..Default::default()
        };
        Source::decode(&[proto.encode_to_vec(), edition.encode_to_vec()].concat()).unwrap()
    }

    fn lowered(source: &Source) -> (FileDescriptorProto, String) {
        let mut problems = Problems::default();
        let file = lower(source, &Aliases::default(), &mut problems);
        (file, problems.to_string())
    }

    #[test]
    fn nested_messages_inherit_features() {
        let implicit = Some(FeatureSet {
            field_presence: Some(2),
            ..Default::default()
        });
        let mut source = nested("editions", MAXIMUM_EDITION);
        source.mirror.message_type[0].options = Some(MessageOptions { features: implicit });

        let (file, _) = lowered(&source);
        let outer = &file.message_type[0];
        assert!(
            !outer.field[0].proto3_optional() && !outer.nested_type[0].field[0].proto3_optional()
        );
    }

    #[test]
    fn unknown_editions_and_syntaxes_are_reported() {
        assert_eq!(
            lowered(&nested("editions", 1003)).1,
            "a.proto: edition 1003 is not supported; use edition 2023, 2024 or 2026"
        );
        assert!(
            lowered(&nested("proto4", 0))
                .1
                .starts_with("a.proto: syntax `proto4`")
        );
    }
}
