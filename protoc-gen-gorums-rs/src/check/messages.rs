//! Checks the Rust names that prost generates for messages, enums and their members.

use std::collections::HashSet;

use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
};

use super::{Named, Scope};
use crate::descriptor::{CheckedEnum, Element, Enums, Source, in_oneof, is_map_entry};
use crate::names;
use crate::parameters::Parameters;
use crate::problems::Problems;

/// Reports names that collide or are not valid in Rust. `proto` is the lowered file, and `scope` is
/// the package's module.
pub(super) fn check(
    source: &Source,
    proto: &FileDescriptorProto,
    enums: &Enums<'_>,
    scope: &mut Scope,
    parameters: &Parameters,
    problems: &mut Problems,
) {
    let mut walk = Walk {
        source,
        is_proto2: proto.syntax() == "proto2",
        enums,
        parameters,
        problems,
    };

    let declared = Element::file(proto);
    for message in declared.messages() {
        walk.message(&message, scope);
    }
    for item in declared.enums() {
        walk.enumeration(&item, scope);
    }
}

struct Walk<'a> {
    source: &'a Source,
    is_proto2: bool,
    enums: &'a Enums<'a>,
    parameters: &'a Parameters,
    problems: &'a mut Problems,
}

impl<'a> Walk<'a> {
    /// Calls [`Named::new`] for an element of this file.
    fn named<T>(&mut self, kind: &str, element: &Element<'_, T>, name: &str) -> Option<Named<'a>> {
        let Element {
            path, full_name, ..
        } = element;
        Named::new(self.source, path, full_name, kind, name, self.problems)
    }

    fn message(&mut self, message: &Element<'_, DescriptorProto>, scope: &mut Scope) {
        if self.parameters.is_extern(&message.full_name) {
            return;
        }

        let name = message.proto.name();
        if let Some(named) = self.named("message", message, name) {
            let is_free = scope.item(names::upper_camel(name), &named, self.problems);
            if is_free && has_module(message.proto) {
                scope.companions("module", [names::snake(name)], &named, self.problems);
            }
        }

        let mut inner = Scope::default();
        for nested in message.messages() {
            if !is_map_entry(nested.proto) {
                self.message(&nested, &mut inner);
            }
        }
        for item in message.enums() {
            self.enumeration(&item, &mut inner);
        }

        let mut fields = Scope::default();
        self.fields(message, &mut fields);
        self.oneofs(message, &mut fields, &mut inner);
    }

    /// Registers the struct's fields and their accessors.
    fn fields(&mut self, message: &Element<'_, DescriptorProto>, fields: &mut Scope) {
        let mut functions = Scope::default();
        for field in message.fields() {
            let name = field.proto.name();
            if in_oneof(field.proto) {
                continue;
            }
            let Some(named) = self.named("field", &field, name) else {
                continue;
            };
            let is_free = fields.item(names::snake(name), &named, self.problems);
            if !is_free {
                continue;
            }

            let checked = self.enums.checked(message, field.proto);
            // protoc rejects such a map, but protox does not.
            if checked.is_some_and(|checked| checked.is_map && checked.default != 0) {
                let text =
                    "the first value of a map's enum must be 0; add such a value to the enum";
                named.report(text, self.problems);
            }

            let names = self.functions(field.proto, checked);
            functions.companions("function", names, &named, self.problems);
        }
    }

    /// Registers each oneof's field in `fields`, and its enum in `module`.
    fn oneofs(
        &mut self,
        message: &Element<'_, DescriptorProto>,
        fields: &mut Scope,
        module: &mut Scope,
    ) {
        let mut members = message.fields();
        members.retain(|field| in_oneof(field.proto));

        for (oneof, index) in message.oneofs().iter().zip(0..) {
            let variants: Vec<_> = members
                .iter()
                .filter(|field| field.proto.oneof_index == Some(index))
                .collect();
            if variants.is_empty() {
                continue;
            }

            let name = oneof.proto.name();
            if let Some(named) = self.named("oneof", oneof, name) {
                let is_free = fields.item(names::snake(name), &named, self.problems);
                if is_free {
                    module.item(oneof_type(message.proto, name), &named, self.problems);
                }
            }

            let mut scope = Scope::default();
            for field in variants {
                let name = field.proto.name();
                if let Some(named) = self.named("field", field, name) {
                    scope.item(names::upper_camel(name), &named, self.problems);
                }
            }
        }
    }

    /// Returns the names of the accessors of `field`, except for [`names::checked_getter`], which
    /// avoids all others.
    fn functions(&self, field: &FieldDescriptorProto, checked: Option<CheckedEnum>) -> Vec<String> {
        let name = names::snake(field.name());
        let bare = name.strip_prefix("r#").unwrap_or(&name);
        let is_enum = field.r#type() == Type::Enum;

        let mut functions = Vec::new();
        if checked.is_some_and(|checked| checked.is_map) {
            functions.push(format!("insert_{bare}"));
        } else if is_enum && field.label() == Label::Repeated {
            functions.push(format!("push_{bare}"));
        } else if is_enum {
            functions.push(format!("set_{bare}"));
        }

        let is_scalar = !matches!(field.r#type(), Type::Message | Type::Group);
        let is_optional =
            field.proto3_optional() || (self.is_proto2 && field.label() == Label::Optional);
        if (is_scalar && is_optional) || (is_enum && checked.is_none()) {
            functions.push(name);
        }
        functions
    }

    fn enumeration(&mut self, item: &Element<'_, EnumDescriptorProto>, scope: &mut Scope) {
        if self.parameters.is_extern(&item.full_name) {
            return;
        }

        let name = item.proto.name();
        if let Some(named) = self.named("enum", item, name) {
            scope.item(names::upper_camel(name), &named, self.problems);
        }

        let mut variants = Scope::default();
        let mut numbers = HashSet::new();
        for value in item.values() {
            // prost skips aliases.
            if !numbers.insert(value.proto.number()) {
                continue;
            }
            if let Some(named) = self.named("value", &value, value.proto.name()) {
                let retain_prefix = self.parameters.retain_enum_prefix;
                let variant = names::enum_value(name, value.proto.name(), retain_prefix);
                variants.item(variant, &named, self.problems);
            }
        }
    }
}

/// Returns the name of a oneof's Rust enum.
fn oneof_type(message: &DescriptorProto, oneof: &str) -> String {
    let name = names::upper_camel(oneof);
    let messages = message.nested_type.iter().map(DescriptorProto::name);
    let enums = message.enum_type.iter().map(EnumDescriptorProto::name);
    let is_taken = messages
        .chain(enums)
        .any(|other| names::upper_camel(other) == name);

    if is_taken {
        format!("{name}OneOf")
    } else {
        name
    }
}

/// Returns whether prost generates a module for the message's nested types.
fn has_module(message: &DescriptorProto) -> bool {
    !message.enum_type.is_empty()
        || message.field.iter().any(in_oneof)
        || message
            .nested_type
            .iter()
            .any(|nested| !is_map_entry(nested))
}
