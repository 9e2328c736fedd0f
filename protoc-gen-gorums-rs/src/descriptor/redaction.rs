//! Finds the fields that `Debug` must hide.
//!
//! As in protobuf for C++, a field is redacted if it has `debug_redact`, or if one of its custom
//! options holds an enum value that has it, at any depth.

use std::collections::{HashMap, HashSet};
use std::iter;

use prost::encoding::decode_varint;
use prost_types::field_descriptor_proto::Type;
use prost_types::{DescriptorProto, EnumDescriptorProto, FieldDescriptorProto};

use super::{Element, Imports, Source, Sources, Value, mirror, read_fields};

const FIELD_OPTIONS: &str = ".google.protobuf.FieldOptions";

/// A message, and its redacted fields.
pub(crate) struct Redacted<'a> {
    pub(crate) source: &'a Source,
    pub(crate) message: Element<'a, DescriptorProto>,
    pub(crate) fields: Vec<Element<'a, FieldDescriptorProto>>,
}

/// Returns each message that has redacted fields.
pub(crate) fn redacted(sources: &Sources) -> Vec<Redacted<'_>> {
    let schema = Schema::new(sources);
    let imports = Imports::new(sources);

    let mut redacted = Vec::new();
    for source in sources.iter() {
        let visible = imports.visible(source);
        let is_redacted = |field: &mirror::Field| {
            field.built_in_options().debug_redact || schema.redacts(&field.options, &visible)
        };

        for (message, mirror) in messages(source) {
            let fields = message.fields().into_iter().zip(&mirror.field);
            let fields: Vec<_> = fields
                .filter_map(|(field, mirror)| is_redacted(mirror).then_some(field))
                .collect();
            if !fields.is_empty() {
                redacted.push(Redacted {
                    source,
                    message,
                    fields,
                });
            }
        }
    }
    redacted
}

/// The declarations that give encoded options their meaning. Type names have a leading dot.
#[derive(Default)]
struct Schema<'a> {
    /// The fields and extensions of each message.
    fields: HashMap<String, Vec<Declaration<'a>>>,
    /// The numbers of each enum's values with `debug_redact`.
    redacting: HashMap<String, Vec<i32>>,
}

/// A field or an extension, and the name of its file.
struct Declaration<'a> {
    file: &'a str,
    field: &'a FieldDescriptorProto,
}

impl<'a> Schema<'a> {
    fn new(sources: &'a Sources) -> Self {
        let mut schema = Self::default();
        for source in sources.iter() {
            schema.add_enums(source.element().enums(), &source.mirror.enum_type);
            for extension in &source.proto.extension {
                schema.add_field(extension.extendee().to_owned(), extension, source);
            }

            for (message, mirror) in messages(source) {
                schema.add_enums(message.enums(), &mirror.enum_type);
                for extension in &message.proto.extension {
                    schema.add_field(extension.extendee().to_owned(), extension, source);
                }
                for field in &message.proto.field {
                    schema.add_field(format!(".{}", message.full_name), field, source);
                }
            }
        }
        schema
    }

    fn add_field(&mut self, message: String, field: &'a FieldDescriptorProto, source: &'a Source) {
        let file = source.name();
        let fields = self.fields.entry(message).or_default();
        fields.push(Declaration { file, field });
    }

    fn add_enums(
        &mut self,
        enums: Vec<Element<'_, EnumDescriptorProto>>,
        mirrors: &[mirror::EnumType],
    ) {
        for (item, mirror) in enums.iter().zip(mirrors) {
            let values = mirror.value.iter();
            let numbers = values
                .filter(|value| value.options.is_some_and(|options| options.debug_redact))
                .map(|value| value.number);
            let name = format!(".{}", item.full_name);
            self.redacting.insert(name, numbers.collect());
        }
    }

    /// Returns whether a field's encoded `options` hold a value with `debug_redact`. The field's
    /// file can use the options of the `visible` files.
    fn redacts(&self, options: &[u8], visible: &HashSet<&str>) -> bool {
        let mut pending = vec![(FIELD_OPTIONS, options)];
        while let Some((message, encoded)) = pending.pop() {
            for (number, value) in read_fields(encoded).unwrap_or_default() {
                for field in self.declared(message, number, visible) {
                    match (field.r#type(), value) {
                        (Type::Enum, _) if self.has_redacting(field.type_name(), value) => {
                            return true;
                        }
                        (
                            Type::Message | Type::Group,
                            Value::Bytes(inner) | Value::Group(inner),
                        ) => pending.push((field.type_name(), inner)),
                        _ => {}
                    }
                }
            }
        }
        false
    }

    /// Returns the declarations of the field `number` in `message`. Unrelated files may declare
    /// options with the same number, so the `visible` files take precedence.
    fn declared(
        &self,
        message: &str,
        number: u32,
        visible: &HashSet<&str>,
    ) -> Vec<&'a FieldDescriptorProto> {
        let declarations = self.fields.get(message).into_iter().flatten();
        let (near, far): (Vec<_>, Vec<_>) = declarations
            .filter(|declared| declared.field.number() == number.cast_signed())
            .partition(|declared| visible.contains(declared.file));

        let chosen = if near.is_empty() { far } else { near };
        chosen.iter().map(|declared| declared.field).collect()
    }

    /// Returns whether `value`, which may be a packed list, has a redacting number of the enum.
    fn has_redacting(&self, enum_name: &str, value: Value<'_>) -> bool {
        let numbers = match value {
            Value::Varint(number) => vec![number],
            Value::Bytes(mut packed) => iter::from_fn(|| decode_varint(&mut packed).ok()).collect(),
            Value::Group(_) | Value::Fixed => Vec::new(),
        };

        let mut redacting = self.redacting.get(enum_name).into_iter().flatten();
        // A negative number is encoded with 64 bits.
        redacting.any(|number| numbers.contains(&i64::from(*number).cast_unsigned()))
    }
}

/// Returns all messages of `source`, including nested ones, each with its mirror.
fn messages(source: &Source) -> Vec<(Element<'_, DescriptorProto>, &mirror::MessageType)> {
    let outermost = source.element().messages().into_iter();
    let mut messages = Vec::from_iter(outermost.zip(&source.mirror.message_type));

    let mut next = 0;
    while let Some((message, mirror)) = messages.get(next) {
        let nested = message.messages().into_iter().zip(&mirror.nested_type);
        messages.extend(nested);
        next += 1;
    }
    messages
}
