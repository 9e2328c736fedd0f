//! The model of a package.

use super::Service;
use crate::descriptor::Source;
use crate::names;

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
