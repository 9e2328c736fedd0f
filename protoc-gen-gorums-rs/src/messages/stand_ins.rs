//! Makes prost-build derive the traits that the [analysis](super::analysis) chose.
//!
//! prost-build has no setting for derives: it always walks the types of a message's fields. Each
//! singular message field is therefore redirected to a stand-in, a flat message with the right
//! traits. The stand-in for `.p.M` has a name such as `.p.M?-`. The punctuation cannot occur in a
//! proto, and prost-build drops it from Rust names, so the generated field still has the type `M`.

use std::collections::BTreeMap;

use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorProto};

use super::analysis::Analysis;
use crate::descriptor::qualified;
use crate::parameters::Traits;

/// The name suffix of each possible stand-in, and its traits.
pub(super) const SUFFIXES: [(&str, Traits); 4] = [
    ("?", Traits::ALL),
    (
        "?-",
        Traits {
            copy: false,
            eq: true,
        },
    ),
    (
        "?!",
        Traits {
            copy: true,
            eq: false,
        },
    ),
    ("?-!", Traits::NONE),
];

/// Redirects the fields in `files`, and returns a file that declares their stand-ins.
pub(super) fn substitute(
    files: &mut [FileDescriptorProto],
    analysis: &Analysis,
) -> FileDescriptorProto {
    let mut used = BTreeMap::new();
    for file in files {
        let package = file.package().to_owned();
        redirect(&package, &mut file.message_type, analysis, &mut used);
    }
    FileDescriptorProto {
        name: Some("stand-ins".to_owned()),
        message_type: used
            .iter()
            .map(|(name, traits)| stand_in(name, *traits))
            .collect(),
        ..Default::default()
    }
}

fn redirect(
    scope: &str,
    messages: &mut [DescriptorProto],
    analysis: &Analysis,
    used: &mut BTreeMap<String, Traits>,
) {
    for message in messages {
        let scope = qualified(scope, message.name());
        for field in &mut message.field {
            if field.r#type() == Type::Message && field.label() != Label::Repeated {
                let traits = analysis.fields[&qualified(&scope, field.name())];
                let name = field.type_name.get_or_insert_default();
                name.extend(
                    SUFFIXES
                        .iter()
                        .find_map(|(suffix, of)| (*of == traits).then_some(*suffix)),
                );
                used.insert(name.clone(), traits);
            }
        }
        redirect(&scope, &mut message.nested_type, analysis, used);
    }
}

fn stand_in(type_name: &str, traits: Traits) -> DescriptorProto {
    let field = |scalar: Type| FieldDescriptorProto {
        name: Some(scalar.as_str_name().to_owned()),
        r#type: Some(scalar.into()),
        ..Default::default()
    };
    let not_copy = (!traits.copy).then(|| field(Type::String));
    let not_eq = (!traits.eq).then(|| field(Type::Float));
    DescriptorProto {
        name: Some(type_name.trim_start_matches('.').to_owned()),
        field: not_copy.into_iter().chain(not_eq).collect(),
        ..Default::default()
    }
}
