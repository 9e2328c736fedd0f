//! Completes the source information of a file.
//!
//! prost-build reads comments from it, and panics if it is incomplete.

use std::collections::HashMap;

use prost_types::source_code_info::Location;
use prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, SourceCodeInfo,
};

use super::{Deprecated, Docs, markdown};
use crate::descriptor::{Element, in_oneof};
use crate::parameters::any_matches;

/// Adds a source location for every element. Comments are moved to `docs` and replaced with
/// placeholders.
pub(crate) fn complete(
    file: &mut FileDescriptorProto,
    disabled: &[String],
    deprecated: &Deprecated,
    docs: &mut Docs,
) {
    let info = file.source_code_info.take().unwrap_or_default();
    let known = info
        .location
        .into_iter()
        .map(|location| (location.path.clone(), location))
        .collect();
    let mut completion = Completion {
        known,
        disabled,
        deprecated,
        docs,
        done: Vec::new(),
    };

    let declared = Element::file(file);
    for message in declared.all_messages() {
        completion.message(&message);
    }
    for item in declared.all_enums() {
        completion.enumeration(&item);
    }
    for service in declared.services() {
        completion.document(&service, Vec::new());
        for method in service.methods() {
            completion.document(&method, Vec::new());
        }
    }

    file.source_code_info = Some(SourceCodeInfo {
        location: completion.done,
    });
}

const DEPRECATED: &str = "#[deprecated]";

struct Completion<'a> {
    known: HashMap<Vec<i32>, Location>,
    disabled: &'a [String],
    deprecated: &'a Deprecated,
    docs: &'a mut Docs,
    done: Vec<Location>,
}

impl Completion<'_> {
    fn take_comment<T>(&mut self, element: &Element<'_, T>) -> Vec<String> {
        let Some(location) = self.known.remove(&element.path) else {
            return Vec::new();
        };
        if any_matches(self.disabled, &element.full_name) {
            return Vec::new();
        }

        let comments = [location.leading_comments, location.trailing_comments];
        let mut lines = Vec::new();
        for comment in comments.into_iter().flatten() {
            let comment = markdown::clean(&comment);
            if !lines.is_empty() && !comment.is_empty() {
                lines.push(String::new());
            }
            lines.extend(comment);
        }
        lines
    }

    /// Records an element's comment and `attributes`.
    fn document<T>(&mut self, element: &Element<'_, T>, attributes: Vec<&'static str>) {
        let lines = self.take_comment(element);
        let placeholder = if lines.is_empty() && attributes.is_empty() {
            None
        } else {
            Some(self.docs.add(lines, attributes))
        };

        let location = Location {
            path: element.path.clone(),
            leading_comments: placeholder,
            ..Default::default()
        };
        self.done.push(location);
    }

    /// Returns the deprecation attributes for a message or oneof with these fields. `name` is the
    /// full name of the message, or empty for a oneof.
    fn attributes<'m>(
        &self,
        message: &DescriptorProto,
        name: &str,
        fields: impl IntoIterator<Item = &'m FieldDescriptorProto>,
    ) -> Vec<&'static str> {
        if self.deprecated.contains(&format!(".{name}")) {
            vec![DEPRECATED]
        } else if self.deprecated.has_field(message, fields) {
            vec!["#[allow(deprecated)]"]
        } else {
            Vec::new()
        }
    }

    fn message(&mut self, message: &Element<'_, DescriptorProto>) {
        let name = &message.full_name;
        let fields = &message.proto.field;
        let mut attributes = self.attributes(message.proto, name, fields);
        if fields.iter().any(|field| field.name() == "len") {
            // prost may derive an accessor named `len`.
            attributes.push("#[allow(clippy::len_without_is_empty)]");
        }

        for field in message.fields() {
            self.document(&field, Vec::new());
        }

        for (oneof, index) in message.oneofs().iter().zip(0..) {
            let variants = fields
                .iter()
                .filter(|field| in_oneof(field) && field.oneof_index == Some(index));
            let oneof_attributes = self.attributes(message.proto, "", variants);
            self.document(oneof, oneof_attributes);
        }

        self.document(message, attributes);
    }

    fn enumeration(&mut self, item: &Element<'_, EnumDescriptorProto>) {
        let mut attributes = Vec::new();
        if self.deprecated.contains(&format!(".{}", item.full_name)) {
            attributes.push(DEPRECATED);
        }

        for value in item.values() {
            self.document(&value, Vec::new());
        }
        self.document(item, attributes);
    }
}

#[cfg(test)]
mod tests {
    use prost_types::field_descriptor_proto::Type;

    use super::*;
    use crate::testing;

    fn file(locations: &[(&[i32], &str)]) -> FileDescriptorProto {
        let field = FieldDescriptorProto {
            number: Some(7),
            ..testing::field("x", Type::Int32)
        };
        let location = locations.iter().map(|(path, comment)| Location {
            path: path.to_vec(),
            leading_comments: Some((*comment).to_owned()),
            ..Default::default()
        });
        FileDescriptorProto {
            message_type: vec![testing::message("M", vec![field])],
            source_code_info: Some(SourceCodeInfo {
                location: location.collect(),
            }),
            ..testing::file("a.proto", "a", &[])
        }
    }

    fn comments(mut file: FileDescriptorProto, disabled: &[String]) -> Vec<String> {
        let mut docs = Docs::default();
        let none = Deprecated::default();
        complete(&mut file, disabled, &none, &mut docs);
        let info = file.source_code_info.unwrap();
        info.location
            .into_iter()
            .filter_map(|location| location.leading_comments)
            .map(|placeholder| docs.lines(&placeholder).unwrap().join("\n"))
            .collect()
    }

    #[test]
    fn disabled_comments_are_dropped() {
        let file = file(&[(&[4, 0], " The m.\n"), (&[4, 0, 2, 0], " The x.\n")]);
        assert_eq!(comments(file, &[".a.M.x".to_owned()]), ["The m."]);
    }

    #[test]
    fn every_element_has_one_location_even_without_source_information() {
        let mut file = file(&[]);
        file.source_code_info = None;
        complete(&mut file, &[], &Deprecated::default(), &mut Docs::default());
        let paths: Vec<_> = file
            .source_code_info
            .unwrap()
            .location
            .into_iter()
            .map(|location| location.path)
            .collect();
        assert_eq!(paths, [vec![4, 0, 2, 0], vec![4, 0]]);
    }
}
