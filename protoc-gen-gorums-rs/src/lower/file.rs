//! Lowers one file.

use std::collections::HashSet;

use prost_types::{DescriptorProto, EnumDescriptorProto, FileDescriptorProto};

use super::features::Features;
use super::field;
use crate::descriptor::{Element, Source, is_map_entry, mirror};
use crate::problem::Problem;
use crate::problems::Problems;

/// `EDITION_PROTO2`.
pub(crate) const MINIMUM_EDITION: i32 = 998;
/// `EDITION_2024`.
pub(crate) const MAXIMUM_EDITION: i32 = 1001;
const EDITION_2023: i32 = 1000;

/// Converts the file for prost-build, and reports what has no counterpart there. Such elements become something
/// similar, because types need names even if their code is not generated.
pub(crate) fn lower(source: &Source, problems: &mut Problems) -> FileDescriptorProto {
    let mut file = source.proto.clone();
    let features = features(source, problems);
    // An empty package name makes prost-build panic.
    file.package = file.package.filter(|package| !package.is_empty());
    // Other values than these make prost-build panic.
    file.syntax = match file.syntax.as_deref() {
        None | Some("" | "proto2") => Some("proto2".to_owned()),
        _ => Some("proto3".to_owned()),
    };

    let mut lowering = Lowering { source, problems };
    let declared = source.element();
    let messages = file.message_type.iter_mut().zip(declared.messages());
    for ((message, declared), mirror) in messages.zip(&source.mirror.message_type) {
        lowering.message(message, &declared, mirror, features);
    }
    for (item, mirror) in declared.enums().iter().zip(&source.mirror.enum_type) {
        lowering.enumeration(item, mirror, features);
    }
    file
}

/// Returns the file's features, or `None` for proto2 and proto3.
fn features(source: &Source, problems: &mut Problems) -> Option<Features> {
    let mut report = |what| problems.push(Problem::in_file(source.name(), what));
    match source.proto.syntax.as_deref() {
        None | Some("" | "proto2" | "proto3") => None,
        Some("editions") => {
            let edition = source.mirror.edition;
            if !(EDITION_2023..=MAXIMUM_EDITION).contains(&edition) {
                report(format!(
                    "edition {edition} is not supported; use edition 2023 or 2024"
                ));
            }
            Some(Features::EDITIONS.with(source.mirror.features()))
        }
        Some(syntax) => {
            report(format!(
                "syntax `{syntax}` is not supported; use proto2, proto3 or an edition"
            ));
            None
        }
    }
}

struct Lowering<'a> {
    source: &'a Source,
    problems: &'a mut Problems,
}

impl Lowering<'_> {
    fn message(
        &mut self,
        message: &mut DescriptorProto,
        declared: &Element<'_, DescriptorProto>,
        mirror: &mirror::MessageType,
        features: Option<Features>,
    ) {
        let features = features.map(|outer| outer.with(mirror.features()));
        let entries = declared.messages().into_iter();
        let entries = entries.filter(|nested| is_map_entry(nested.proto));
        let entries: HashSet<_> = entries
            .map(|entry| format!(".{}", entry.full_name))
            .collect();
        let fields = message.field.iter_mut().zip(declared.fields());
        for ((field, declared), own) in fields.zip(&mirror.field) {
            field::normalize_default(field);
            let Some(features) = features else { continue };
            let oneof = field
                .oneof_index
                .and_then(|index| usize::try_from(index).ok());
            let oneof = oneof.and_then(|index| mirror.oneof_decl.get(index)?.features());
            let features = features.with(oneof).with(own.features());
            let is_map = entries.contains(field.type_name());
            for what in field::lower(field, features, is_map) {
                self.problems.push(self.source.problem_of(&declared, what));
            }
        }
        let nested = message.nested_type.iter_mut().zip(declared.messages());
        for ((nested, declared), mirror) in nested.zip(&mirror.nested_type) {
            // The fields of a map's entry are always present and always length-prefixed.
            if !is_map_entry(nested) {
                self.message(nested, &declared, mirror, features);
            }
        }
        for (item, mirror) in declared.enums().iter().zip(&mirror.enum_type) {
            self.enumeration(item, mirror, features);
        }
    }

    fn enumeration(
        &mut self,
        item: &Element<'_, EnumDescriptorProto>,
        mirror: &mirror::EnumType,
        features: Option<Features>,
    ) {
        if features.is_some_and(|outer| outer.with(mirror.features()).closed_enum) {
            let what = "closed enums are not supported in editions; \
                        remove `features.enum_type = CLOSED`, or declare the enum in a proto2 file";
            self.problems.push(self.source.problem_of(item, what));
        }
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
        let file = lower(source, &mut problems);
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
            lowered(&nested("editions", 1002)).1,
            "a.proto: edition 1002 is not supported; use edition 2023 or 2024"
        );
        assert!(
            lowered(&nested("proto4", 0))
                .1
                .starts_with("a.proto: syntax `proto4`")
        );
    }
}
