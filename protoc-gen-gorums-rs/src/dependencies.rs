//! Finds the types and traits that each generated item needs in order to compile.

use std::collections::{BTreeSet, HashMap};

use prost_types::{DescriptorProto, FieldDescriptorProto};
use syn::parse::Parser;
use syn::punctuated::Punctuated;
use syn::{Attribute, Path, Token};

use crate::descriptor::{Element, Sources, in_oneof, is_map_entry, qualified};
use crate::lower::{Aliases, lower};
use crate::parameters::{Parameters, Traits, matches};
use crate::problems::Problems;
use crate::redeclared::{Declarations, Item};
use crate::{messages, model};

/// The names of derive macros, without their paths.
type Derives = BTreeSet<String>;

/// The traits that prost implements for every message.
const OF_EVERY_MESSAGE: [&str; 5] = ["Clone", "Debug", "Default", "Message", "PartialEq"];

/// A use of a generated type.
#[derive(Debug)]
pub struct Dependency {
    /// The item that names the type, or is nested in it.
    pub user: Item,
    /// The type.
    pub target: Item,
    /// The derives of the type that the user relies on.
    derives: Derives,
}

/// The dependencies among the items of a compiler run.
#[derive(Debug)]
pub(crate) struct Dependencies {
    pub(crate) all: Vec<Dependency>,
    /// The derives of each message and enum, by its full name.
    derives: HashMap<String, Derives>,
}

impl Dependencies {
    pub(crate) fn new(sources: &Sources, parameters: &Parameters, run: &Declarations) -> Self {
        let aliases = Aliases::new(sources);
        let files: Vec<_> = sources
            .iter()
            .map(|source| lower(source, &aliases, &mut Problems::default()))
            .collect();
        let field_traits = messages::field_traits(&files, parameters);

        // Each use consists of the user, the target, and the derives that the user asks of it.
        let mut uses = Vec::new();
        let mut derives = HashMap::new();
        for root in files.iter().map(Element::file) {
            for message in root.all_messages() {
                for field in &message.proto.field {
                    let Some(target) = &field.type_name else {
                        continue;
                    };
                    let mut wanted = derives_of(&message, oneof(field), &field_traits, parameters);
                    wanted.insert("Enumeration".to_owned());
                    uses.push((message.full_name.clone(), target.clone(), wanted));
                }

                let message_derives = derives_of(&message, None, &field_traits, parameters);
                derives.insert(message.full_name, message_derives);
            }

            for enumeration in root.all_enums() {
                derives.insert(enumeration.full_name, ["Enumeration".to_owned()].into());
            }
        }

        // A nested type needs its parent, but none of the parent's derives.
        for name in derives.keys() {
            if let Some((parent, _)) = name.rsplit_once('.') {
                uses.push((name.clone(), parent.to_owned(), Derives::new()));
            }
        }

        for (service, target) in service_types(sources, parameters) {
            uses.push((service, target, ["Message".to_owned()].into()));
        }

        let all = uses
            .into_iter()
            .filter_map(|(user, target, wanted)| {
                let target = run.item(target.trim_start_matches('.'))?;
                Some(Dependency {
                    user: run.item(&user)?,
                    derives: &wanted & derives.get(&target.name)?,
                    target,
                })
            })
            .collect();
        Self { all, derives }
    }

    /// Returns whether this run's version of a type has the derives that `dependency` needs.
    pub(crate) fn has_derives(&self, dependency: &Dependency) -> bool {
        self.derives
            .get(&dependency.target.name)
            .is_some_and(|derives| derives.is_superset(&dependency.derives))
    }
}

/// Returns the derives of a message or, if `oneof` is given, of the enum for that oneof.
fn derives_of(
    message: &Element<'_, DescriptorProto>,
    oneof: Option<i32>,
    field_traits: &HashMap<String, Traits>,
    parameters: &Parameters,
) -> Derives {
    // A map entry has no code.
    let mut traits = if is_map_entry(message.proto) {
        Traits::NONE
    } else {
        Traits::ALL
    };
    for field in &message.proto.field {
        if oneof.is_none() || field.oneof_index == oneof {
            let name = qualified(&message.full_name, field.name());
            traits = traits.intersection(field_traits[&name]);
        }
    }

    let mut derives = custom_derives(parameters, &message.full_name);
    derives.extend(OF_EVERY_MESSAGE.map(str::to_owned));
    if traits.copy {
        derives.insert("Copy".to_owned());
    }
    if traits.eq {
        derives.extend(["Eq", "Hash"].map(str::to_owned));
    }
    derives
}

fn oneof(field: &FieldDescriptorProto) -> Option<i32> {
    field.oneof_index.filter(|_| in_oneof(field))
}

/// Returns each service with each type that its code names.
fn service_types(sources: &Sources, parameters: &Parameters) -> Vec<(String, String)> {
    let mut types = Vec::new();
    for service in sources
        .iter()
        .flat_map(|source| source.element().services())
    {
        for method in &service.proto.method {
            types.push((service.full_name.clone(), method.input_type().to_owned()));
            types.push((service.full_name.clone(), method.output_type().to_owned()));
        }
    }

    let packages = model::read(sources, parameters, &mut Problems::default());
    for service in packages.into_iter().flat_map(|package| package.services) {
        for method in service.methods {
            if let Some(custom_type) = method.custom_return_type {
                types.push((service.full_name.clone(), custom_type));
            }
        }
    }

    types
}

/// Returns the derives that the attribute parameters add to a message.
fn custom_derives(parameters: &Parameters, message: &str) -> Derives {
    parameters
        .type_attribute
        .iter()
        .chain(&parameters.message_attribute)
        .filter(|(path, _)| matches(path, message))
        .flat_map(|(_, text)| Attribute::parse_outer.parse_str(text).unwrap_or_default())
        .filter(|attribute| attribute.path().is_ident("derive"))
        .flat_map(|derive| {
            let paths = derive.parse_args_with(Punctuated::<Path, Token![,]>::parse_terminated);
            paths.unwrap_or_default()
        })
        .filter_map(|path| Some(path.segments.last()?.ident.to_string()))
        .collect()
}
