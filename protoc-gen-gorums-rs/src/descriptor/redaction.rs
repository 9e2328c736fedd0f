//! Finds the fields that `Debug` must hide.
//!
//! As in protobuf for C++, a field is redacted if it has `debug_redact`, or if one of its custom
//! options holds an enum value that has it, at any depth.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::iter;

use prost::encoding::decode_varint;
use prost_types::field_descriptor_proto::Type;
use prost_types::{DescriptorProto, EnumDescriptorProto, FieldDescriptorProto};

use super::{Element, Imports, Source, Sources, Value, mirror, read_fields};
use crate::graph::reachable;

const FIELD_OPTIONS: &str = ".google.protobuf.FieldOptions";

/// The first number of an extension in `FieldOptions`.
const FIRST_EXTENSION: u32 = 1000;

/// The `retention` of an option that protoc removes from its descriptors.
const RETENTION_SOURCE: i32 = 2;

/// The effect of a field's options on `Debug`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Secrecy {
    Redacted,
    Shown,
    /// The input lacks the declaration of an option or of its type.
    Unknown,
}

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
        let is_redacted = |field| schema.secrecy(field, &visible) == Secrecy::Redacted;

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
pub(crate) struct Schema<'a> {
    /// The fields and extensions of each message.
    fields: HashMap<String, Vec<Declaration<'a>>>,
    /// The numbers of each enum's values with `debug_redact`.
    redacting: HashMap<String, Vec<i32>>,
}

/// A field or an extension, and the name of its file.
struct Declaration<'a> {
    file: &'a str,
    field: &'a FieldDescriptorProto,
    has_source_retention: bool,
}

impl<'a> Schema<'a> {
    pub(crate) fn new(sources: &'a Sources) -> Self {
        let mut schema = Self::default();
        for source in sources.iter() {
            schema.add_enums(source.element().enums(), &source.mirror.enum_type);
            let mut extensions =
                Vec::from_iter(iter::zip(&source.proto.extension, &source.mirror.extension));

            for (message, mirror) in messages(source) {
                schema.add_enums(message.enums(), &mirror.enum_type);
                extensions.extend(iter::zip(&message.proto.extension, &mirror.extension));
                for (field, mirror) in iter::zip(&message.proto.field, &mirror.field) {
                    schema.add_field(format!(".{}", message.full_name), field, mirror, source);
                }
            }

            for (extension, mirror) in extensions {
                schema.add_field(extension.extendee().to_owned(), extension, mirror, source);
            }
        }
        schema
    }

    fn add_field(
        &mut self,
        message: String,
        field: &'a FieldDescriptorProto,
        mirror: &mirror::Field,
        source: &'a Source,
    ) {
        self.fields.entry(message).or_default().push(Declaration {
            file: source.name(),
            field,
            has_source_retention: mirror.built_in_options().retention == RETENTION_SOURCE,
        });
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

    /// Reads the options of `field`, whose file can use the options of the `visible` files.
    pub(crate) fn secrecy(&self, field: &mirror::Field, visible: &HashSet<&str>) -> Secrecy {
        if field.built_in_options().debug_redact {
            return Secrecy::Redacted;
        }

        let mut secrecy = Secrecy::Shown;
        let mut pending = vec![(FIELD_OPTIONS, field.options.as_slice())];
        while let Some((message, encoded)) = pending.pop() {
            for (number, value) in read_fields(encoded).unwrap_or_default() {
                let declared = self.declared(message, number, visible);
                let is_built_in = message == FIELD_OPTIONS && number < FIRST_EXTENSION;
                if !is_built_in && !declared.iter().any(|option| self.knows(option, visible)) {
                    secrecy = Secrecy::Unknown;
                }

                for Declaration { field, .. } in declared {
                    match (field.r#type(), value) {
                        (Type::Enum, _) if self.has_redacting(field.type_name(), value) => {
                            return Secrecy::Redacted;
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
        secrecy
    }

    /// Finds the field options of the `visible` files, and the fields inside them, that have source
    /// retention and can hold a value with `debug_redact`. Returns the file and the name of each.
    pub(crate) fn stripped_secrets(&self, visible: &HashSet<&str>) -> BTreeSet<(&'a str, &'a str)> {
        let options = self.fields_of(FIELD_OPTIONS);
        let mut stripped = BTreeSet::new();
        for option in options.filter(|option| visible.contains(option.file)) {
            let types = self.types_in(option.field);
            let inner = types.into_iter().flat_map(|name| self.fields_of(name));
            let secrets = inner.chain([option]).filter(|declared| {
                declared.has_source_retention && self.can_redact(declared.field)
            });
            stripped.extend(secrets.map(|secret| (secret.file, secret.field.name())));
        }
        stripped
    }

    fn fields_of(&self, message: &str) -> std::slice::Iter<'_, Declaration<'a>> {
        self.fields
            .get(message)
            .map_or(&[][..], Vec::as_slice)
            .iter()
    }

    /// Returns the names of the types that a value of `field` can hold, at any depth.
    fn types_in(&self, field: &'a FieldDescriptorProto) -> HashSet<&'a str> {
        reachable([field.type_name()], |message| {
            self.fields_of(message).map(|inner| inner.field.type_name())
        })
    }

    /// Returns whether `field` can hold an enum value with `debug_redact`.
    fn can_redact(&self, field: &'a FieldDescriptorProto) -> bool {
        let types = self.types_in(field);
        let mut enums = types
            .into_iter()
            .filter_map(|name| self.redacting.get(name));
        enums.any(|numbers| !numbers.is_empty())
    }

    /// Returns whether `declared` explains a value: it is no extension of an unrelated file, and the
    /// input has its enum.
    fn knows(&self, declared: &Declaration<'_>, visible: &HashSet<&str>) -> bool {
        let field = declared.field;
        let is_unrelated = field.extendee.is_some() && !visible.contains(declared.file);
        let lacks_enum =
            field.r#type() == Type::Enum && !self.redacting.contains_key(field.type_name());
        !is_unrelated && !lacks_enum
    }

    /// Returns the declarations of the field `number` in `message`. Unrelated files may declare
    /// options with the same number, so the `visible` files take precedence.
    fn declared(
        &self,
        message: &str,
        number: u32,
        visible: &HashSet<&str>,
    ) -> Vec<&Declaration<'a>> {
        let (near, far): (Vec<_>, Vec<_>) = self
            .fields_of(message)
            .filter(|declared| declared.field.number() == number.cast_signed())
            .partition(|declared| visible.contains(declared.file));

        if near.is_empty() { far } else { near }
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
pub(crate) fn messages(
    source: &Source,
) -> Vec<(Element<'_, DescriptorProto>, &mirror::MessageType)> {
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
