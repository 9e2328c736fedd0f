//! Traverses the declarations of a file.

use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{
    DescriptorProto, EnumDescriptorProto, EnumValueDescriptorProto, FieldDescriptorProto,
    FileDescriptorProto, MessageOptions, MethodDescriptorProto, OneofDescriptorProto,
    ServiceDescriptorProto,
};

use super::qualified;

// The field numbers in `descriptor.proto` that make up an element's path.
const FILE_MESSAGE: i32 = 4;
const FILE_ENUM: i32 = 5;
const FILE_SERVICE: i32 = 6;
const MESSAGE_FIELD: i32 = 2;
const MESSAGE_NESTED: i32 = 3;
const MESSAGE_ENUM: i32 = 4;
const MESSAGE_ONEOF: i32 = 8;
const ENUM_VALUE: i32 = 2;
const SERVICE_METHOD: i32 = 2;

/// The field number of the value in a map entry.
const MAP_VALUE: i32 = 2;

/// A file or one of its declarations: a message, field, service and so on.
#[derive(Debug)]
pub(crate) struct Element<'a, T> {
    /// The fully qualified name, without a leading dot. For a file, this is the package.
    pub(crate) full_name: String,
    /// The path that identifies the element in `SourceCodeInfo`.
    pub(crate) path: Vec<i32>,
    pub(crate) proto: &'a T,
}

impl<'a, T> Element<'a, T> {
    /// Returns the child elements `protos`, which the descriptor stores in field `number`.
    fn children<U>(
        &self,
        number: i32,
        protos: &'a [U],
        name: fn(&U) -> &str,
    ) -> Vec<Element<'a, U>> {
        let children = protos.iter().zip(0..).map(|(proto, index)| Element {
            full_name: qualified(&self.full_name, name(proto)),
            path: [&self.path[..], &[number, index]].concat(),
            proto,
        });
        children.collect()
    }
}

impl<'a> Element<'a, FileDescriptorProto> {
    pub(crate) fn file(proto: &'a FileDescriptorProto) -> Self {
        Self {
            full_name: proto.package().to_owned(),
            path: Vec::new(),
            proto,
        }
    }

    pub(crate) fn messages(&self) -> Vec<Element<'a, DescriptorProto>> {
        self.children(
            FILE_MESSAGE,
            &self.proto.message_type,
            DescriptorProto::name,
        )
    }

    pub(crate) fn enums(&self) -> Vec<Element<'a, EnumDescriptorProto>> {
        self.children(FILE_ENUM, &self.proto.enum_type, EnumDescriptorProto::name)
    }

    pub(crate) fn services(&self) -> Vec<Element<'a, ServiceDescriptorProto>> {
        self.children(
            FILE_SERVICE,
            &self.proto.service,
            ServiceDescriptorProto::name,
        )
    }

    /// Returns all messages, including nested ones.
    pub(crate) fn all_messages(&self) -> Vec<Element<'a, DescriptorProto>> {
        let mut messages = self.messages();
        let mut next = 0;
        while let Some(children) = messages.get(next).map(|outer| outer.messages()) {
            messages.extend(children);
            next += 1;
        }
        messages
    }

    /// Returns all enums, including nested ones.
    pub(crate) fn all_enums(&self) -> Vec<Element<'a, EnumDescriptorProto>> {
        let mut enums = self.enums();
        enums.extend(self.all_messages().iter().flat_map(|outer| outer.enums()));
        enums
    }
}

impl<'a> Element<'a, DescriptorProto> {
    pub(crate) fn fields(&self) -> Vec<Element<'a, FieldDescriptorProto>> {
        self.children(MESSAGE_FIELD, &self.proto.field, FieldDescriptorProto::name)
    }

    pub(crate) fn messages(&self) -> Vec<Element<'a, DescriptorProto>> {
        self.children(
            MESSAGE_NESTED,
            &self.proto.nested_type,
            DescriptorProto::name,
        )
    }

    pub(crate) fn enums(&self) -> Vec<Element<'a, EnumDescriptorProto>> {
        self.children(
            MESSAGE_ENUM,
            &self.proto.enum_type,
            EnumDescriptorProto::name,
        )
    }

    /// Returns the name that `boxed` and `field_attribute` match. Unlike the full name, it includes
    /// the field's oneof.
    pub(crate) fn field_path(&self, field: &FieldDescriptorProto) -> String {
        let oneof = field
            .oneof_index
            .filter(|_| in_oneof(field))
            .and_then(|index| usize::try_from(index).ok())
            .and_then(|index| self.proto.oneof_decl.get(index));

        match oneof {
            Some(oneof) => format!("{}.{}.{}", self.full_name, oneof.name(), field.name()),
            None => qualified(&self.full_name, field.name()),
        }
    }

    /// Returns the value field in the entries of `field`, or `None` if `field` is not a map.
    pub(crate) fn map_value(
        &self,
        field: &FieldDescriptorProto,
    ) -> Option<&'a FieldDescriptorProto> {
        let (scope, name) = field.type_name().strip_prefix('.')?.rsplit_once('.')?;
        if scope != self.full_name {
            return None;
        }

        let mut nested = self.proto.nested_type.iter();
        let entry = nested.find(|nested| is_map_entry(nested) && nested.name() == name)?;
        entry
            .field
            .iter()
            .find(|member| member.number() == MAP_VALUE)
    }

    pub(crate) fn oneofs(&self) -> Vec<Element<'a, OneofDescriptorProto>> {
        self.children(
            MESSAGE_ONEOF,
            &self.proto.oneof_decl,
            OneofDescriptorProto::name,
        )
    }
}

impl<'a> Element<'a, EnumDescriptorProto> {
    pub(crate) fn values(&self) -> Vec<Element<'a, EnumValueDescriptorProto>> {
        self.children(
            ENUM_VALUE,
            &self.proto.value,
            EnumValueDescriptorProto::name,
        )
    }
}

impl<'a> Element<'a, ServiceDescriptorProto> {
    pub(crate) fn methods(&self) -> Vec<Element<'a, MethodDescriptorProto>> {
        self.children(
            SERVICE_METHOD,
            &self.proto.method,
            MethodDescriptorProto::name,
        )
    }
}

/// Returns whether `message` is a synthetic map entry, which has no Rust type.
pub(crate) fn is_map_entry(message: &DescriptorProto) -> bool {
    let options = message.options.as_ref();
    options.is_some_and(MessageOptions::map_entry)
}

/// Returns the types whose encoding a field of type `target` decodes without loss, `target` first.
pub(crate) fn decodable_types(target: Type) -> Vec<Type> {
    use Type::{Bool, Enum, Int32, Int64, Uint32, Uint64};

    let others: &[Type] = match target {
        Int32 | Uint32 | Enum => &[Int32, Uint32, Enum, Bool],
        Int64 | Uint64 => &[Int64, Uint64, Int32, Uint32, Enum, Bool],
        Type::Sint64 => &[Type::Sint32],
        Type::Fixed32 | Type::Sfixed32 => &[Type::Fixed32, Type::Sfixed32],
        Type::Fixed64 | Type::Sfixed64 => &[Type::Fixed64, Type::Sfixed64],
        Type::Bytes => &[Type::String, Type::Message],
        _ => &[],
    };
    [&[target], others].concat()
}

/// Returns whether `field` is in a real oneof, not the synthetic oneof of a proto3 `optional`
/// field.
pub(crate) fn in_oneof(field: &FieldDescriptorProto) -> bool {
    field.oneof_index.is_some() && !field.proto3_optional()
}

/// Returns the full name of the message or group that a singular field stores inline.
pub(crate) fn embedded_message(field: &FieldDescriptorProto) -> Option<&str> {
    let is_message = matches!(field.r#type(), Type::Message | Type::Group);
    if !is_message || field.label() == Label::Repeated {
        return None;
    }
    Some(field.type_name().trim_start_matches('.'))
}
