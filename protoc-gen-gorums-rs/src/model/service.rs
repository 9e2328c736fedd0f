//! The model of a service.

use super::Method;
use crate::names;

/// One service of a package.
#[derive(Clone, Debug)]
pub(crate) struct Service {
    /// The name in the proto.
    pub(crate) name: String,
    /// The name, qualified with the package.
    pub(crate) full_name: String,
    pub(crate) deprecated: bool,
    pub(crate) methods: Vec<Method>,
}

impl Service {
    /// Returns the prefix of the service's type names.
    pub(crate) fn type_name(&self) -> String {
        names::type_stem(&self.name)
    }

    /// Returns the prefix of the service's module names.
    pub(crate) fn module_stem(&self) -> String {
        names::module_stem(&self.type_name())
    }

    /// Returns the name of the module that holds the quorum calls.
    pub(crate) fn gorums_module(&self) -> String {
        format!("{}_gorums", self.module_stem())
    }

    /// Returns the names of all modules generated for the service.
    pub(crate) fn modules(&self, client: bool, server: bool) -> impl Iterator<Item = String> {
        let stem = self.module_stem();
        let client = client.then(|| format!("{stem}_client"));
        let server = server.then(|| format!("{stem}_server"));
        client
            .into_iter()
            .chain(server)
            .chain([self.gorums_module()])
    }

    /// Returns whether the service needs a quorum spec.
    pub(crate) fn has_quorum_functions(&self) -> bool {
        self.methods.iter().any(Method::has_quorum_function)
    }
}
