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
        let full_name = qualified(scope, message.name());
        for field in &mut message.field {
            if field.r#type() == Type::Message && field.label() != Label::Repeated {
                let traits = analysis.fields[&qualified(&full_name, field.name())];
                let name = field.type_name.get_or_insert_default();
                if let Some((suffix, _)) = SUFFIXES.iter().find(|(_, other)| *other == traits) {
                    name.push_str(suffix);
                }
                used.insert(name.clone(), traits);
            }
        }

        redirect(&full_name, &mut message.nested_type, analysis, used);
    }
}

fn stand_in(type_name: &str, traits: Traits) -> DescriptorProto {
    // prost-build derives no `Copy` for a message with a string, and no `Eq` for one with a float.
    let mut fields = Vec::new();
    if !traits.copy {
        fields.push(scalar_field(Type::String));
    }
    if !traits.eq {
        fields.push(scalar_field(Type::Float));
    }

    DescriptorProto {
        name: Some(type_name.trim_start_matches('.').to_owned()),
        field: fields,
        ..Default::default()
    }
}

fn scalar_field(scalar: Type) -> FieldDescriptorProto {
    FieldDescriptorProto {
        name: Some(scalar.as_str_name().to_owned()),
        r#type: Some(scalar.into()),
        ..Default::default()
    }
}
