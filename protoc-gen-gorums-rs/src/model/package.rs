//! The model of a package.

use std::collections::HashMap;

use super::{Method, Service};
use crate::descriptor::Source;
use crate::names;
use crate::parameters::Parameters;

/// One package to generate: one Rust module.
#[derive(Clone, Debug)]
pub(crate) struct Package<'a> {
    /// The name in the proto, empty without a package.
    pub(crate) name: String,
    /// Its files, sorted by name.
    pub(crate) files: Vec<&'a Source>,
    /// Its services, in the order of the files.
    pub(crate) services: Vec<Service>,
}

impl Package<'_> {
    /// Returns the segments of the package's module path.
    pub(crate) fn modules(&self) -> Vec<String> {
        names::package_modules(&self.name)
    }

    /// Returns each file with the full name of each type that its generated fields and methods use.
    pub(crate) fn used_types(&self, parameters: &Parameters) -> Vec<(&Source, &str)> {
        let mut used = Vec::new();
        let mut services = self.services.iter();
        for &file in &self.files {
            let mut messages = file.element().all_messages();
            messages
                .retain(|message| parameters.messages && !parameters.is_extern(&message.full_name));
            let fields = messages.iter().flat_map(|message| &message.proto.field);
            let mut types = Vec::from_iter(fields.map(|field| field.type_name()));

            for (declared, service) in file.proto.service.iter().zip(&mut services) {
                for method in &declared.method {
                    types.extend([method.input_type(), method.output_type()]);
                }
                types.extend(service.methods.iter().filter_map(Method::custom_message));
            }

            used.extend(
                types
                    .into_iter()
                    .map(|name| (file, name.trim_start_matches('.'))),
            );
        }
        used
    }
}

/// Maps the full name of each type in `files` to its file. Extern types are omitted.
pub(crate) fn declared_types<'a>(
    files: impl IntoIterator<Item = &'a Source>,
    parameters: &Parameters,
) -> HashMap<String, &'a Source> {
    let mut file_of_type = HashMap::new();
    for file in files {
        let root = file.element();
        let messages = root
            .all_messages()
            .into_iter()
            .map(|message| message.full_name);
        let enums = root.all_enums().into_iter().map(|item| item.full_name);

        for name in messages.chain(enums) {
            if !parameters.is_extern(&name) {
                file_of_type.insert(name, file);
            }
        }
    }
    file_of_type
}

/// Returns whether a method in `packages` is one-way. `service_name` is a full name.
pub(crate) fn is_one_way(packages: &[Package<'_>], service_name: &str, method_name: &str) -> bool {
    packages
        .iter()
        .flat_map(|package| &package.services)
        .filter(|service| service.full_name == service_name)
        .flat_map(|service| &service.methods)
        .any(|method| method.name == method_name && method.is_one_way())
}
