//! Finds the enum fields for which prost's getter would hide an unknown number.

use std::collections::HashMap;

use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{
    DescriptorProto, EnumDescriptorProto, EnumValueDescriptorProto, FieldDescriptorProto,
    FileDescriptorProto,
};

use super::{Element, in_oneof, is_map_entry};

/// The endings of the names of values that have no meaning, and so may stand for an unknown number.
const PLACEHOLDER_SUFFIXES: [&str; 3] = ["UNSPECIFIED", "UNKNOWN", "INVALID"];

/// The enums of the input, by full name with a leading dot.
pub(crate) struct Enums<'a>(HashMap<String, &'a EnumDescriptorProto>);

/// An enum field whose getter returns a `Result`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CheckedEnum {
    /// The number of the default value.
    pub(crate) default: i32,
    pub(crate) is_map: bool,
}

impl<'a> Enums<'a> {
    pub(crate) fn new(files: impl IntoIterator<Item = &'a FileDescriptorProto>) -> Self {
        let enums = files
            .into_iter()
            .flat_map(|file| Element::file(file).all_enums())
            .map(|item| (format!(".{}", item.full_name), item.proto));
        Self(enums.collect())
    }

    /// Describes a `field` of `message`, or returns `None` if prost's accessors suit it.
    pub(crate) fn checked(
        &self,
        message: &Element<'_, DescriptorProto>,
        field: &FieldDescriptorProto,
    ) -> Option<CheckedEnum> {
        if in_oneof(field) || is_map_entry(message.proto) {
            return None;
        }

        let map_value = message.map_value(field);
        let default = self.default_value(map_value.unwrap_or(field))?;
        if field.label() != Label::Repeated && is_placeholder(default.name()) {
            return None;
        }

        Some(CheckedEnum {
            default: default.number(),
            is_map: map_value.is_some(),
        })
    }

    /// Returns the default value of `field`, or `None` if it is not an enum.
    fn default_value(&self, field: &FieldDescriptorProto) -> Option<&'a EnumValueDescriptorProto> {
        if field.r#type() != Type::Enum {
            return None;
        }

        let values = &self.0.get(field.type_name())?.value;
        match &field.default_value {
            Some(name) => values.iter().find(|value| value.name() == name),
            None => values.first(),
        }
    }
}

fn is_placeholder(value_name: &str) -> bool {
    let name = value_name.to_ascii_uppercase();
    PLACEHOLDER_SUFFIXES
        .iter()
        .any(|suffix| name.ends_with(suffix))
}
