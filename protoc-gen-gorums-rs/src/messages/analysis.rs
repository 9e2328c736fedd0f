//! Decides which fields are boxed, and which messages derive `Copy`, `Eq` and `Hash`.
//!
//! The rules are prost-build's, but its implementation takes exponential time, overlooks recursive
//! groups and boxed oneof fields, and cannot be told the traits of an extern type.

use std::collections::{BTreeSet, HashMap};

use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorProto};

use crate::descriptor::{Element, embedded_message, in_oneof, qualified};
use crate::graph::Components;
use crate::names::type_path;
use crate::parameters::{Parameters, Traits, any_matches};

#[derive(Debug, Default)]
pub(super) struct Analysis {
    /// The paths of the boxed fields, for `prost_build::Config::boxed`.
    pub(super) boxed: Vec<String>,
    /// The path of a field or oneof, and a message in it that may lack its expected traits.
    pub(super) disputed: Vec<(String, Disputed)>,
    /// The traits of each field's Rust type, keyed by the field's full name.
    pub(super) fields: HashMap<String, Traits>,
}

/// A message that may lack its expected traits.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Disputed {
    /// The full name of an extern message.
    Extern(String),
    /// The Rust path of a message in another package, relative to this package. It stands for its
    /// extern messages, whose paths may not resolve here.
    Imported(String),
}

pub(super) fn analyze<'a>(
    files: impl Iterator<Item = &'a FileDescriptorProto>,
    parameters: &Parameters,
) -> Analysis {
    let mut messages = Vec::new();
    let mut packages = HashMap::new();
    for file in files {
        for message in Element::file(file).all_messages() {
            packages.insert(message.full_name.clone(), file.package());
            messages.push(message);
        }
    }

    let mut analyzer = Analyzer {
        parameters,
        packages,
        with_groups: components(&messages, &[Type::Message, Type::Group]),
        without_groups: components(&messages, &[Type::Message]),
        traits: HashMap::new(),
        disputed: HashMap::new(),
        analysis: Analysis::default(),
    };

    // The traits of a message depend on those of the messages in it.
    let mut leaves_first: Vec<_> = messages.iter().collect();
    leaves_first.sort_by_cached_key(|message| analyzer.without_groups.rank(&message.full_name));
    for message in leaves_first {
        analyzer.visit_message(message);
    }

    analyzer.analysis
}

/// The state of [`analyze`]. The maps are keyed by the full names of messages.
struct Analyzer<'a> {
    parameters: &'a Parameters,
    packages: HashMap<String, &'a str>,
    /// The cycles of singular message and group fields.
    with_groups: Components<'a>,
    /// The cycles of singular message fields.
    without_groups: Components<'a>,
    /// The traits of each visited message.
    traits: HashMap<&'a str, Traits>,
    /// The disputed messages that each visited message is or contains. No set is empty.
    disputed: HashMap<&'a str, BTreeSet<Disputed>>,
    analysis: Analysis,
}

impl<'a> Analyzer<'a> {
    fn visit_message(&mut self, message: &'a Element<'_, DescriptorProto>) {
        let name = message.full_name.as_str();

        let mut derived = Traits::ALL;
        let mut contained = BTreeSet::new();
        for field in &message.proto.field {
            let traits = self.visit_field(message, field);
            derived = derived.intersection(traits);
            self.analysis
                .fields
                .insert(qualified(name, field.name()), traits);

            for disputed in self.disputed_in(name, field) {
                contained.insert(disputed.clone());
                self.analysis
                    .disputed
                    .push((struct_field_path(message, field), disputed));
            }
        }

        let (traits, is_disputed) = match self.parameters.declared_traits(name) {
            Some(declared) => declared,
            None => (derived, !contained.is_empty()),
        };
        self.traits.insert(name, traits);

        if is_disputed {
            let disputed = if self.parameters.is_extern(name) {
                BTreeSet::from([Disputed::Extern(name.to_owned())])
            } else {
                contained
            };
            self.disputed.insert(name, disputed);
        }
    }

    /// Records whether `field` is boxed, and returns the traits of its Rust type.
    fn visit_field(
        &mut self,
        message: &Element<'_, DescriptorProto>,
        field: &FieldDescriptorProto,
    ) -> Traits {
        let Some(inner) = embedded_message(field) else {
            let mut traits = scalar_traits(field.r#type());
            if field.label() == Label::Repeated {
                traits.copy = false;
            }
            return traits;
        };

        // A cycle through a group is broken by boxing only the group.
        let is_group = field.r#type() == Type::Group;
        let cycles = if is_group {
            &self.with_groups
        } else {
            &self.without_groups
        };
        let is_recursive = cycles.is_cyclic(&message.full_name, inner);

        let mut traits = if is_group || is_recursive {
            Traits::NONE
        } else {
            self.traits.get(inner).copied().unwrap_or(Traits::NONE)
        };

        let path = message.field_path(field);
        if is_recursive || any_matches(&self.parameters.boxed, &path) {
            self.analysis.boxed.push(format!(".{path}"));
            traits.copy = false;
        }

        traits
    }

    /// Returns the disputed messages in a `field` of the message `outer`.
    fn disputed_in(&self, outer: &str, field: &FieldDescriptorProto) -> BTreeSet<Disputed> {
        let Some(inner) = embedded_message(field) else {
            return BTreeSet::new();
        };
        let Some(disputed) = self.disputed.get(inner) else {
            return BTreeSet::new();
        };

        let package = self.packages[outer];
        if self.packages[inner] == package || self.parameters.is_extern(inner) {
            disputed.clone()
        } else {
            BTreeSet::from([Disputed::Imported(type_path(package, inner))])
        }
    }
}

/// Returns the proto path of the struct field that holds `field`, with a leading dot.
fn struct_field_path(
    message: &Element<'_, DescriptorProto>,
    field: &FieldDescriptorProto,
) -> String {
    let path = message.field_path(field);
    match path.rsplit_once('.') {
        // A oneof is one field of the message. Its path also covers its variants.
        Some((oneof, _)) if in_oneof(field) => format!(".{oneof}"),
        _ => format!(".{path}"),
    }
}

/// Finds the cycles formed by singular fields of these `types`.
fn components<'a>(messages: &'a [Element<'_, DescriptorProto>], types: &[Type]) -> Components<'a> {
    Components::new(messages.iter().flat_map(|message| {
        message
            .proto
            .field
            .iter()
            .filter(|field| types.contains(&field.r#type()))
            .filter_map(embedded_message)
            .map(|inner| (message.full_name.as_str(), inner))
    }))
}

fn scalar_traits(scalar: Type) -> Traits {
    match scalar {
        Type::Message | Type::Group => Traits::NONE,
        _ => Traits {
            copy: !matches!(scalar, Type::String | Type::Bytes),
            eq: !matches!(scalar, Type::Float | Type::Double),
        },
    }
}
