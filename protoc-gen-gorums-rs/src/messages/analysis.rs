//! Decides which fields are boxed, and which messages derive `Copy`, `Eq` and `Hash`.
//!
//! The rules are prost-build's, but its implementation takes exponential time, overlooks recursive
//! groups and boxed oneof fields, and cannot be told the traits of an extern type.

use std::collections::{BTreeSet, HashMap};

use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{DescriptorProto, FileDescriptorProto};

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
    let (mut messages, mut packages) = (Vec::new(), HashMap::new());
    for file in files {
        for message in Element::file(file).all_messages() {
            packages.insert(message.full_name.clone(), file.package());
            messages.push(message);
        }
    }
    // A cycle through a group is broken by boxing only the group.
    let with_groups = components(&messages, &[Type::Message, Type::Group]);
    let without_groups = components(&messages, &[Type::Message]);
    let mut leaves_first: Vec<_> = messages.iter().collect();
    leaves_first.sort_by_cached_key(|message| without_groups.rank(&message.full_name));

    let mut analysis = Analysis::default();
    let mut known = HashMap::new();
    // The disputed messages that each message is or contains.
    let mut disputed = HashMap::<&str, BTreeSet<Disputed>>::new();
    for message in leaves_first {
        let name = message.full_name.as_str();
        let (mut derived, mut contained) = (Traits::ALL, BTreeSet::new());
        for field in &message.proto.field {
            let mut traits = scalar_traits(field.r#type());
            traits.copy &= field.label() != Label::Repeated;
            if let Some(inner) = embedded_message(field) {
                let is_group = field.r#type() == Type::Group;
                let graph = if is_group {
                    &with_groups
                } else {
                    &without_groups
                };
                let is_recursive = graph.is_cyclic(name, inner);
                if !is_group && !is_recursive {
                    traits = known.get(inner).copied().unwrap_or(Traits::NONE);
                }
                let path = message.field_path(field);
                let mut leaves = disputed.get(inner).cloned().unwrap_or_default();
                if !leaves.is_empty()
                    && packages[inner] != packages[name]
                    && !parameters.is_extern(inner)
                {
                    leaves = [Disputed::Imported(type_path(packages[name], inner))].into();
                }
                for leaf in leaves {
                    contained.insert(leaf.clone());
                    // A oneof is one field of the message. Its path also covers its variants.
                    let oneof = path.rsplit_once('.').filter(|_| in_oneof(field));
                    let path = oneof.map_or(&*path, |(oneof, _)| oneof);
                    analysis.disputed.push((format!(".{path}"), leaf));
                }
                if is_recursive || any_matches(&parameters.boxed, &path) {
                    analysis.boxed.push(format!(".{path}"));
                    traits.copy = false;
                }
            }
            derived = derived.intersection(traits);
            analysis
                .fields
                .insert(qualified(name, field.name()), traits);
        }
        let (traits, is_disputed) =
            (parameters.declared_traits(name)).unwrap_or((derived, !contained.is_empty()));
        known.insert(name, traits);
        if is_disputed {
            let own = parameters
                .is_extern(name)
                .then(|| [Disputed::Extern(name.to_owned())].into());
            disputed.insert(name, own.unwrap_or(contained));
        }
    }
    analysis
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
