//! Decides which fields are boxed, and which messages derive `Copy`, `Eq` and `Hash`.
//!
//! The rules are prost-build's, but its implementation takes exponential time, overlooks recursive
//! groups and boxed oneof fields, and cannot be told the traits of an extern type.

use std::collections::{BTreeSet, HashMap};

use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{DescriptorProto, FileDescriptorProto};

use crate::descriptor::{Element, embedded_message, in_oneof, qualified};
use crate::graph::Components;
use crate::parameters::{Parameters, Traits, any_matches};

#[derive(Debug, Default)]
pub(super) struct Analysis {
    /// The paths of the boxed fields, for `prost_build::Config::boxed`.
    pub(super) boxed: Vec<String>,
    /// The path of a field or oneof, and the full name of an extern message in it that may lack its
    /// declared traits.
    pub(super) disputed: Vec<(String, String)>,
    /// The traits of each field's Rust type, keyed by the field's full name.
    pub(super) fields: HashMap<String, Traits>,
}

pub(super) fn analyze<'a>(
    files: impl Iterator<Item = &'a FileDescriptorProto>,
    parameters: &Parameters,
) -> Analysis {
    let messages: Vec<_> = files
        .flat_map(|file| Element::file(file).all_messages())
        .collect();
    // A cycle through a group is broken by boxing only the group.
    let with_groups = components(&messages, &[Type::Message, Type::Group]);
    let without_groups = components(&messages, &[Type::Message]);
    let mut leaves_first: Vec<_> = messages.iter().collect();
    leaves_first.sort_by_cached_key(|message| without_groups.rank(&message.full_name));

    let mut analysis = Analysis::default();
    let mut known = HashMap::new();
    // The disputed extern messages that each message is or contains.
    let mut disputed = HashMap::<&str, BTreeSet<&str>>::new();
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
                for &leaf in disputed.get(inner).into_iter().flatten() {
                    contained.insert(leaf);
                    // A oneof is one field of the message. Its path also covers its variants.
                    let oneof = path.rsplit_once('.').filter(|_| in_oneof(field));
                    let path = oneof.map_or(&*path, |(oneof, _)| oneof);
                    analysis
                        .disputed
                        .push((format!(".{path}"), leaf.to_owned()));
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
            let own = parameters.is_extern(name).then(|| BTreeSet::from([name]));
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
