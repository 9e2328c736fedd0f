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

/// Returns whether one of `packages` has `method` as a one-way method of `service`, a full name.
pub(crate) fn is_one_way(packages: &[Package<'_>], service: &str, method: &str) -> bool {
    let services = packages.iter().flat_map(|it| &it.services);
    let mut methods = (services.filter(|it| it.full_name == service)).flat_map(|it| &it.methods);
    methods.any(|it| it.name == method && it.is_one_way())
}
