//! Finds the types and traits that each generated item needs in order to compile.

use std::collections::{BTreeSet, HashMap};

use prost_types::{DescriptorProto, FieldDescriptorProto};
use syn::parse::Parser;
use syn::punctuated::Punctuated;
use syn::{Attribute, Path, Token};

use super::redeclared::{Declarations, Item};
use crate::descriptor::{Element, Sources, in_oneof, is_map_entry, qualified};
use crate::lower::{Aliases, lower};
use crate::parameters::{Parameters, Traits, matches};
use crate::problems::Problems;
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
        let lower = |source| lower(source, &aliases, &mut Problems::default());
        let files: Vec<_> = sources.iter().map(lower).collect();
        let fields = messages::field_traits(&files, parameters);
        // The derives of a message, or of the enum for one of its oneofs.
        let derives_of = |message: &Element<'_, DescriptorProto>, oneof: Option<i32>| {
            let name = &message.full_name;
            let all = message.proto.field.iter();
            let members = all.filter(|it| oneof.is_none_or(|_| it.oneof_index == oneof));
            let traits = members.map(|it| fields[&qualified(name, it.name())]);
            // A map entry has no code.
            let most = if is_map_entry(message.proto) {
                Traits::NONE
            } else {
                Traits::ALL
            };
            let Traits { copy, eq } = traits.fold(most, Traits::intersection);
            let built_in = [("Copy", copy), ("Eq", eq), ("Hash", eq)];
            let built_in = built_in.into_iter().filter_map(|it| it.1.then_some(it.0));
            let mut derives = custom_derives(parameters, name);
            derives.extend(built_in.chain(OF_EVERY_MESSAGE).map(str::to_owned));
            derives
        };

        let (mut derives, mut uses) = (HashMap::new(), Vec::new());
        for root in files.iter().map(Element::file) {
            for message in root.all_messages() {
                for field in message
                    .proto
                    .field
                    .iter()
                    .filter(|it| it.type_name.is_some())
                {
                    let mut wanted = derives_of(&message, oneof(field));
                    wanted.insert("Enumeration".to_owned());
                    uses.push((
                        message.full_name.clone(),
                        field.type_name().to_owned(),
                        wanted,
                    ));
                }
                derives.insert(message.full_name.clone(), derives_of(&message, None));
            }
            let enums = root.all_enums().into_iter();
            derives.extend(enums.map(|it| (it.full_name, ["Enumeration".to_owned()].into())));
        }
        let nested = derives.keys().filter_map(|name| {
            let (parent, _) = name.rsplit_once('.')?;
            Some((name.clone(), parent.to_owned(), Derives::new()))
        });
        uses.extend(nested);
        let of_services = service_types(sources, parameters).into_iter();
        uses.extend(of_services.map(|(user, it)| (user, it, ["Message".to_owned()].into())));

        let all = uses.into_iter().filter_map(|(user, target, wanted)| {
            let target = run.item(target.trim_start_matches('.'))?;
            Some(Dependency {
                user: run.item(&user)?,
                derives: &wanted & derives.get(&target.name)?,
                target,
            })
        });
        Self {
            all: all.collect(),
            derives,
        }
    }

    /// Returns whether this run's version of a type has the derives that `dependency` needs.
    pub(crate) fn has_derives(&self, dependency: &Dependency) -> bool {
        let derives = self.derives.get(&dependency.target.name);
        derives.is_some_and(|it| it.is_superset(&dependency.derives))
    }
}

fn oneof(field: &FieldDescriptorProto) -> Option<i32> {
    field.oneof_index.filter(|_| in_oneof(field))
}

/// Returns each service with each type that its code names.
fn service_types(sources: &Sources, parameters: &Parameters) -> Vec<(String, String)> {
    let mut types = Vec::new();
    for service in sources.iter().flat_map(|it| it.element().services()) {
        let methods = service.proto.method.iter();
        let names = methods.flat_map(|it| [it.input_type(), it.output_type()]);
        types.extend(names.map(|it| (service.full_name.clone(), it.to_owned())));
    }
    let packages = model::read(sources, parameters, &mut Problems::default());
    for service in packages.into_iter().flat_map(|it| it.services) {
        let methods = service.methods.iter();
        let names = methods.filter_map(|method| method.custom_message());
        types.extend(names.map(|it| (service.full_name.clone(), it.to_owned())));
    }
    types
}

/// Returns the derives that the attribute parameters add to a message.
fn custom_derives(parameters: &Parameters, message: &str) -> Derives {
    (parameters.type_attribute.iter())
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
