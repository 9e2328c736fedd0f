//! Checks the messages that `extern_path` maps to primitive types.
//!
//! prost encodes such a type like a well-known wrapper: as field 1, which it omits if the value is
//! zero. It drops all other fields silently.

use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{DescriptorProto, FieldDescriptorProto};

use crate::descriptor::{Element, Sources, decodable_types, is_map_entry};
use crate::lower::{Aliases, lower};
use crate::model::{Package, is_one_way};
use crate::names;
use crate::parameters::{Parameters, matches};
use crate::problem::Problem;
use crate::problems::Problems;

/// Reports each mapping to a primitive type that covers several types, or would lose data.
pub(super) fn check(
    packages: &[Package<'_>],
    sources: &Sources,
    parameters: &Parameters,
    problems: &mut Problems,
) {
    for (path, rust) in &parameters.extern_path {
        let Some(types) = field_types(rust) else {
            continue;
        };

        // The first type that `path` covers, other than a message with exactly that name.
        let mut other = None;
        for source in sources.iter() {
            let lowered = lower(source, &Aliases::default(), &mut Problems::default());
            let file = Element::file(&lowered);
            for message in file.all_messages() {
                if is_map_entry(message.proto) {
                    continue;
                }

                if message.full_name == path[1..] {
                    if !is_wrapper(message.proto, &types, sources)
                        && is_used(packages, parameters, path, rust)
                    {
                        problems.push(source.problem_of(&message, data_loss(rust, &types)));
                    }
                } else if other.is_none() && matches(path, &message.full_name) {
                    other = Some(message.full_name);
                }
            }

            if other.is_none() {
                other = file
                    .all_enums()
                    .into_iter()
                    .map(|item| item.full_name)
                    .find(|name| matches(path, name));
            }
        }

        if let Some(name) = other
            && names::is_primitive(rust)
        {
            problems.push(Problem::new(format!(
                "parameter `extern_path`: `{rust}` can only replace a single message, but `{path}` covers `{name}`; \
                 use a Rust path that starts with `::` or `crate`"
            )));
        }
    }
}

/// Returns whether a generated method sends the type `path`, or a generated field holds it. A
/// reply does not count if its method is one-way, or if `rust` is `()`, which asks to ignore it.
fn is_used(packages: &[Package<'_>], parameters: &Parameters, path: &str, rust: &str) -> bool {
    for source in packages.iter().flat_map(|package| &package.files) {
        let is_held = source
            .element()
            .all_messages()
            .iter()
            .filter(|message| parameters.messages && !parameters.is_extern(&message.full_name))
            .flat_map(|message| &message.proto.field)
            .any(|field| field.type_name() == path);
        if is_held {
            return true;
        }

        for service in source.element().services() {
            for method in &service.proto.method {
                let is_reply = method.output_type() == path
                    && rust != "()"
                    && !is_one_way(packages, &service.full_name, method.name());
                if method.input_type() == path || is_reply {
                    return true;
                }
            }
        }
    }

    false
}

/// Returns the types of field that the Rust type holds without loss, or `None` if it is not a
/// primitive of prost's.
fn field_types(rust: &str) -> Option<Vec<Type>> {
    let rust = rust.replace(' ', "");
    let name = match rust.strip_suffix('>').and_then(|rest| rest.split_once('<')) {
        None => standard_name(&rust)?,
        Some((outer, inner)) => match standard_name(outer.trim_end_matches("::"))? {
            "Box" => return field_types(inner),
            "Vec" if standard_name(inner)? == "u8" => "Bytes",
            _ => return None,
        },
    };

    let field_type = match name {
        "()" => return Some(Vec::new()),
        "bool" => Type::Bool,
        "f32" => Type::Float,
        "f64" => Type::Double,
        "i32" => Type::Int32,
        "u32" => Type::Uint32,
        "i64" => Type::Int64,
        "u64" => Type::Uint64,
        // Bytes that are not UTF-8 fail to decode, so none are lost silently.
        "String" => return Some(vec![Type::String, Type::Bytes]),
        "Bytes" => Type::Bytes,
        _ => return None,
    };
    Some(decodable_types(field_type))
}

/// Returns the name of a type without its module, or `None` if it is from one of the user's crates.
fn standard_name(path: &str) -> Option<&str> {
    const CRATES: [&str; 7] = [
        "std",
        "core",
        "alloc",
        "bytes",
        "prost",
        "tonic",
        "gorums_runtime",
    ];

    let Some((krate, rest)) = path.trim_start_matches("::").split_once("::") else {
        return Some(path);
    };
    if !CRATES.contains(&krate) {
        return None;
    }
    rest.rsplit("::").next()
}

fn is_wrapper(message: &DescriptorProto, types: &[Type], sources: &Sources) -> bool {
    message.field.iter().all(|field| {
        field.number() == 1
            && types.contains(&field.r#type())
            && field.label() == Label::Optional
            && field.oneof_index.is_none()
            && defaults_to_zero(field, sources)
    })
}

/// Returns whether the lowered `field` reads as zero if it is absent.
fn defaults_to_zero(field: &FieldDescriptorProto, sources: &Sources) -> bool {
    let default = field.default_value.as_deref();
    match field.r#type() {
        Type::Enum => {
            let name = field.type_name().trim_start_matches('.');
            let mut values = sources
                .iter()
                .flat_map(|source| source.element().all_enums())
                .filter(|item| item.full_name == name)
                .flat_map(|item| &item.proto.value);

            let default_value = match default {
                Some(default) => values.find(|value| value.name() == default),
                // The first value is the implicit default.
                None => values.next(),
            };
            default_value.is_none_or(|value| value.number() == 0)
        }
        Type::String | Type::Bytes => default.is_none_or(str::is_empty),
        _ => matches!(default, None | Some("0" | "0.0" | "false")),
    }
}

fn data_loss(rust: &str, types: &[Type]) -> String {
    let shape = match types.first() {
        Some(first) => {
            let name = first
                .as_str_name()
                .trim_start_matches("TYPE_")
                .to_lowercase();
            format!(
                "with the single field `{name} value = 1` (no `required`, nonzero default, oneof or proto3 `optional`)"
            )
        }
        None => "without fields".to_owned(),
    };

    format!(
        "parameter `extern_path`: `{rust}` would lose data, because it only fits a message {shape}; map the message \
         to a type of your own that implements `prost::Message`"
    )
}

#[cfg(test)]
mod tests {
    use prost::Message;
    use prost_types::{MethodDescriptorProto, ServiceDescriptorProto};

    use super::*;
    use crate::descriptor::mirror::{self, FeatureSet};
    use crate::{model, testing};

    #[test]
    fn only_generated_packages_count_as_users() {
        let user = FieldDescriptorProto {
            type_name: Some(".a.W".to_owned()),
            ..testing::field("w", Type::Message)
        };
        let mut with_field = testing::file("a.proto", "a", &[]);
        with_field.message_type = vec![testing::message(
            "W",
            vec![testing::field("x", Type::Float)],
        )];

        let mut with_method = with_field.clone();
        with_field
            .message_type
            .push(testing::message("M", vec![user]));
        with_method.service = vec![ServiceDescriptorProto {
            name: Some("S".to_owned()),
            method: vec![MethodDescriptorProto {
                name: Some("Get".to_owned()),
                input_type: Some(".a.W".to_owned()),
                output_type: Some(".a.W".to_owned()),
                ..Default::default()
            }],
            options: None,
        }];

        let parameters = Parameters::new().extern_path(".a.W", "()");
        for imported in [with_field, with_method] {
            let files = [imported, testing::file("b.proto", "b", &["a.proto"])];
            for (generated, is_accepted) in [("a.proto", false), ("b.proto", true)] {
                let sources = testing::sources(&files, &[generated]);
                let mut problems = Problems::default();
                let packages = model::read(&sources, &parameters, &mut problems);
                check(&packages, &sources, &parameters, &mut problems);
                assert_eq!(problems.into_result().is_ok(), is_accepted, "{generated}");
            }
        }
    }

    #[test]
    fn edition_features_count_for_the_shape() {
        let of_type = |name, type_name: &str| FieldDescriptorProto {
            number: Some(1),
            type_name: Some(type_name.to_owned()),
            ..testing::field(name, Type::Message)
        };
        let mut file = testing::file("a.proto", "", &[]);
        file.syntax = Some("editions".to_owned());
        file.message_type = vec![
            testing::message("W", vec![of_type("inner", ".Inner")]),
            testing::message("M", vec![of_type("w", ".W")]),
        ];

        let parameters = Parameters::new().extern_path(".W", "::prost::bytes::Bytes");
        // The second presence is `LEGACY_REQUIRED`, and the second encoding `DELIMITED`.
        for (presence, encoding, is_accepted) in [(1, 1, true), (3, 1, false), (1, 2, false)] {
            let features = FeatureSet {
                field_presence: Some(presence),
                message_encoding: Some(encoding),
                ..Default::default()
            };
            let edition = mirror::File {
                edition: 1000,
                options: Some(mirror::FileOptions {
                    features: Some(features),
                }),
                ..Default::default()
            };
            let encoded = [file.encode_to_vec(), edition.encode_to_vec()].concat();

            let mut problems = Problems::default();
            let sources = Sources::decode(&[encoded], &["a.proto".to_owned()]).unwrap();
            let packages = model::read(&sources, &parameters, &mut problems);
            check(&packages, &sources, &parameters, &mut problems);
            assert_eq!(
                problems.into_result().is_ok(),
                is_accepted,
                "{presence} {encoding}"
            );
        }
    }
}
