//! Checks the proto paths in parameters against the input.

use prost_types::DescriptorProto;
use prost_types::field_descriptor_proto::Type;

use crate::descriptor::{Element, Source, Sources, embedded_message, is_map_entry, qualified};
use crate::parameters::{Parameters, matches};
use crate::problem::Problem;

/// A kind of element that a parameter can apply to.
#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Message,
    ExternMessage,
    Enum,
    Oneof,
    /// A field, oneof or enum value.
    Member,
    BytesField,
    MapField,
    MessageField,
    Service,
    ServicePackage,
    /// A method or field, under the name that `disable_comments` uses.
    Commented,
}

/// The share of the user's protos that a run sees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coverage {
    /// No other run has the same parameters.
    Whole,
    /// Other runs with the same parameters may see other files, even of the same packages.
    Part,
}

/// Returns each `parameter=path`, with a warning if it matches nothing in `sources` and cannot
/// match in other runs.
pub(crate) fn check_paths(
    sources: &Sources,
    parameters: &Parameters,
    coverage: Coverage,
) -> Vec<(String, Option<Problem>)> {
    use Kind::*;

    fn keys(pairs: &[(String, String)]) -> Vec<String> {
        pairs.iter().map(|(path, _)| path.clone()).collect()
    }

    let elements = elements(sources, parameters);
    // A type or service is declared in one file, with all of its members.
    let is_covered = |path: &str| {
        let is_parent = |(kind, name): &(Kind, String)| {
            let path = path.strip_prefix('.');
            matches!(kind, Message | Enum | Service)
                && path.is_some_and(|path| matches(&format!(".{name}"), path))
        };
        coverage == Coverage::Whole || elements.iter().any(is_parent)
    };
    let mut warnings = Vec::new();
    let mut check = |parameter: &str, paths: &[String], kinds: &[Kind], expected: &str| {
        // `.` cannot be misspelled, and is often shared by runs with different input.
        for path in paths.iter().filter(|path| *path != ".") {
            let candidates = elements.iter().filter(|(kind, _)| kinds.contains(kind));
            let mut names = candidates.map(|(_, name)| name);
            if names.clone().any(|name| matches(path, name)) || !is_covered(path) {
                warnings.push((format!("{parameter}={path}"), None));
                continue;
            }
            let last = path.rsplit('.').next().unwrap_or(path);
            let remedy = match names.find(|name| matches(last, name)) {
                Some(name) => format!("did you mean `.{name}`?"),
                None => "check the spelling, and start a package name with a dot".to_owned(),
            };
            let text = format!("parameter `{parameter}`: `{path}` matches no {expected}; {remedy}");
            warnings.push((format!("{parameter}={path}"), Some(Problem::new(text))));
        }
    };
    let p = parameters;
    check("btree_map", &p.btree_map, &[MapField], "map field");
    check("bytes", &p.bytes, &[BytesField], "bytes field");
    check("boxed", &p.boxed, &[MessageField], "singular message field");
    check("skip_debug", &p.skip_debug, &[Message, Enum], "type");
    check(
        "disable_comments",
        &p.disable_comments,
        &[Message, Enum, Member, Service, Commented],
        "element",
    );
    check(
        "extern_path",
        &keys(&p.extern_path),
        &[Message, Enum],
        "type",
    );
    check(
        "extern_traits",
        &keys(&p.extern_traits),
        &[ExternMessage],
        "message covered by `extern_path`",
    );
    check(
        "type_attribute",
        &keys(&p.type_attribute),
        &[Message, Enum, Oneof],
        "type",
    );
    check(
        "enum_attribute",
        &keys(&p.enum_attribute),
        &[Enum, Oneof],
        "enum or oneof",
    );
    check(
        "field_attribute",
        &keys(&p.field_attribute),
        &[Member],
        "field",
    );
    for (name, pairs) in [
        ("message_attribute", &p.message_attribute),
        ("type_name_domain", &p.type_name_domain),
    ] {
        check(name, &keys(pairs), &[Message], "message");
    }
    for (name, pairs) in [
        ("client_attribute", &p.client_attribute),
        ("server_attribute", &p.server_attribute),
    ] {
        check(name, &keys(pairs), &[Service], "service");
    }
    for (name, pairs) in [
        ("client_mod_attribute", &p.client_mod_attribute),
        ("server_mod_attribute", &p.server_mod_attribute),
    ] {
        check(
            name,
            &keys(pairs),
            &[ServicePackage],
            "package with a service",
        );
    }
    warnings
}

/// Lists all elements under the names that paths are matched against.
fn elements(sources: &Sources, parameters: &Parameters) -> Vec<(Kind, String)> {
    let mut all = Vec::new();
    for file in sources.iter().map(Source::element) {
        for message in file.all_messages() {
            if is_map_entry(message.proto) {
                continue;
            }
            add_members(&message, &mut all);
            if parameters.is_extern(&message.full_name) {
                all.push((Kind::ExternMessage, message.full_name.clone()));
            }
            all.push((Kind::Message, message.full_name));
        }
        for item in file.all_enums() {
            all.extend(
                item.values()
                    .into_iter()
                    .map(|value| (Kind::Member, value.full_name)),
            );
            all.push((Kind::Enum, item.full_name));
        }
        for service in file.services() {
            all.extend(
                service
                    .methods()
                    .into_iter()
                    .map(|method| (Kind::Commented, method.full_name)),
            );
            all.push((Kind::Service, service.full_name));
            all.push((Kind::ServicePackage, file.full_name.clone()));
        }
    }
    all
}

fn add_members(message: &Element<'_, DescriptorProto>, all: &mut Vec<(Kind, String)>) {
    let mut entries = message.messages();
    entries.retain(|nested| is_map_entry(nested.proto));
    for field in message.fields() {
        let path = message.field_path(field.proto);
        let type_name = field.proto.type_name().trim_start_matches('.');
        if let Some(entry) = entries.iter().find(|entry| entry.full_name == type_name) {
            all.push((Kind::MapField, path.clone()));
            if entry
                .proto
                .field
                .iter()
                .any(|value| value.r#type() == Type::Bytes)
            {
                // prost-build matches the values of all maps in a message as `Message.value`.
                all.push((Kind::BytesField, qualified(&message.full_name, "value")));
            }
        } else if field.proto.r#type() == Type::Bytes {
            all.push((Kind::BytesField, field.full_name.clone()));
        } else if embedded_message(field.proto).is_some() {
            all.push((Kind::MessageField, path.clone()));
        }
        all.push((Kind::Member, path));
        all.push((Kind::Commented, field.full_name));
    }
    for oneof in message.oneofs() {
        all.push((Kind::Member, oneof.full_name.clone()));
        all.push((Kind::Oneof, oneof.full_name));
    }
}
